package plan

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

var inFreeze = time.Date(2030, 1, 10, 0, 0, 0, 0, time.UTC)

const (
	dbFreeze = "select: service=db, freezes: [2030-01-01..2030-01-31]"
	dbQuorum = "select: service=db, unavailable: quorum"
	reboots  = "target: {reboot: always}, unavailable: 100%"
)

// under returns a policy under stored ones, which are named p0, p1 and so on.
func under(t testing.TB, own string, stored ...string) *policy.Policy {
	read := func(text string) *policy.Policy {
		p, err := policy.ReadStored(text)
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	var limits []*policy.Limits
	for i, text := range stored {
		if l := read(fmt.Sprintf("{name: p%d, target: {packages: security}, %s}", i, text)).Limits(); l != nil {
			limits = append(limits, l)
		}
	}
	return read("{name: own, " + own + "}").Under(limits)
}

// twoServices plans for the db hosts 0 to 2 and the web hosts 3 to 5.
func twoServices(pol *policy.Policy) *Planner {
	p := New(pol)
	for i, service := range []string{"db", "db", "db", "web", "web", "web"} {
		p.Set(int32(i), Host{State: Fit, Order: uint64(i), Labels: fleet.Labels{"service": service}})
	}
	return p
}

func wantNext(t *testing.T, p *Planner, wave int, at time.Time, want ...int32) {
	t.Helper()
	if got := slices.Sorted(slices.Values(p.Next(wave, at, 100))); !slices.Equal(got, want) {
		t.Errorf("wave %d admits %v, want %v", wave, got, want)
	}
}

func TestWhichStoredLimitsBind(t *testing.T) {
	const emergency = reboots + ", urgency: emergency, reason: test"
	all, web, oneDB := []int32{0, 1, 2, 3, 4, 5}, []int32{3, 4, 5}, []int32{0, 3, 4, 5}
	for name, c := range map[string]struct {
		own, stored string
		want        []int32
	}{
		"pace":                   {reboots, "select: service=db, unavailable: 1, rate: 1 per 1h, windows: [Sun 01:00-02:00]", all},
		"quorum":                 {reboots, dbQuorum, oneDB},
		"freeze":                 {reboots, dbFreeze, web},
		"budget on all hosts":    {reboots, "select: service=db, budgets: [{unavailable: 1}]", oneDB},
		"budget on other hosts":  {reboots, "select: service=db, budgets: [{select: service=web, unavailable: 1}]", all},
		"emergency and freeze":   {emergency, dbFreeze, all},
		"emergency and quorum":   {emergency, dbQuorum, oneDB},
		"emergency and budget":   {emergency, "select: service=db, budgets: [{select: service=db, unavailable: 1}]", oneDB},
		"freeze of an emergency": {reboots, dbFreeze + ", urgency: emergency, reason: test", web},
		"live patch":             {"target: {live: fix}", dbFreeze + ", unavailable: quorum", all},
		"shield":                 {"target: {shield: sctp}, unavailable: 100%", dbFreeze, all},
	} {
		t.Run(name, func(t *testing.T) { wantNext(t, twoServices(under(t, c.own, c.stored)), 0, inFreeze, c.want...) })
	}
}

func TestOnlyTheFallbackOfALivePatchWaits(t *testing.T) {
	p := twoServices(under(t, "target: {live: fix}, fallback: reboot, unavailable: 100%", dbFreeze))
	p.SetCondition(1, Condition{Harmless: true})
	wantNext(t, p, 0, inFreeze, 1, 3, 4, 5)
}

func TestCopiesOfABudgetNameTheirOwnPolicy(t *testing.T) {
	const budget = ", budgets: [{groupBy: service, unavailable: 1}]"
	p := twoServices(under(t, reboots, "select: service=db"+budget, "select: service=web"+budget))
	wantNext(t, p, 0, inFreeze, 0, 3)
	if db, web := p.Blocked(1, inFreeze), p.Blocked(4, inFreeze); len(p.Policy().Budgets) != 1 || db.Policy != "p0" || web.Policy != "p1" {
		t.Errorf("%d budgets, with the blocks %+v and %+v", len(p.Policy().Budgets), db, web)
	}
}

func TestFailingMembers(t *testing.T) {
	failing := func(hosts ...int32) *Planner {
		p := twoServices(under(t, reboots, dbQuorum))
		for _, i := range hosts {
			p.SetCondition(i, Condition{Failing: true})
		}
		return p
	}
	wantNext(t, failing(2), 0, inFreeze, 2, 3, 4, 5)
	wantNext(t, failing(1, 2), 0, inFreeze, 3, 4, 5)
	revert := failing(1, 2)
	revert.Repairs()
	wantNext(t, revert, 0, inFreeze, 1, 3, 4, 5)
}

func TestWavesPassBarredHosts(t *testing.T) {
	const dbFirst = reboots + ", waves: [{select: service=db}, {size: 100%}]"
	thawed := inFreeze.AddDate(0, 1, 0)
	t.Run("another canary stands in", func(t *testing.T) {
		p := twoServices(under(t, dbFirst, dbFreeze))
		wantNext(t, p, 0, inFreeze, 3)
		wantNext(t, p, 0, inFreeze)
		wantNext(t, p, 1, inFreeze, 4, 5)
		if p.Room(1) != 3 {
			t.Errorf("the last wave waits for %d hosts, want 3", p.Room(1))
		}
		wantNext(t, p, 1, thawed, 0, 1, 2)
	})
	t.Run("but not before its approval", func(t *testing.T) {
		pol := under(t, dbFirst, dbFreeze)
		pol.Waves[1].Approval = true
		p := twoServices(pol)
		wantNext(t, p, 0, inFreeze)
		if !p.Yields(0) {
			t.Error("the wave waits")
		}
	})
	t.Run("waves stay if all hosts are barred", func(t *testing.T) {
		p := twoServices(under(t, dbFirst, "freezes: [2030-01-01..2030-01-31]"))
		wantNext(t, p, 0, inFreeze)
		if p.Room(0) != 3 {
			t.Errorf("the first wave waits for %d hosts, want 3", p.Room(0))
		}
	})
	t.Run("a wave waits for a member that will return", func(t *testing.T) {
		p := twoServices(under(t, dbFirst, dbQuorum))
		wantNext(t, p, 0, inFreeze, 0)
		rebooting := p.Room(0)
		p.SetCondition(0, Condition{})
		if lost := p.Room(0); rebooting != 2 || lost != 0 {
			t.Errorf("it waits for %d hosts during the reboot, and for %d once the member is lost", rebooting, lost)
		}
	})
}

func TestStoredQuorumAcrossShards(t *testing.T) {
	for name, c := range map[string]struct {
		far    Count
		age    time.Duration
		posted uint64
		want   []int32
	}{
		"healthy":       {Count{Hosts: 2}, 0, 1, []int32{0, 1, 3, 4, 5}},
		"members down":  {Count{Hosts: 2, Out: 1, Failing: 1}, 0, 1, []int32{3, 4, 5}},
		"shard offline": {Count{Hosts: 2}, time.Hour, 1, []int32{3, 4, 5}},
		"their turn":    {Count{Hosts: 2}, 0, 3, []int32{3, 4, 5}},
	} {
		t.Run(name, func(t *testing.T) {
			pol := under(t, "target: {reboot: always}, budgets: [{groupBy: region, unavailable: 100%}]", dbQuorum)
			board := func(far Count, age time.Duration, posted uint64) *Board {
				post := Post{Answers: []Answer{{askFor(pol, &pol.Budgets[1]), map[string]Count{"": far}}}}
				return &Board{Own: "region=eu", Posted: posted, Others: []Entry{{Post: post, Shard: "region=us", Seq: 2, Seen: inFreeze.Add(-age)}}}
			}
			p := twoServices(pol)
			p.Beside(board(c.far, c.age, c.posted).Beside(pol, inFreeze))
			wantNext(t, p, 0, inFreeze, c.want...)
			p.Beside(board(Count{Hosts: 2}, 0, 1).Beside(pol, inFreeze))
			if n := len(c.want) + len(p.Next(0, inFreeze, 100)); n != 5 {
				t.Errorf("%d hosts have started once the other shard is healthy, want 5", n)
			}
		})
	}
}

// BenchmarkSharedLimits fills a planner with 100,000 hosts, and admits the first of them.
func BenchmarkSharedLimits(b *testing.B) {
	labels := make([]fleet.Labels, 100_000)
	for i := range labels {
		labels[i] = fleet.Labels{"service": fmt.Sprint("s", i%200), "rack": fmt.Sprint(i / 40)}
	}
	for _, policies := range []int{0, 10, 200} {
		var stored []string
		for i := range policies {
			stored = append(stored, fmt.Sprintf("select: service=s%d, unavailable: quorum, freezes: [2030-01-%02d], budgets: [{groupBy: rack, unavailable: 2}]", i, 1+i%20))
		}
		pol := under(b, "target: {reboot: always}, unavailable: 1%", stored...)
		b.Run(fmt.Sprint(policies, "-policies"), func(b *testing.B) {
			for b.Loop() {
				p := New(pol)
				p.Grow(len(labels))
				for i, l := range labels {
					p.Set(int32(i), Host{State: Fit, Order: uint64(i), Labels: l})
				}
				p.Next(0, inFreeze, len(labels))
			}
		})
	}
}
