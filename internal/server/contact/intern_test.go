package contact

import (
	"reflect"
	"strconv"
	"testing"

	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

func TestHostsShareEqualPartsOfReports(t *testing.T) {
	var shared Parts
	report := func(id string) *wire.ModuleTrust {
		r := wire.Report{ModuleTrust: &wire.ModuleTrust{Keys: []wire.ModuleKey{{ID: id}}}}
		shared.Share(&r, &wire.Report{})
		return r.ModuleTrust
	}
	if first, same, other := report("01"), report("01"), report("02"); first != same || other.Keys[0].ID != "02" {
		t.Errorf("got %p and %p for equal keys, and %+v for others", first, same, other)
	}
	for i := range 2 * maxPooled {
		report(strconv.Itoa(i))
	}
	if n := len(shared.trust.values); n > maxPooled {
		t.Errorf("the pool has %d values (limit: %d)", n, maxPooled)
	}
}

func TestHostsShareEqualLabels(t *testing.T) {
	var shared Parts
	in := func(zone string) fleet.Labels {
		return shared.registration(enrol.Registration{Labels: fleet.Labels{"zone": zone}}).Labels
	}
	if first, other, same := in("a"), in("b"), in("a"); reflect.ValueOf(first).Pointer() != reflect.ValueOf(same).Pointer() || other["zone"] != "b" {
		t.Errorf("got %p and %p for equal labels, and %v for others", first, same, other)
	}
}

func TestHostsShareEqualServices(t *testing.T) {
	var shared Parts
	report := func(unit string) *wire.Services {
		r := wire.Report{Services: &wire.Services{Units: []restart.Service{{Unit: unit}}}}
		shared.Share(&r, &wire.Report{})
		return r.Services
	}
	if first, other, same := report("a"), report("b"), report("a"); first != same || other.Units[0].Unit != "b" {
		t.Errorf("got %p and %p for equal services, and %+v for others", first, same, other)
	}
}
