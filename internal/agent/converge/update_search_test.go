package converge

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// searchWorld is a host whose update has the units p0, p1 and so on.
type searchWorld struct {
	updateWorld
	plan        *Plan
	have, half  Units
	unhealthy   Units // fail the health checks
	uninstalled Units // fail to install
	always      bool  // the health checks fail without any update too
	sticky      bool  // an undo fails if it leaves an unhealthy unit installed
	unbootable  bool  // the kernel new does not boot
	needs       time.Duration
	fault       Fault
	ready       Ready             // what a Prepare adds
	intercept   func(Action) bool // reports whether it has carried the action out
	drains      int
	generation  uint64
	confirm     bool
	watch       time.Duration
}

func newSearchWorld(t *testing.T, n int) *searchWorld {
	w := &searchWorld{updateWorld: *newUpdateWorld(t, false), plan: &Plan{}}
	w.o.Update.Patience = 10 * time.Minute
	for _, name := range unitNames(n, func(int) bool { return true }) {
		w.plan.Units = append(w.plan.Units, PlanUnit{Packages: []packages.Package{{Name: name, Arch: "all", Version: "2"}}, Sources: []string{name}})
	}
	return w
}

func unitNames(n int, match func(int) bool) (names []string) {
	for i := range n {
		if match(i) {
			names = append(names, fmt.Sprint("p", i))
		}
	}
	return names
}

// ending is the report that ends an order.
type ending struct {
	wire.UpdateResult
	phase wire.Phase
	code  reason.Code
	left  map[string]reason.Code
}

func (w *searchWorld) order(order packages.Order, cuts ...int) ending {
	w.generation++
	order.Set, order.Then = strings.Repeat("a", 32), packages.ThenRestartOrReboot
	d := wire.Desired{Generation: w.generation, Mode: fleet.ModeAct, Confirm: w.confirm, Watch: w.watch}
	d.Action, d.Packages, d.Nonce = wire.ActionPackages, order, fmt.Sprint("n", w.generation)
	return w.settle(&d, cuts...)
}

func (w *searchWorld) settle(d *wire.Desired, cuts ...int) ending {
	for step := range 1000 {
		w.now += time.Second
		a := Next(d, w.j, w.o, w.now)
		if a.Kind == Wait {
			r, code := w.j.Outcome(&w.o, a)
			e := ending{phase: a.Phase, code: code, left: map[string]reason.Code{}}
			if r != nil {
				e.UpdateResult = *r
			}
			for _, l := range e.LeftOut {
				for _, p := range l.Packages {
					e.left[p.Name] = l.Code
				}
			}
			return e
		}
		if w.fold(a.Record); !slices.Contains(cuts, step) {
			w.apply(a)
			continue
		}
		if a.Kind == Perform && a.Update.Step == StepChange {
			w.half = w.half.plus(a.Update.Work()[0].Units)
		}
		w.boot()
	}
	w.t.Fatalf("the update does not end: %+v", w.j.Update)
	return ending{}
}

func (w *searchWorld) broken() bool {
	return w.always || len(w.half) > 0 || len(w.have.among(w.unhealthy)) > 0
}

func (w *searchWorld) apply(a Action) {
	switch {
	case w.intercept != nil && w.intercept(a):
	case a.Kind == Prepare:
		w.prepare(a)
	case a.Kind == Leave:
		w.o.Out, w.drains = true, w.drains+1
	case a.Kind == Enter:
		if w.o.Out = false; w.broken() {
			w.t.Fatal("a broken host returned to rotation")
		}
	case a.Kind == Probe:
		within := w.j.Update.VerifyWithin(w.o.Update.Patience)
		w.now += min(w.needs, within)
		if w.o.Probes.Known = true; w.broken() || w.needs > within {
			w.o.Probes.Failed, w.o.Update.Fault = "sick", w.fault
		}
	case a.Kind == Perform && a.Update.Step == StepChange:
		w.o.Probes, w.o.Update.Fault = Probes{}, w.fault
		w.fold(Stepped(a, w.o, Outdated{}, w.change(a.Update.Work())))
	case a.Kind == Perform && w.unbootable && a.Object == "new":
		w.boot()
	default:
		w.updateWorld.apply(a)
	}
}

func (w *searchWorld) prepare(a Action) {
	r := w.ready
	r.Nonce, r.Out, r.Until = a.Nonce, w.o.Out, w.now+time.Minute
	if a.Does == wire.ActionPackages && a.Update.Order.Undo {
		order := a.Update.Order
		work, ok := UndoWork(w.j.Installed[Undoable(w.j.Installed, order)], w.plan, order)
		r.Update = PreparedUpdate{Nothing: !ok, Undoes: []Work{work}, Stays: w.plan.PackagesOf(work.Stays)}
	} else if r.Update = (PreparedUpdate{Plan: w.plan, Nothing: len(w.plan.Units) == 0}); len(w.plan.kernel()) > 0 {
		r.Update.Kernel = "new"
	}
	w.o.Ready = r
}

// change enforces the contract of pkgmgr.Manager.
func (w *searchWorld) change(all []Work) error {
	for _, work := range all {
		w.half = w.half.minus(work.Units)
		switch {
		case !w.o.Out:
			w.t.Fatal("packages change in rotation")
		case work.Undo && w.o.Kernel.Release == "new" && len(w.plan.kernel().among(work.Units)) > 0:
			w.t.Fatal("the running kernel was removed")
		case work.Undo && len(w.plan.irreversible().among(work.Units)) > 0:
			w.t.Fatalf("an irreversible unit is among the undone %v", work.Units)
		case work.Undo && w.sticky && len(w.have.minus(work.Units).among(w.unhealthy)) > 0:
			w.half = w.half.plus(work.Units)
			return errors.New("a service does not start")
		case work.Undo:
			w.have = w.have.minus(work.Units)
		case len(work.Units.among(w.uninstalled)) > 0:
			w.half = w.half.plus(work.Units)
			return errors.New("a script failed")
		default:
			w.have = w.have.plus(work.Units)
		}
		if lacking := w.plan.WithDependents(w.plan.all().minus(w.have)).among(w.have); len(lacking) > 0 {
			w.t.Fatalf("units %v lack what they need", lacking)
		}
	}
	return nil
}

// expect checks that the report names exactly what the host lacks, and that the host is back after one drain.
func (w *searchWorld) expect(e ending, left map[string]reason.Code) {
	w.t.Helper()
	lacks := unitNames(len(w.plan.Units), func(i int) bool { return !w.have.has(i) })
	slices.Sort(lacks)
	phase := map[bool]wire.Phase{true: wire.PhaseApplied, false: wire.PhaseFailed}[len(w.have) > 0]
	if !maps.Equal(e.left, left) || !slices.Equal(lacks, slices.Sorted(maps.Keys(left))) || e.phase != phase || e.Changed != (len(w.have) > 0) || w.o.Out || w.drains != 1 {
		w.t.Fatalf("got %+v, want %v left out; the host lacks %v after %d drains, out: %v", e, left, lacks, w.drains, w.o.Out)
	}
}

// The search alone is tried with every culprit and every guess, because whole orders would take too long.
func TestOneCulpritTakesAtMostEightInstallations(t *testing.T) {
	for _, n := range []int{1, 2, 3, 33, 40, 64} {
		p := newSearchWorld(t, n).plan
		for culprit := range n {
			for guess := range n {
				s, more := *newSearch(p, false), true
				for more {
					if s = s.worked(true).worked(true); s.Want.has(culprit) {
						s = s.failed(p, Verdict{}, Units{guess}, Units{(guess + 7) % n}.plus(Units{0}))
					} else {
						s, more = s.passed(p)
					}
				}
				if s.Installations > 8 || !slices.Equal(p.all().minus(s.Have), Units{culprit}) || guess == culprit && (n <= 33 && s.Installations > 2 || n == 40 && s.Installations > 3) {
					t.Fatalf("culprit %d of %d, guess %d: %+v", culprit, n, guess, s)
				}
			}
		}
	}
}

func TestTheOthersGoInWithoutTheCulprit(t *testing.T) {
	for culprit := range 40 {
		for _, code := range []reason.Code{reason.PackageUnhealthy, reason.PackageInstallFailed} {
			for _, guess := range [][]string{nil, {"p3"}, {"p39"}} {
				w := newSearchWorld(t, 40)
				w.plan.Units[20].Needs, w.plan.Units[30].Needs, w.fault.Owners = []int{3}, []int{20, 21}, guess
				if w.unhealthy = (Units{culprit}); code == reason.PackageInstallFailed {
					w.unhealthy, w.uninstalled = nil, w.unhealthy
				}
				left := map[string]reason.Code{fmt.Sprint("p", culprit): code}
				for _, name := range map[int][]string{3: {"p20", "p30"}, 20: {"p30"}, 21: {"p30"}}[culprit] {
					left[name] = reason.PackageUnresolved
				}
				e := w.order(packages.Order{})
				if w.expect(e, left); e.Installations > 8 {
					t.Errorf("culprit %d, guess %v: %d installations", culprit, guess, e.Installations)
				}
			}
		}
	}
}

func TestSearchSurvivesAPowerCutAnywhere(t *testing.T) {
	for cut := range 60 {
		w := newSearchWorld(t, 8)
		w.unhealthy, w.uninstalled = Units{2}, Units{5}
		w.expect(w.order(packages.Order{}, cut), map[string]reason.Code{"p2": reason.PackageUnhealthy, "p5": reason.PackageInstallFailed})
	}
}

func TestSearchForManyCulpritsIsBounded(t *testing.T) {
	w := newSearchWorld(t, 40)
	w.unhealthy = Units{4, 17, 38}
	w.expect(w.order(packages.Order{}), map[string]reason.Code{"p4": reason.PackageUnhealthy, "p17": reason.PackageUnhealthy, "p38": reason.PackageUnhealthy})

	w = newSearchWorld(t, 40)
	w.unhealthy = Units{3, 8, 13, 18, 23, 28, 33, 38}
	e := w.order(packages.Order{})
	w.expect(e, e.left)
	for i := range 40 {
		if code := e.left[fmt.Sprint("p", i)]; packages.Culprit(code) && !w.unhealthy.has(i) {
			t.Errorf("unit %d is left out as %s", i, code)
		}
	}
	if e.Installations > MaxInstallations || e.left["p38"] != reason.PackageSuspected || e.left["p3"] != reason.PackageUnhealthy {
		t.Errorf("got %+v", e)
	}
}

func TestNothingIsKept(t *testing.T) {
	w := newSearchWorld(t, 2)
	w.unhealthy = Units{0, 1}
	w.expect(w.order(packages.Order{}), map[string]reason.Code{"p0": reason.PackageUnhealthy, "p1": reason.PackageUnhealthy})

	w = newSearchWorld(t, 2)
	w.uninstalled, w.fault.Code = Units{1}, reason.PackageNoSpace
	e := w.order(packages.Order{})
	if w.expect(e, map[string]reason.Code{"p0": reason.PackageNoSpace, "p1": reason.PackageNoSpace}); e.code != reason.PackageNoSpace || e.Installations != 1 {
		t.Errorf("a full disk: %+v", e)
	}

	w = newSearchWorld(t, 3)
	w.always = true
	e = w.order(packages.Order{})
	want := map[string]reason.Code{"p0": reason.RuleHostDown, "p1": reason.RuleHostDown, "p2": reason.RuleHostDown}
	if e.phase != wire.PhaseFailed || e.code != reason.RuleHostDown || e.Changed || !maps.Equal(e.left, want) || len(w.have) > 0 || !w.o.Out {
		t.Errorf("a host that stays unhealthy: %+v", e)
	}
}

func TestSearchGoesOnIfTheCulpritBreaksAnUndo(t *testing.T) {
	w := newSearchWorld(t, 8)
	w.unhealthy, w.sticky = Units{1}, true
	w.expect(w.order(packages.Order{}), map[string]reason.Code{"p1": reason.PackageUnhealthy})
}

func TestSlowHostBlamesOnlyTheCulprit(t *testing.T) {
	w := newSearchWorld(t, 8)
	w.unhealthy, w.needs = Units{6}, 3*time.Minute
	w.expect(w.order(packages.Order{}), map[string]reason.Code{"p6": reason.PackageUnhealthy})
}

func TestShortLimitLeavesTrialsTheTimeToSettle(t *testing.T) {
	w := newSearchWorld(t, 40)
	w.unhealthy, w.needs, w.o.Update.Patience = Units{36}, 11*time.Second, 30*time.Second
	e := w.order(packages.Order{})
	if w.expect(e, map[string]reason.Code{"p36": reason.PackageUnhealthy}); e.Installations > usualInstallations {
		t.Errorf("%d installations", e.Installations)
	}
}

func TestSearchWithAKernel(t *testing.T) {
	for culprit := -1; culprit < 6; culprit++ {
		w := newSearchWorld(t, 6)
		w.plan.Units[2].Kernel, w.unhealthy, w.unbootable = true, Units{culprit}, culprit < 0
		e := w.order(packages.Order{})
		if w.unbootable {
			if culprit := "p2"; e.Installations != 2 || e.left[culprit] != reason.PackageUnhealthy {
				t.Errorf("a kernel that does not boot: %+v", e)
			}
			w.expect(e, e.left)
		} else {
			w.expect(e, map[string]reason.Code{fmt.Sprint("p", culprit): reason.PackageUnhealthy})
		}
		if kernel := map[bool]string{true: "new", false: "old"}[w.have.has(2)]; w.o.Kernel.Release != kernel || w.o.Default != kernel {
			t.Errorf("culprit %d: the host runs %s, and its default is %s", culprit, w.o.Kernel.Release, w.o.Default)
		}
	}
}

func TestFailureInRotationNamesWhatTheServiceUses(t *testing.T) {
	for _, c := range []struct {
		fault Fault
		left  map[string]reason.Code
	}{
		{Fault{}, map[string]reason.Code{"p0": reason.PackageSuspected, "p1": reason.PackageSuspected, "p2": reason.PackageSuspected}},
		{Fault{Owners: []string{"p1"}, Libraries: []string{"p0"}}, map[string]reason.Code{"p1": reason.PackageUnhealthy}},
		{Fault{Owners: []string{"other"}, Libraries: []string{"p1"}}, map[string]reason.Code{"p1": reason.PackageUnhealthy}},
		{Fault{Libraries: []string{"p0", "p2"}}, map[string]reason.Code{"p0": reason.PackageSuspected, "p2": reason.PackageSuspected}},
	} {
		w := newSearchWorld(t, 3)
		d := wire.Desired{Generation: 1, Mode: fleet.ModeAct, Soak: time.Hour}
		d.Action, d.Packages, d.Nonce = wire.ActionPackages, packages.Order{Set: strings.Repeat("a", 32), Then: packages.ThenRestart}, "n"
		w.settle(&d)
		w.now += 50 * time.Minute
		w.settle(nil)
		w.o.Update.Troubles = []Trouble{{Detail: "sick", Fault: c.fault}}
		if e := w.settle(nil); e.phase != wire.PhaseFailed || e.code != reason.PackageUnhealthy || !e.Changed || !maps.Equal(e.left, c.left) || len(w.have) != 3 {
			t.Errorf("%+v: got %+v", c.fault, e)
		}
	}
}

func TestUndoOfSomeSources(t *testing.T) {
	w := newSearchWorld(t, 5)
	w.plan.Units[0].Kernel, w.plan.Units[3].Needs, w.unhealthy = true, []int{1}, Units{4}
	w.order(packages.Order{})
	for _, c := range []struct {
		only, kernel string
		have         Units
		drains       int
	}{{"p4,other", "new", Units{0, 1, 2, 3}, 1}, {"p1", "new", Units{0, 2}, 2}, {"p1", "new", Units{0, 2}, 2}, {"p0", "old", Units{2}, 3}, {"", "old", nil, 4}} {
		e := w.order(packages.Order{Undo: true, Only: c.only})
		if e.phase != wire.PhaseApplied || e.Nonce == "" || !slices.Equal(w.have, c.have) || w.drains != c.drains || w.o.Kernel.Release != c.kernel || (len(w.j.Installed) == 0) != (c.have == nil) {
			t.Fatalf("only %q: got %+v; the host has %v and kernel %s after %d drains", c.only, e, w.have, w.o.Kernel.Release, w.drains)
		}
	}
	w.drains, w.unhealthy = 0, nil
	w.expect(w.order(packages.Order{}), map[string]reason.Code{})
}

func TestResultWithoutAChange(t *testing.T) {
	w := newSearchWorld(t, 0)
	w.plan.LeftOut = []packages.LeftOut{{Packages: []packages.Package{{Name: "p0"}}, Code: reason.PackageNotOffered}}
	w.order(packages.Order{})
	w.boot()
	if e := w.settle(nil); e.phase != wire.PhaseApplied || e.Changed || e.left["p0"] != reason.PackageNotOffered {
		t.Errorf("nothing to install: %+v", e)
	}

	for fault, want := range map[bool]ending{true: {phase: wire.PhaseRefused, code: reason.UnhealthyBefore}, false: {phase: wire.PhaseWaiting, code: reason.AgentBlocked}} {
		w = newSearchWorld(t, 1)
		w.ready = Ready{Not: "sick", Passing: true, Fault: fault, Code: reason.UnhealthyBefore}
		w.order(packages.Order{})
		for range 2 { // the time counts across boots
			if e := w.settle(nil); e.phase != wire.PhaseWaiting || e.code != reason.AgentBlocked || e.Nonce != "" {
				t.Errorf("too early: %+v", e)
			}
			w.now += PrepareWithin / 2
			w.fold(Record{Kind: RecordShutdown, Boot: w.o.Boot})
			w.boot()
		}
		if e := w.settle(nil); e.phase != want.phase || e.code != want.code || (e.left["p0"] == reason.UnhealthyBefore) != fault {
			t.Errorf("fault %v: %+v", fault, e)
		}
	}
}
