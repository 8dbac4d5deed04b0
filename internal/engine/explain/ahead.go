package explain

import (
	"time"

	"github.com/afloat-project/afloat/internal/base/heap"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/policy"
)

// Forecast is a rollout played ahead, with no surprises.
type Forecast struct {
	Hosts int `json:"hosts"`
	// Started is when the last host starts, Done when the last is back, both
	// after the beginning.
	Started time.Duration `json:"started_ns"`
	Done    time.Duration `json:"done_ns"`
	// Over is when the last wave has soaked.
	Over time.Duration `json:"over_ns"`
	Peak int           `json:"peak"` // most hosts out at once
	// Canaries is how many hosts test package updates while the others that need them wait.
	Canaries int `json:"canaries,omitempty"`
	// Bounds are what no schedule can beat, the greatest first. Above is how
	// far Done lies above it, as a share.
	Bounds []Bound `json:"bounds"`
	Above  float64 `json:"above"`
	// Stuck says why hosts never start, "" when all do; Left is how many.
	Stuck string `json:"stuck,omitempty"`
	// StuckCode is the code of Stuck.
	StuckCode reason.Code `json:"stuck_code,omitempty"`
	Left      int         `json:"left,omitempty"`
	Waves     []WavePlan  `json:"waves"`
	// Times are the starts in order, for a curve and for checks.
	Times []Start `json:"-"`
}

// Start is one host's start in a forecast.
type Start struct {
	Host int32
	At   time.Duration
	Back time.Duration
}

// WavePlan is one wave of a forecast.
type WavePlan struct {
	Name  string        `json:"name"`
	Hosts int           `json:"hosts"`
	Opens time.Duration `json:"opens_ns"`
	Ends  time.Duration `json:"ends_ns"` // its soak is over, and the gate lets it end
	// Shown and HostDays are the exposure that the gate has at its end, on hosts
	// through their first minutes and in the time after those; Verdict is what
	// that is enough for if nothing crashes, Lacks what it is not enough for.
	Shown    int        `json:"shown"`
	HostDays float64    `json:"host_days"`
	Verdict  gate.Level `json:"verdict"`
	Lacks    string     `json:"lacks,omitempty"`
	// DetectableHarm is the smallest harm that would have shown by then.
	DetectableHarm gate.DetectableHarm `json:"sight"`
}

// Gap is how far the forecast lies above the greatest bound, as a share.
func (f Forecast) Gap() float64 {
	if len(f.Bounds) == 0 || f.Bounds[0].Least <= 0 {
		return 0
	}
	return float64(f.Done)/float64(f.Bounds[0].Least) - 1
}

// Before says that a is back before b.
func (a Start) Before(b Start) bool { return a.Back < b.Back }

// Ahead plays a policy on hosts from a time on. Its cost is that of the
// planner: a turn per moment at which something changes.
func Ahead(pol *policy.Policy, hosts []plan.Work, from time.Time) Forecast {
	return aheadBeside(pol, hosts, plan.Others{}, waits{addProbes: true}, from)
}

// aheadBeside is Ahead for one shard of a fleet, or for a rollout that has started.
func aheadBeside(pol *policy.Policy, hosts []plan.Work, others plan.Others, initial waits, from time.Time) Forecast {
	run := &ahead{p: plan.New(pol), pol: pol, hosts: hosts, from: from, waits: initial}
	run.p.Beside(others)
	run.need = gate.Needed(pol.Gate)
	run.p.Grow(len(hosts))
	run.groups, run.untested = map[*plan.Untested]*canaryGroup{}, map[trial][]*canaryGroup{}
	for i := range hosts {
		run.add(int32(i))
	}
	run.f.Hosts = run.p.Selected()
	run.play()
	run.f.Over = run.now
	run.f.Bounds = bounds(pol, hosts, run.f.Waves, from)
	run.f.Above = max(0, run.f.Gap())
	return run.f
}

type ahead struct {
	p     *plan.Planner
	pol   *policy.Policy
	hosts []plan.Work
	from  time.Time
	now   time.Duration
	out   heap.Heap[Start]
	need  gate.Need
	batch batch
	f     Forecast
	waits
}

func (a *ahead) at(d time.Duration) time.Time { return a.from.Add(d) }

func (a *ahead) play() {
	for w := range a.pol.Waves {
		spec := a.pol.Waves[w]
		if spec.Control && a.p.Room(w) > 0 {
			a.await(w)
		}
		plan := WavePlan{Name: spec.Name, Opens: a.now}
		a.soak = max(a.soak, spec.Soak)
		n, ok := a.wave(w)
		if ok && n == 0 && a.lacksTesters(w) {
			ok, a.f.Left = false, a.p.Fit()-len(a.f.Times)
			a.f.Stuck, a.f.StuckCode = "wave "+spec.Name+" waits for its hosts, which are offline or cannot take the change", reason.RolloutStalled
		}
		plan.Hosts = n
		if n > 0 || ok && soaksEmpty(a.p, w) { // otherwise it is over at once
			a.now = max(a.now, a.probesEnd(w)) + spec.Soak
			if why := a.ends(w); ok && why != "" {
				ok, a.f.Left = false, a.p.Fit()-len(a.f.Times)
				a.f.Stuck, a.f.StuckCode = why, gate.CodeOf(gate.RuleInconclusive)
			}
		}
		plan.Ends = a.now
		a.judge(&plan)
		a.f.Waves = append(a.f.Waves, plan)
		if !ok {
			return
		}
	}
}

// ends waits for what the end of a wave waits for. The last one may stay open.
func (a *ahead) ends(w int) string {
	if w == len(a.pol.Waves)-1 || a.pol.Waves[w].Control || len(a.f.Times) == 0 {
		return ""
	}
	return a.await(w)
}

// wave admits all hosts of a wave and waits for them. It says how many there
// were, and false if some can never start.
func (a *ahead) wave(w int) (n int, ok bool) {
	a.batch = a.batches(w)
	for {
		started := a.admit(w)
		for _, i := range started {
			s := Start{Host: i, At: a.now, Back: a.now + a.hosts[i].Takes}
			a.f.Times = append(a.f.Times, s)
			a.f.Started = a.now
			a.out.Push(s)
		}
		a.batch.start(len(started), a.now)
		n += len(started)
		a.f.Peak = max(a.f.Peak, len(a.out))
		if a.p.Room(w) == 0 && len(a.out) == 0 {
			return n, true
		}
		if !a.advance(w) {
			return n, false
		}
	}
}

// advance goes to the next moment at which something changes.
func (a *ahead) advance(w int) bool {
	next, has := a.p.LaterIn(w, a.at(a.now))
	if until := a.batch.until(); until > a.now && (!has || a.at(until).Before(next)) {
		next, has = a.at(until), true
	}
	if len(a.out) > 0 && (!has || !a.at(a.out[0].Back).After(next)) {
		next, has = a.at(a.out[0].Back), true
	}
	if len(a.wakes) > 0 && (!has || a.at(a.wakes[0].at).Before(next)) {
		next, has = a.at(a.wakes[0].at), true
	}
	const horizon = 10 * 365 * 24 * time.Hour
	if !has || next.Sub(a.from) > horizon {
		a.f.Left = a.p.Fit() - len(a.f.Times) // later waves wait for this one
		b := a.p.Stuck(w, a.at(a.now))
		a.f.Stuck, a.f.StuckCode = b.Text, b.Code
		return false
	}
	a.now = next.Sub(a.from)
	for len(a.out) > 0 && a.out[0].Back <= a.now {
		s := a.out.Pop()
		a.p.Update(s.Host, plan.Taken, a.hosts[s.Host].Out)
		if h := &a.hosts[s.Host]; h.Out {
			a.p.SetCondition(s.Host, h.Condition)
		}
		a.p.Returned(a.at(s.Back), s.Host)
		a.batch.back(s.Back)
		a.f.Done = max(a.f.Done, s.Back)
	}
	return true
}

// draw is the place of host i of a forecast that is given none: any, but always the same.
func draw(i int) uint64 {
	x := uint64(i+1) * 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	return x ^ x>>27
}
