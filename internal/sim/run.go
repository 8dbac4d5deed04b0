package sim

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/afloat-project/afloat/internal/base/splitmix"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/control"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// goodDigest is the bundle of every run: the one that the policy targets.
const goodDigest bundle.Digest = "sha256:600d600d600d600d600d600d600d600d600d600d600d600d600d600d600d600d"

// Run plays a policy on a fleet. The error is a policy or option that cannot
// be; what went wrong in the run is in the Result.
func Run(o Options) (Result, error) {
	if err := o.Fleet.Check(); err != nil {
		return Result{}, err
	}
	orders, err := o.orders()
	if err != nil {
		return Result{}, err
	}
	if err := o.check(); err != nil {
		return Result{}, err
	}
	o.Horizon = cmp.Or(o.Horizon, 30*24*time.Hour)
	w := newWorld(o, orders)
	if err := w.aims(); err != nil {
		return Result{}, err
	}
	w.join()
	w.turn()
	if err := w.launch(); err != nil {
		return Result{}, err
	}
	w.plant()
	if !w.loop() {
		return Result{}, errors.New("the simulation was interrupted")
	}
	if err := w.finishRuns(); err != nil {
		return Result{}, err
	}
	w.finish()
	return *w.out, nil
}

func newWorld(o Options, orders []ordered) *world {
	shelf := policy.Shelf{}
	for _, x := range orders {
		shelf[x.Policy] = x.read
	}
	w := &world{o: o, start: Started(), shelf: shelf, rng: rand.New(rand.NewPCG(o.Seed, 0x5eed)), faults: o.Faults, orders: orders, actions: wire.Actions(), blamed: digestOf(o.Blame),
		state: state.NewSharing(shelf), view: index.NewView(), epoch: 1, cut: map[int][]int32{}, used: map[useKey]*explain.Peak{}, out: &Result{Seed: o.Seed, Hosts: o.Fleet.Size()}}
	w.reports.New = func() any { return new(wire.Report) }
	w.hosts = o.Fleet.hosts()
	w.index = make(map[fleet.HostID]int32, len(w.hosts))
	w.split()
	for i := range w.hosts {
		w.index[w.hosts[i].id], w.hosts[i].i = int32(i), int32(i)
		w.hosts[i].chance = splitmix.New(o.Seed, i)
		w.rate += w.hosts[i].group.CrashesPerYear / (365 * 24)
	}
	w.enlist()
	w.archive, w.facts = newArchive(orders), needsFacts(orders)
	w.openArchive()
	w.view.Limit(o.Rate)
	w.stock()
	if o.Check {
		w.check = newChecker(w)
	}
	return w
}

// join enrols the hosts; those of a join fault come later.
func (w *world) join() {
	for n, f := range w.faults {
		if f.Name == "join" {
			for i := range w.hosts {
				if h := &w.hosts[i]; f.On.Matches(h.labels) && w.rng.Float64() < f.Share && !h.away { // nobody joins twice
					h.away = true
					w.cut[n] = append(w.cut[n], int32(i))
				}
			}
		}
	}
	for i := range w.hosts {
		if h := &w.hosts[i]; !h.away {
			w.register(h)
		}
	}
	w.each(func(*shard) bool { return true }, func(s *shard) {
		for i := range s.hosts {
			if h := &s.hosts[i]; !h.away {
				h.enrol(s)
			}
		}
	})
}

// register adds a host to the server's inventory.
func (w *world) register(h *host) {
	w.view.Enrol(h.id, string(h.id), h.labels, fleet.ModeAct)
	h.status = w.view.Host(h.id)
}

// plant schedules the faults that have a time.
func (w *world) plant() {
	if len(w.o.Fleet.Services) > 0 {
		w.relabel()
	}
	w.plantRelease()
	if w.rate > 0 {
		w.queue.push(event{at: exponential(w.rate, w.rng.Float64()), kind: evChance})
	}
	for n, f := range w.faults {
		switch f.Name {
		case "cut", "down", "reboots", "retires", "owner-drains", "blind", "server-crash", "abort", "pause", "revert", "join":
			w.queue.push(event{at: f.At, kind: evFault, fault: n})
		case "service-down":
			w.plantOutage(&w.faults[n])
		}
	}
	for n, s := range w.o.Also {
		w.queue.push(event{at: s.At, kind: evOrder, verb: state.Start, fault: n + 1})
	}
}

// begin starts a timed fault.
func (w *world) begin(n int) {
	f := w.faults[n]
	w.say("fault injected: %s", f)
	switch f.Name {
	case "cut", "down", "owner-drains", "blind":
		w.strike(n)
	case "reboots", "retires":
		does := map[string]kind{"reboots": evReboot, "retires": evRetire}[f.Name]
		for i, host := range w.struck(f) {
			at := w.now + time.Duration(i)*f.For
			w.shard(host).schedule(at, &w.hosts[host], does)
			w.shown = max(w.shown, at+w.blame().read.Timeouts.Boot+time.Minute)
		}
		return
	case "server-crash":
		w.offline = true
	case "abort":
		w.operate(state.Abort, n)
	case "pause":
		w.operate(state.Pause, n)
	case "revert":
		w.operate(state.Revert, n)
	case "join":
		for _, i := range w.cut[n] {
			h := &w.hosts[i]
			h.away = false
			w.register(h)
			h.enrol(w.shard(i))
		}
	}
	if f.For > 0 || f.Name == "server-crash" {
		w.queue.push(event{at: w.now + f.For, kind: evEnd, fault: n})
	}
}

func (w *world) strike(n int) {
	f := w.faults[n]
	for _, i := range w.struck(f) {
		h := &w.hosts[i]
		switch f.Name {
		case "cut":
			h.mute = true
			w.shard(i).silent(h, w.now)
			w.cut[n] = append(w.cut[n], i)
		case "owner-drains":
			h.byOwner(w.shard(i), true, w.now)
			w.cut[n] = append(w.cut[n], i)
		case "blind":
			h.see(w.shard(i), false, w.now)
			w.cut[n] = append(w.cut[n], i)
		default:
			h.die(w.shard(i), w.now, f.For)
		}
	}
}

// struck draws the hosts that a fault hits: a share of them, or so many.
func (w *world) struck(f Fault) (hit []int32) {
	for i := range w.hosts {
		h := &w.hosts[i]
		if h.down || h.gone || h.away || !f.On.Matches(h.labels) || f.Count == 0 && w.rng.Float64() >= f.Share {
			continue
		}
		hit = append(hit, int32(i))
	}
	if f.Count > 0 {
		w.rng.Shuffle(len(hit), func(i, j int) { hit[i], hit[j] = hit[j], hit[i] })
		hit = hit[:min(f.Count, len(hit))]
	}
	return hit
}

// end ends a timed fault.
func (w *world) end(n int) {
	switch f := w.faults[n]; f.Name {
	case "cut":
		for _, i := range w.cut[n] {
			h := &w.hosts[i]
			h.mute = false
			if !h.down && !h.gone {
				h.given = true
				w.view.Given(h.id, w.at(w.now), w.at(forever))
				w.shard(i).ask(h, w.now)
			}
		}
	case "owner-drains":
		for _, i := range w.cut[n] {
			w.hosts[i].byOwner(w.shard(i), false, w.now)
		}
	case "blind":
		for _, i := range w.cut[n] {
			w.hosts[i].see(w.shard(i), true, w.now)
		}
	case "pause":
		w.operate(state.Resume, n)
	case "server-crash":
		w.failOver()
	}
}

// failOver is another leader: it knows the log, and the reports that the one
// before it kept. Who lives it learns as hosts report again.
func (w *world) failOver() {
	w.offline = false
	w.epoch++
	if w.check != nil {
		w.state = w.check.replayed()
	}
	w.scheduler = command.Scheduler{}
	kept := w.view
	w.view = index.NewView()
	w.view.Limit(w.o.Rate)
	w.stock()
	for i := range w.hosts {
		if h := &w.hosts[i]; !h.away {
			h.given = false
			w.register(h)
			if was := kept.Host(h.id).Report; was.Boot != "" {
				w.view.Report(was, w.at(w.now))
			}
		}
	}
	w.view.Listen(w.at(w.now))
	if w.check != nil {
		w.check.listens = w.now
	}
	for i := range w.hosts {
		if h := &w.hosts[i]; !h.away && !h.down && !h.gone {
			w.shard(h.i).again(h, w.now)
			w.shard(h.i).ask(h, w.now)
		}
	}
}

const (
	turnEvery = time.Second      // the server's clock
	lookEvery = 30 * time.Second // at what goes on, when nothing does
	restEvery = time.Hour        // the same when all rollouts are over
)

// loop runs until the rollout rests or the horizon is reached. It is false if it was stopped.
func (w *world) loop() bool {
	w.turn()
	w.sample(true)
	for w.now < w.o.Horizon && len(w.out.Broken) == 0 {
		w.play(w.turnAt())
		if !w.nothingNew() {
			w.turn()
		}
		if w.o.step != nil {
			w.o.step(w)
		}
		if !w.ended() {
			w.rested = 0
		}
		if w.rested == 0 {
			w.sample(false)
		}
		select {
		case <-w.o.Stop:
			return false
		default:
		}
		w.closing = !w.o.whole && w.over() && !w.pending() && (len(w.orders) == 1 || w.now-w.decided > time.Minute) && w.rest()
		if w.closing && !w.recovering() {
			return true
		}
	}
	return true
}

// rest notes since when all rollouts rest, and says whether they are watched no more.
func (w *world) rest() bool {
	if w.rested == 0 {
		w.rested = w.now
	}
	for _, r := range w.state.Rollouts() {
		if !w.o.unwatched && w.at(w.now).Before(r.WatchedUntil()) {
			return false
		}
	}
	return true
}

// nothingNew says that a turn would only find what the last one found: nothing
// was heard or done since, and nothing was due. The real server takes it anyway.
// The hosts themselves may have changed, so the checker looks at them.
func (w *world) nothingNew() bool {
	if w.news || w.now >= w.due {
		return false
	}
	if w.check != nil && !w.offline {
		w.check.truth()
	}
	if rec := w.doubted(); !rec.Empty() {
		w.fail("nothing was due at %s, but this follows: %+v", w.now, rec)
	}
	return true
}

// doubted is what a turn would decide now, for tests of Due.
func (w *world) doubted() (rec state.Record) {
	if w.o.doubt && !w.offline {
		rec = control.Decide(w.state, w.view, w.at(w.now))
	}
	return rec
}

// turnAt is when the server may decide next. It does at each second of its clock,
// but only those count at which something has happened or is due.
func (w *world) turnAt() time.Duration {
	every := lookEvery
	if w.rested > 0 || w.now < w.scheduleEnds && w.over() {
		every = restEvery
	}
	end := min(w.now+every, max(w.now+turnEvery, w.due.Truncate(turnEvery)+turnEvery))
	if w.now < w.o.Horizon {
		end = min(end, max(w.now+turnEvery, w.o.Horizon))
	}
	if first, ok := w.first(); ok {
		end = min(end, max(w.now+turnEvery, first.Truncate(turnEvery)+turnEvery))
	}
	return end
}

// first is when the next thing happens.
func (w *world) first() (time.Duration, bool) {
	at, ok := w.queue.next()
	for i := range w.shards {
		if t, has := w.shards[i].queue.next(); has && (!ok || t < at) {
			at, ok = t, true
		}
	}
	return at, ok
}

// play goes on to a time: the shards by themselves up to each event that
// concerns them all.
func (w *world) play(end time.Duration) {
	for w.queue.due(end) {
		e := w.queue.pop()
		w.until(e.at)
		w.now = max(w.now, e.at)
		w.handle(e)
	}
	w.until(end)
	w.now = end
}

// pending says that timed faults are still to come.
func (w *world) pending() bool {
	if w.now < w.shown || w.now < w.scheduleEnds {
		return true
	}
	for _, f := range w.faults {
		if f.At > w.now {
			return true
		}
	}
	for _, s := range w.o.Also {
		if s.At > w.now {
			return true
		}
	}
	return w.offline
}

// note puts what a record decided into the timeline.
func (w *world) note(rec state.Record) {
	w.noteRun(rec.Command)
	for _, m := range rec.Moves {
		w.noteAdmissions(m)
		w.noteSilences(m)
	}
	for _, c := range rec.Changes {
		switch {
		case c.Hold.Rule != "":
			w.say("%sheld: %s", other(c.Rollout), c.Hold)
			if c.Hold.Rule == gate.RuleApproval {
				w.queue.push(event{at: w.now, kind: evOrder, verb: state.Promote})
			}
		case c.Reason != "":
			w.say("%s%s: %s", other(c.Rollout), c.Phase, c.Reason)
		default:
			w.say("%s%s again", other(c.Rollout), c.Phase)
		}
	}
	for _, e := range rec.Waves {
		name := w.state.Rollout(e.Rollout).Waves[e.Wave].Name
		if e.Rollout == w.orders[0].id && e.Verdict != "" {
			w.out.Verdict = e.Verdict
		}
		if why := e.Verdict.With(e.Why); why != "" {
			w.say("%swave %s %s: %s", other(e.Rollout), name, e.What, why)
		} else {
			w.say("%swave %s %s", other(e.Rollout), name, e.What)
		}
	}
	for _, e := range rec.Updates {
		if e.Kind == state.UpdateBlocked {
			w.say("%supdate blocked: %s", other(e.Rollout), e.Reason)
		}
	}
	for _, c := range rec.Crashes {
		if c.Patched != "" {
			w.say("crash on patched host %s (%s)", c.Host, c.Kind)
		}
	}
}

// other names a rollout that is not the first one.
func other(id string) string {
	if id == "r1" {
		return ""
	}
	return id + ": "
}

// sample notes the curves, thinned out so that they stay small.
func (w *world) sample(always bool) {
	if w.o.bare {
		return
	}
	const most, every = 4000, 30 * time.Second
	spent := w.spend()
	n := len(w.out.Samples)
	if !always && n > 0 && (n >= most || w.now-w.out.Samples[n-1].At < every) {
		return
	}
	r := w.state.Rollout(w.orders[0].id)
	if r == nil {
		return
	}
	s := Sample{At: w.now, Exposed: r.Exposure.Running(), E: r.Evidence.E(), Spent: spent, Serving: 1}
	for i := range r.Waves {
		s.Acting += r.ActingIn(i)
	}
	if n > 0 {
		s.Serving = w.out.Samples[n-1].Serving
	}
	if always || len(w.hosts) <= manyHosts || w.now-w.looked >= 60*every {
		s.Serving, w.looked = w.serve(), w.now
	}
	w.out.Samples = append(w.out.Samples, s)
}

// manyHosts is from how many hosts on who serves is counted every half hour: it takes
// a look at each of them.
const manyHosts = 20_000
