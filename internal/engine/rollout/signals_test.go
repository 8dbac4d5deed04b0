package rollout

import (
	"fmt"
	"testing"

	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/signals"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestSeenIsBounded(t *testing.T) {
	host := func(unit, site string) Seen {
		return SeenOn(&wire.Seen{Unchecked: []string{"worker@" + unit}, Working: []signals.Subject{
			{Kind: signals.Answer, Unit: unit, Name: site}, {Kind: signals.Answer, Unit: unit, Name: "www." + site}, {Kind: signals.Workloads, Name: "container " + site}}})
	}
	if a, b := host("nginx", "a.example"), host("nginx", "b.example"); !a.Equal(&b) || len(a.Working) != 2 {
		t.Errorf("hosts with the same services differ: %+v, %+v", a, b)
	}
	var all Seen
	for i := range 2 * maxUnits {
		all.Add(host(fmt.Sprint("unit", i), "a.example"), 3)
	}
	if len(all.Working) != maxUnits || len(all.Unchecked) != maxUnits || !all.Truncated || all.Working[0].Hosts != 6*maxUnits {
		t.Errorf("%d work (the first: %+v), %d are unchecked, truncated: %t", len(all.Working), all.Working[0], len(all.Unchecked), all.Truncated)
	}
}

func TestOneHostLeavesRoomForOthersHints(t *testing.T) {
	var r Rollout
	forge := func(id fleet.HostID) {
		for i := 0; i < 100 && r.HasRoomForHint(id); i++ {
			x := Hint{Subject: signals.Subject{Name: fmt.Sprint(id, i)}, Hosts: []fleet.HostID{id}, Suspects: []packages.Release{"a=1"}}
			if err := r.SetHint(x); err != nil {
				t.Fatal(err)
			}
		}
	}
	if forge("first"); len(r.Hints) != signals.MaxHints || !r.HasRoomForHint("second") {
		t.Errorf("one host has added %d hints", len(r.Hints))
	}
	for i := range 100 {
		forge(fleet.HostID(fmt.Sprint("h", i)))
	}
	if len(r.Hints) != maxHints {
		t.Errorf("all hosts have added %d hints, want %d", len(r.Hints), maxHints)
	}
}
