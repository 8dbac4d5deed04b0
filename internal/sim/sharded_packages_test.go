package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/packages"
)

const (
	shardedJob = "name: job\ntarget: {packages: all}\nwaves: [{size: 50%, soak: 10m}, {size: 100%, soak: 1m}]\n"
	weeklyJob  = shardedJob + "schedule: Tue 09:00\n"
	// fleetBudget spans the shards, and regionBudget does not.
	fleetBudget, regionBudget = "unavailable: 3\n", "budgets: [{name: b, groupBy: region, unavailable: 2}]\n"
	hostsPerShard             = 4
	allHosts                  = 3 * hostsPerShard
)

// packageShards is three shards with one repository and one stored policy. Hosts are named r0-0 to r2-3.
type packageShards struct {
	*sharded
	repository Repository
	now        time.Duration
	random     *rand.Rand
	cut        int // the shard that cannot reach the board, or -1
	// reached has the hosts that have ever had each update.
	reached map[string]map[string]bool
	mostOut int
}

func newPackageShards(t *testing.T, policy string) *packageShards {
	s := &packageShards{sharded: &sharded{t: t, posts: make([]plan.Entry, 3)}, repository: Repository{Platform: simulatedPlatform, Format: packages.Deb},
		random: rand.New(rand.NewPCG(1, 0)), cut: -1, reached: map[string]map[string]bool{}}
	for i := range s.posts {
		f, err := ParseFleet(fmt.Appendf(nil, "groups: [{name: h%d, hosts: %d, drain: 1m, verify: 1m, labels: {region: r%d}}]", i, hostsPerShard, i))
		s.check(err)
		o := Options{Policy: policy, Fleet: f, Seed: uint64(i), Horizon: 365 * oneDay, bare: true}
		orders, err := o.orders()
		s.check(err)
		w := newWorld(o, orders)
		for n := range w.hosts {
			w.hosts[n].pkgs = &hostPackages{repository: &s.repository, name: fmt.Sprintf("r%d-%d", i, n)}
		}
		w.view.Archives = true
		w.join()
		s.check(w.launch())
		s.worlds, s.posts[i].Shard = append(s.worlds, w), plan.Name(fmt.Sprint("region=r", i))
	}
	return s
}

func (s *packageShards) publish(update, hosts string) {
	name, version, _ := strings.Cut(update, "=")
	s.repository.Publish(Release{Package: packages.Package{Name: name, Arch: "amd64", Version: version}, Base: "0", Security: true, Hosts: hosts, At: Started().Add(s.now)})
	for _, w := range s.worlds {
		for i := range w.hosts {
			w.shard(int32(i)).schedule(s.now, &w.hosts[i], evWake)
		}
	}
}

// round lets all leaders decide before any posts, which is the worst order for them.
func (s *packageShards) round() {
	for i, w := range s.worlds {
		if w.play(s.now); i != s.cut {
			s.posts[i].Seen = w.at(s.now) // real shards post many times per step
		}
	}
	for i, w := range s.worlds {
		if i != s.cut {
			s.decide(i)
			continue
		}
		board := *w.view.Board
		board.Posted, board.Trouble = 0, "no route"
		w.view.Beside(board)
		w.turn()
	}
	for _, i := range s.random.Perm(len(s.worlds)) {
		if i != s.cut {
			s.post(i)
		}
	}
	_, out := s.count("", func(_ *world, h *host) bool {
		for name, x := range h.pkgs.installed {
			update := name + "=" + x.version
			if s.reached[update] == nil {
				s.reached[update] = map[string]bool{}
			}
			s.reached[update][h.pkgs.name] = true
		}
		return h.idle
	})
	s.mostOut = max(s.mostOut, out)
}

// pass plays a span of time, in long steps while nothing happens.
func (s *packageShards) pass(span time.Duration) {
	for begin, end := s.now, s.now+span; s.now < end; s.round() {
		step := 30 * time.Second
		if s.now-begin > 4*time.Minute && !slices.ContainsFunc(s.worlds, func(w *world) bool { return s.now-w.decided < 4*time.Minute }) {
			step = min(max(time.Minute, (s.now-begin)/4), 6*time.Hour)
		}
		s.now = min(s.now+step, end)
	}
}

// untilRun plays up to the policy's next scheduled time.
func (s *packageShards) untilRun() {
	now := Started().Add(s.now)
	s.pass(s.worlds[0].orders[0].read.Schedule.Next(now).Sub(now))
}

func (s *packageShards) week() { s.untilRun(); s.pass(oneDay) }

// want checks how many hosts have an update now, and how many have ever had it.
func (s *packageShards) want(update string, now, ever int) {
	s.t.Helper()
	name, version, _ := strings.Cut(update, "=")
	if _, has := s.count("", func(_ *world, h *host) bool { return h.pkgs.version(name) == version }); has != now || len(s.reached[update]) != ever {
		s.t.Fatalf("day %d: %d hosts have %s and %d have had it, want %d and %d\n%s", s.now/oneDay, has, update, len(s.reached[update]), now, ever, s.explain())
	}
}

func (s *packageShards) explain() (all string) {
	for _, w := range s.worlds {
		for i := range w.hosts {
			all += fmt.Sprintf("%s: %+v\n", w.hosts[i].pkgs.name, explain.Explain(w.state, w.view, w.hosts[i].id, w.at(s.now)))
		}
	}
	return all
}

func (s *packageShards) wantBlocked(update packages.Release, want bool) {
	s.t.Helper()
	for i, w := range s.worlds {
		if w.state.UpdateBlocked(update) != want {
			s.t.Fatalf("day %d, shard %d: %s blocked: %v, want %v", s.now/oneDay, i, update, !want, want)
		}
	}
}

func (s *packageShards) do(shard int, c state.Command) {
	c.Reason = "a test"
	_, err := s.worlds[shard].do(c)
	s.check(err)
}

// restart gives a shard a leader that has only the snapshot.
func (s *packageShards) restart(shard int) {
	w := s.worlds[shard]
	data, err := w.state.Snapshot()
	s.check(err)
	w.state, err = state.Restore(data)
	s.check(err)
	w.scheduler = command.Scheduler{}
}

func TestShardedWeeklyJob(t *testing.T) {
	s := newPackageShards(t, weeklyJob+fleetBudget)
	t.Parallel()
	sizes := map[int]int{}
	for week := 1; week <= 30; week++ {
		of := func(name string) string { return fmt.Sprint(name, "=", week) }
		s.publish(of("curl"), "*")
		s.publish(of("nginx"), "*")
		s.publish(of("db"), "r2-*")
		bad := []string{"nginx", "db", ""}[week%3]
		s.repository.AddDefect(Defect{Name: bad, Version: fmt.Sprint(week), Hosts: "*", After: time.Duration(week%2) * 5 * time.Minute})
		s.untilRun()
		s.pass(8 * time.Minute)
		s.publish(of("curl")+".1", "*")
		s.restart(s.random.IntN(3))
		s.pass(oneDay)
		s.want(of("curl")+".1", 0, 0)
		for name, hosts := range map[string]int{"curl": allHosts, "nginx": allHosts, "db": hostsPerShard} {
			if s.wantBlocked(packages.Release(of(name)), name == bad); name == bad {
				s.want(of(name), 0, 2)
			} else {
				s.want(of(name), hosts, hosts)
			}
		}
		sizes[week] = len(s.posts[2].Packages.Updates)
	}
	if s.mostOut != 3 || sizes[30] > sizes[6] {
		t.Errorf("%d hosts were out at once (limit: 3); updates in a post, by week: %v", s.mostOut, sizes)
	}
}

func TestShardedContinuousJob(t *testing.T) {
	for alone, harmed := range map[bool]int{false: 2, true: 6} { // the control has no board
		s := newPackageShards(t, shardedJob+regionBudget+"schedule: continuous\n")
		s.alone = alone
		s.repository.AddDefect(Defect{Name: "nginx", Version: "[24]", Hosts: "*"})
		for day := 1; day <= 5; day++ {
			update := fmt.Sprint("nginx=", day)
			s.publish(update, "*")
			if s.pass(oneDay); day%2 == 0 {
				s.want(update, 0, harmed)
			} else {
				s.want(update, allHosts, allHosts)
			}
		}
	}
}

func TestShardCatchesUpWithTheFrozenVersions(t *testing.T) {
	for budget, meanwhile := range map[string]int{regionBudget: 2 * hostsPerShard, fleetBudget: 0} {
		s := newPackageShards(t, weeklyJob+budget)
		s.repository.AddDefect(Defect{Name: "nginx", Version: "1", Hosts: "*"})
		s.publish("curl=1", "*")
		s.publish("nginx=1", "*")
		s.pass(time.Hour)
		s.cut = 1
		s.week()
		s.want("curl=1", meanwhile, meanwhile)
		if o := s.worlds[1].state.Standing["job"].Outcome; o.Kind != state.Stuck || o.Code != reason.ShardUnavailable || !strings.Contains(o.Reason, "no route") {
			t.Errorf("the shard's run is %+v", o)
		}
		s.publish("curl=2", "*")
		s.pass(oneDay)
		s.cut = -1
		s.pass(oneDay)
		s.want("curl=1", allHosts, allHosts)
		s.want("nginx=1", 0, 2)
		s.week()
		s.want("curl=2", allHosts, allHosts)
	}
}

func TestShardedLateHost(t *testing.T) {
	s := newPackageShards(t, weeklyJob+fleetBudget)
	s.publish("curl=1", "*")
	s.pass(time.Hour)
	w := s.worlds[1]
	w.hosts[0].die(w.shard(0), s.now, 12*oneDay)
	s.week()
	s.publish("nginx=1", "*")
	s.week()
	s.want("nginx=1", allHosts-1, allHosts-1)
	s.publish("curl=2", "*")
	s.pass(3 * oneDay)
	s.want("curl=1", allHosts, allHosts)
	s.want("nginx=1", allHosts, allHosts)
}

func TestShardsShareBlocksAndLifts(t *testing.T) {
	s := newPackageShards(t, weeklyJob+regionBudget)
	s.repository.AddDefect(Defect{Name: "nginx", Version: "1", Hosts: "*"})
	s.publish("nginx=1", "*")
	s.week()
	for lifter := range 2 {
		for _, w := range s.worlds {
			if _, err := w.do(state.Command{Verb: state.Start, Policy: "name: other\ntarget: {packages: [nginx]}\n"}); err == nil || !strings.Contains(err.Error(), "nginx=1: blocked") {
				t.Fatalf("another policy: %v", err)
			}
		}
		s.cut = 2 // its old block and claims must not undo the lift
		s.do(lifter, state.Command{Verb: state.Allow, Target: "nginx"})
		s.restart(lifter)
		s.pass(time.Minute)
		s.cut = -1
		s.pass(time.Minute)
		if s.wantBlocked("nginx=1", false); lifter == 1 {
			s.repository.defects = nil
		}
		s.week()
		s.wantBlocked("nginx=1", lifter == 0)
	}
	s.want("nginx=1", allHosts, allHosts)
}

func TestShardRevertsOneUpdateWithinTheFleetBudget(t *testing.T) {
	s := newPackageShards(t, weeklyJob+fleetBudget)
	s.publish("curl=1", "*")
	s.publish("nginx=1", "*")
	s.week()
	for shard := range s.worlds {
		s.do(shard, state.Command{Verb: state.Revert, Rollout: "r1", Packages: []string{"nginx"}})
		s.pass(time.Minute)
		s.wantBlocked("nginx=1", true)
	}
	s.pass(time.Hour)
	s.want("nginx=1", 0, allHosts)
	if s.want("curl=1", allHosts, allHosts); s.mostOut > 3 {
		t.Errorf("%d hosts were out at once", s.mostOut)
	}
}

// The only host with the package in one shard fails. Other shards clear the claim, whichever goes first.
func TestShardsClearOneClaim(t *testing.T) {
	s := newPackageShards(t, weeklyJob+regionBudget)
	s.repository.AddDefect(Defect{Name: "app", Version: "*", Hosts: "r0-0"})
	for week := 1; week <= 4; week++ {
		update := fmt.Sprint("app=", week)
		s.publish(update, "r?-0")
		s.week()
		s.want(update, 2, 3)
		s.wantBlocked(packages.Release(update), false)
	}
}

// Shard 0 always freezes first, and has versions that the repositories of the others lack.
func TestShardWithOtherRepositoriesStarvesNobody(t *testing.T) {
	s := newPackageShards(t, weeklyJob+regionBudget)
	s.publish("nginx=100", "r1-*")
	for week := 1; week <= 2; week++ {
		s.publish(fmt.Sprint("nginx=", week), "r0-*")
		s.pass(time.Hour)
		s.cut = 1
		s.week()
		s.cut = -1
		s.pass(2 * oneDay)
	}
	s.want("nginx=100", hostsPerShard, hostsPerShard)
}

func TestShardsWaitForAHoldAfterHarm(t *testing.T) {
	s := newPackageShards(t, weeklyJob+regionBudget+"gate: {onRevert: pause}\n")
	s.publish("libc6=1", "*")
	for s.untilRun(); len(s.reached["libc6=1"]) == 0; {
		s.pass(time.Minute)
	}
	s.pass(4 * time.Minute)
	first := slices.IndexFunc(s.worlds, func(w *world) bool { return w.state.Rollout("r1") != nil && w.state.Rollout("r1").TakenAny() })
	w := s.worlds[first]
	w.hosts[w.index[w.state.Rollout("r1").Canaries[0].Host]].crash(w.shard(0), s.now)
	s.pass(oneDay)
	if s.want("libc6=1", 1, 1); w.state.Rollout("r1").Phase != rollout.PhasePaused || !strings.Contains(s.explain(), "is held or paused with libc6=1") {
		t.Fatal(s.explain())
	}
	other := s.worlds[(first+1)%3]
	if !strings.Contains(explain.Stalls(other.state, other.view, other.at(s.now))["r1"], "held or paused") {
		t.Error("the other shard's rollout does not show what it waits for")
	}
	s.do(first, state.Command{Verb: state.Abort, Rollout: "r1"})
	s.publish("curl=1", "*")
	s.week()
	s.want("libc6=1", 1, 1)
	if n := len(s.reached["curl=1"]); n < allHosts-1 {
		t.Errorf("the next week's update has reached %d hosts", n)
	}
}

func TestShardedStartsThatAreRefused(t *testing.T) {
	s := newPackageShards(t, weeklyJob+regionBudget)
	s.publish("curl=1", "*")
	s.pass(time.Hour)
	refused := func(policy, want string) {
		t.Helper()
		s.decide(0)
		if _, err := s.worlds[0].do(state.Command{Verb: state.Start, Policy: policy}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	s.do(0, state.Command{Verb: state.Policy, Standing: &state.PolicyChange{Name: "staging", Kind: state.PolicyApply, Text: "name: staging\ntarget: {packages: all}\nselect: region=r1\nschedule: Mon 09:00\n"}})
	refused(shardedJob+"packages: {from: staging}", "packages.from does not work across shards, and staging has no hosts in shard region=r0")
	refused("name: prod\ntarget: {packages: all}\npackages: {from: job}", "not proven by job")
	s.posts[1].Packages = nil
	refused(shardedJob, "shard region=r1 runs an older release")
	s.posts[1].Packages = &plan.Packages{Version: 2}
	refused(shardedJob, "format 2 (supported: 1)")
}
