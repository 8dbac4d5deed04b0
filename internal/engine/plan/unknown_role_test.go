package plan

import (
	"slices"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/fleet"
)

func withRole(role string, order uint64) Host {
	facts := fleet.FactsOf(map[string]string{fleet.RoleFact: role})
	return Host{State: Fit, Order: order, Labels: fleet.Labels{"pair": "db"}.WithFacts(facts)}
}

const orderByRole = "budgets: [{name: ha, groupBy: pair, order: host.role}]\n"

func TestOrderOfUnknownRoles(t *testing.T) {
	for name, c := range map[string]struct {
		roles []string
		want  []int32
	}{
		"before the active host": {[]string{"active", ""}, []int32{1, 0}},
		"after the passive host": {[]string{"", "passive"}, []int32{1, 0}},
		"between both":           {[]string{"active", "", "passive"}, []int32{2, 1, 0}},
		"all unknown":            {[]string{"", ""}, []int32{0, 1}},
	} {
		p := New(mustPolicy(t, orderByRole))
		for i, role := range c.roles {
			p.Set(int32(i), withRole(role, uint64(i)))
		}
		var got []int32
		for range c.roles {
			for _, i := range p.Next(0, time.Unix(1e9, 0), 10) {
				got = append(got, i)
				p.Update(i, Taken, false)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the order is %v, want %v", name, got, c.want)
		}
	}
}

func TestUnknownRoleInALaterWaveStallsNothing(t *testing.T) {
	p := New(mustPolicy(t, "waves: [{select: canary=yes}, {size: 100%}]\n"+orderByRole))
	active := withRole("active", 0)
	active.Labels["canary"] = "yes"
	p.Set(0, active)
	p.Set(1, withRole("", 1))
	if got := p.Next(0, time.Unix(1e9, 0), 10); !slices.Equal(got, []int32{0}) {
		t.Errorf("the first wave takes %v, want its only host", got)
	}
}

func TestUnknownRoleInAnotherShardGoesFirst(t *testing.T) {
	p, now := New(mustPolicy(t, orderByRole)), time.Unix(1e9, 0)
	p.Set(0, withRole("active", 0))
	p.Beside(Others{Groups: map[GroupKey]Count{{Value: "db"}: {Hosts: 1, Roleless: 1}}})
	if got := p.Next(0, now, 10); len(got) != 0 {
		t.Errorf("%v go while the other shard's host waits", got)
	}
	p.Beside(Others{Groups: map[GroupKey]Count{{Value: "db"}: {Hosts: 1}}})
	if got := p.Next(0, now, 10); len(got) != 1 {
		t.Errorf("%v go afterwards, want the active host", got)
	}
}
