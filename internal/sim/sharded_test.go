package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/rollout"
)

// sharded is a fleet with a leader for each region. They meet on a board, as servers do.
type sharded struct {
	t      testing.TB
	worlds []*world
	posts  []plan.Entry
	seq    uint64
	alone  bool // the control: nobody looks at the board
	// largest post, and the time that all of them took.
	largest int
	posting time.Duration
}

// newSharded has racks, zones, pairs and clusters that reach over the regions. The faults strike the first.
func newSharded(t testing.TB, regions, each int, policy string, seed uint64, faults ...Fault) *sharded {
	s := &sharded{t: t, posts: make([]plan.Entry, regions)}
	for i := range regions {
		f, err := ParseFleet(fmt.Appendf(nil, `groups: [{name: h%d, hosts: %d, drain: 1m, boot: 4m, verify: 30s, spread: 20%%,
  labels: {region: r%d, zone: "z{n%%3}", service: "s{n%%50}", cluster: "c{n}", load: "0.6", side: %s}}]`, i, each, i, []string{"active", "passive"}[min(i, 1)]))
		s.check(err)
		o := Options{Policy: policy, Fleet: f, Seed: seed + uint64(i), Faults: faults, bare: true}
		orders, err := o.orders()
		s.check(err)
		w := newWorld(o, orders)
		w.join()
		w.turn()
		s.check(w.give(0))
		w.plant()
		s.worlds, s.posts[i].Shard, faults = append(s.worlds, w), plan.Name(fmt.Sprint("region=r", i)), nil
	}
	return s
}

func (s *sharded) check(err error) {
	if err != nil {
		s.t.Fatal(err)
	}
}

// decide lets one leader read the board and decide.
func (s *sharded) decide(i int) {
	w := s.worlds[i]
	if !s.alone {
		w.view.Beside(plan.Board{Own: s.posts[i].Shard, Posted: s.posts[i].Seq, Others: slices.Delete(slices.Clone(s.posts), i, i+1)})
	}
	if w.turn(); len(w.out.Broken) > 0 {
		s.t.Fatal(w.out.Broken)
	}
}

func (s *sharded) post(i int) {
	w, begun := s.worlds[i], time.Now()
	if s.alone || w.offline {
		return
	}
	s.seq++
	s.posts[i].Post, s.posts[i].Seq, s.posts[i].Seen = w.view.At(w.state, w.at(w.now)).Post(false), s.seq, w.at(w.now)
	if _, measured := s.t.(*testing.B); measured {
		data, err := s.posts[i].Encode()
		s.check(err)
		s.largest, s.posting = max(s.largest, len(data)), s.posting+time.Since(begun)
	}
}

// run plays until all rollouts are over. Each step has a round of the leaders, and then a look at the hosts.
func (s *sharded) run(round, look func()) time.Duration {
	for now := plan.Silent; now < 48*time.Hour; now += plan.Silent {
		for _, w := range s.worlds {
			w.play(now)
		}
		round()
		look()
		if !slices.ContainsFunc(s.worlds, func(w *world) bool { return !w.over() }) {
			return now
		}
	}
	waits, _ := s.worlds[0].waits()
	s.t.Fatalf("it never ends: %v", waits)
	return 0
}

// inOrder is a round as servers make it when all is well.
func (s *sharded) inOrder() {
	for i := range s.worlds {
		s.decide(i)
		s.post(i)
	}
}

// atOnce is a round in which all decide before anybody posts, in any order.
func (s *sharded) atOnce(r *rand.Rand) func() {
	return func() {
		for i := range s.worlds {
			s.decide(i)
		}
		for _, i := range r.Perm(len(s.worlds)) {
			s.post(i)
		}
	}
}

// count counts hosts by a label, as they truly are: in how many groups, and how many in the fullest.
func (s *sharded) count(label string, is func(*world, *host) bool) (groups, most int) {
	by := map[string]int{}
	for _, w := range s.worlds {
		for i := range w.hosts {
			if h := &w.hosts[i]; is(w, h) {
				by[h.labels[label]]++
				most = max(most, by[h.labels[label]])
			}
		}
	}
	return len(by), most
}

func isOut(_ *world, h *host) bool { return h.idle }

func (s *sharded) allDone() {
	if _, left := s.count("", func(w *world, h *host) bool { return !h.onTarget(w, &w.orders[0]) }); left > 0 {
		s.t.Errorf("%d hosts lack the target", left)
	}
}

const rebootAll = "name: x\ntarget: {kernel: 6.1.0-56-amd64}\nwaves: [{size: 100%, soak: 1m}]\n"

// TestShardsKeepBudgets: each kind of budget holds over three shards, and is used to the full,
// while messages are lost and a leader dies. Control: without the board it is broken.
func TestShardsKeepBudgets(t *testing.T) {
	most := func(label string, is func(*world, *host) bool) func(*sharded) int {
		return func(s *sharded) int { _, n := s.count(label, is); return n }
	}
	started := func(w *world, h *host) bool { return w.at(w.now).Sub(w.state.Host(h.id).Started) < 20*time.Minute }
	cold := func(w *world, h *host) bool {
		return h.idle || w.at(w.now).Sub(w.state.Host(h.id).Applied) < 10*time.Minute
	}
	for _, tc := range []struct {
		bound   string
		used    func(*sharded) int
		limit   int
		control bool // else a shard alone is stricter
	}{
		{"unavailable: 4", most("", isOut), 4, true},
		{"unavailable: 25%", most("region", isOut), 3, false},
		{"unavailable: 100%\nrate: 5 per 20m", most("", started), 5, true},
		{"budgets: [{name: b, groupBy: zone, unavailable: 2}]", most("zone", isOut), 2, true},
		{"budgets: [{name: b, groupBy: cluster, unavailable: quorum}]", most("cluster", isOut), 1, false},
		{"budgets: [{name: b, groupBy: cluster, headroom: 95%, load: load}]", most("cluster", isOut), 1, false},
		{"budgets: [{name: b, groupBy: cluster, order: side}]", most("cluster", isOut), 1, true},
		{"budgets: [{name: b, groupBy: cluster, order: side}]", (*sharded).tooEarly, 0, true},
		{"budgets: [{name: b, unavailable: 5, warm: 10m}]", most("", cold), 5, true},
		{"budgets: [{name: b, unavailable: 100%, starts: 5 per 20m}]", most("", started), 5, true},
		{"budgets: [{name: b, unavailable: 100%, disruptions: 5 per 20m}]", most("", started), 5, true},
		{"budgets: [{name: b, groupBy: zone, domains: 1}]", func(s *sharded) int { n, _ := s.count("zone", isOut); return n }, 1, true},
	} {
		t.Run(tc.bound, func(t *testing.T) {
			peak := func(seed uint64, alone bool) (n int) {
				s := newSharded(t, 3, 12, rebootAll+tc.bound, seed, fault(t, "lost:10%"), fault(t, "server-crash@7m+3m"))
				s.alone = alone
				s.run(s.atOnce(rand.New(rand.NewPCG(seed, 0))), func() { n = max(n, tc.used(s)) })
				s.allDone()
				return n
			}
			for seed := range uint64(2) {
				if n := peak(seed, false); n != tc.limit {
					t.Errorf("seed %d: at most %d were used, the limit is %d", seed, n, tc.limit)
				}
			}
			if tc.control && peak(0, true) <= tc.limit {
				t.Error("the control has kept the budget")
			}
		})
	}
}

// tooEarly counts the active hosts that are out before their passive ones are through.
func (s *sharded) tooEarly() int {
	passive := s.worlds[1]
	_, n := s.count("", func(w *world, h *host) bool {
		return w == s.worlds[0] && h.idle && !passive.hosts[h.i].onTarget(passive, &passive.orders[0])
	})
	return n
}

func TestShardsTakeOffWhatCrashedElsewhere(t *testing.T) {
	for alone, want := range map[bool]rollout.Phase{false: rollout.PhaseReverted, true: rollout.PhaseComplete} {
		s := newSharded(t, 2, 100, "name: x\ntarget: {live: y}\nwaves: [{size: 50%, soak: 30m}, {size: 100%, soak: 1m}]", 1, fault(t, "oops-on-apply"))
		s.alone = alone
		s.run(s.inOrder, func() {})
		if r := s.worlds[1].state.Rollout("r1"); r.Phase != want {
			t.Errorf("alone %v: the shard without crashes is %s (%s)", alone, r.Phase, r.Reason)
		}
	}
}

// BenchmarkShards reboots a million hosts in 25 shards, under budgets that reach over all.
func BenchmarkShards(b *testing.B) {
	const perService = 1500
	for b.Loop() {
		begun, peak := time.Now(), 0
		s := newSharded(b, 25, 40_000, rebootAll+fmt.Sprintf("budgets: [{name: b, groupBy: service, unavailable: %d}]", perService), 1)
		took := s.run(s.inOrder, func() { _, n := s.count("service", isOut); peak = max(peak, n) })
		s.allDone()
		if peak > perService {
			b.Errorf("%d hosts of a service were out", peak)
		}
		least := 20_000 * 330 * time.Second / perService
		fmt.Printf("bench shards_1m_most_out %d of %d\nbench shards_1m_makespan %.2f ratio\nbench shards_post %d bytes\nbench shards_post_ms %.1f ms\nbench shards_1m_s %.0f s\n",
			peak, perService, took.Seconds()/least.Seconds(), s.largest, s.posting.Seconds()*1e3/float64(s.seq), time.Since(begun).Seconds())
	}
}
