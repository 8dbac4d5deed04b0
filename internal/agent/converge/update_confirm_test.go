package converge

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

var webFailed = verdict.Symptom{Code: verdict.UnitFailed, Unit: "web.service"}

func loneWorld(t *testing.T, n int) *searchWorld {
	t.Helper()
	w := newSearchWorld(t, n)
	w.confirm, w.fault.Symptom = true, webFailed
	return w
}

func (e ending) evidence(name string) verdict.Evidence {
	for _, l := range e.LeftOut {
		if slices.ContainsFunc(l.Packages, func(p packages.Package) bool { return p.Name == name }) {
			return l.Evidence
		}
	}
	return verdict.Evidence{}
}

// failingProbes has the health checks fail in some of their rounds, whatever is installed.
func (w *searchWorld) failingProbes(rounds ...int) {
	round := 0
	w.intercept = func(a Action) bool {
		if a.Kind == Probe {
			round++
			w.always = slices.Contains(rounds, round)
		}
		return false
	}
}

func TestOnlyASecondFailureProvesAFault(t *testing.T) {
	for _, n := range []int{1, 2, 9} {
		for culprit := range n {
			for confirm, want := range map[bool]verdict.Verdict{true: verdict.AtFault, false: verdict.Suspected} {
				w := loneWorld(t, n)
				w.confirm, w.unhealthy = confirm, Units{culprit}
				name := fmt.Sprint("p", culprit)
				e := w.order(packages.Order{})
				w.expect(e, map[string]reason.Code{name: reason.PackageUnhealthy})
				if got := e.evidence(name); got.Verdict() != want || got.Cures == 0 || got.Symptom != webFailed {
					t.Errorf("culprit %d of %d, confirm %v: %+v", culprit, n, confirm, got)
				}
			}
		}
	}
}

func TestACoincidenceCostsNoUpdate(t *testing.T) {
	for _, n := range []int{1, 2, 9} {
		for _, rounds := range [][]int{{1}, {1, 2}, {1, 2, 3}} {
			w := loneWorld(t, n)
			w.failingProbes(rounds...)
			e := w.order(packages.Order{})
			for name := range e.left {
				if got := e.evidence(name); got.NextTry(0) != verdict.NextRun {
					t.Errorf("%d updates, failures in rounds %v: %s has %+v", n, rounds, name, got)
				}
			}
			if len(rounds) == 1 {
				w.expect(e, map[string]reason.Code{})
			}
		}
	}
}

func TestConfirmationSurvivesAPowerCutAnywhere(t *testing.T) {
	for cut := range 80 {
		w := loneWorld(t, 6)
		w.plan.Units[1].Kernel, w.plan.Units[5].Needs, w.unhealthy = true, []int{4}, Units{1, 4}
		e := w.order(packages.Order{}, cut)
		w.expect(e, map[string]reason.Code{"p1": reason.PackageUnhealthy, "p4": reason.PackageUnhealthy, "p5": reason.PackageUnresolved})
		if w.o.Kernel.Release != "old" || w.o.Default != "old" {
			t.Fatalf("cut %d: the host runs %s, and its default is %s", cut, w.o.Kernel.Release, w.o.Default)
		}
	}
}

func TestRiskyCulpritsAreNotInstalledAgain(t *testing.T) {
	for name, adjust := range map[string]func(*searchWorld){
		"a data store":   func(w *searchWorld) { w.plan.Units[0].Packages[0].Name = "mariadb-server" },
		"its library":    func(w *searchWorld) { w.fault.Symptom.Unit = "postgresql@15-main.service" },
		"a lost network": func(w *searchWorld) { w.fault.Symptom = verdict.Symptom{Code: verdict.NetworkLost} },
		"a failed boot":  func(w *searchWorld) { w.plan.Units[0].Kernel, w.unbootable = true, true },
	} {
		w := loneWorld(t, 1)
		w.unhealthy = Units{0}
		adjust(w)
		if e := w.order(packages.Order{}); e.Installations != 1 || e.LeftOut[0].Evidence.Verdict() != verdict.Suspected {
			t.Errorf("%s: %+v", name, e)
		}
	}
}

func TestTheHostsTroubleAccusesNoUpdate(t *testing.T) {
	for _, n := range []int{1, 3, 40} {
		w := loneWorld(t, n)
		w.uninstalled, w.fault.Symptom = w.plan.all(), verdict.Symptom{Code: verdict.HostTrouble}
		e := w.order(packages.Order{})
		for name, code := range e.left {
			if code != reason.PackageManagerFailed || e.evidence(name).Verdict() != verdict.NotInvolved {
				t.Errorf("%s of %d is left out as %s with %+v", name, n, code, e.evidence(name))
			}
		}
		if len(e.left) != n || w.o.Out {
			t.Errorf("%d updates: %+v", n, e)
		}
	}
}

func TestWhatWasKnockedOverIsStartedOnceBeforeTheVerdict(t *testing.T) {
	for _, repairs := range []bool{true, false} {
		w := loneWorld(t, 1)
		w.confirm, w.unhealthy, w.fault.KnockedOver = false, Units{0}, []string{"worker.service"}
		starts := 0
		w.intercept = func(a Action) bool {
			if a.Kind == Perform && a.Update.Step == StepRestart && slices.Contains(a.Update.Units, "worker.service") {
				if starts++; repairs {
					w.unhealthy = nil
				}
			}
			return false
		}
		if e := w.order(packages.Order{}); starts != 1 || (len(e.left) == 0) != repairs {
			t.Errorf("repairs %v: %d starts, %+v", repairs, starts, e)
		}
	}
}

func TestAWatchPeriodOutlastsItsOrderAndFailsNone(t *testing.T) {
	w := newSearchWorld(t, 3)
	w.watch = 24 * time.Hour
	w.order(packages.Order{})
	sets, fault := w.j.Watched(w.now), Fault{Symptom: webFailed, Libraries: []string{"p1"}}
	suspects := Suspects(sets, func(InstalledSet) *Plan { return w.plan }, fault)
	w.o.Update.Troubles = []Trouble{{Nonce: "n1", Detail: "sick", Fault: fault, Suspects: suspects}}
	if e := w.settle(nil); e.phase != wire.PhaseApplied || len(e.left) > 0 {
		t.Errorf("a symptom that may pass has ended the order: %+v", e)
	}
	if got := w.j.Troubles(&w.o); len(got) != 1 || got[0].Symptom != webFailed || !slices.Equal(got[0].Suspects, w.plan.Units[1].Packages) {
		t.Errorf("the report has %+v", got)
	}
	w.now += 20 * time.Hour
	w.settle(&wire.Desired{Generation: 2, Mode: w.j.Desired.Mode})
	w.fold(Record{Kind: RecordShutdown, Boot: w.o.Boot})
	w.boot()
	w.settle(nil)
	if len(w.j.Watched(3*time.Hour)) != 1 || len(w.j.Watched(5*time.Hour)) != 0 {
		t.Errorf("after another order and a boot, the watch period is %+v", w.j.Installed[0].Watch)
	}
}

func TestALostNetworkLeavesOnlyTheLikelyUpdatesToAnOperator(t *testing.T) {
	w := loneWorld(t, 3)
	w.plan.Units[2].Packages[0].Name = "nftables"
	w.always, w.fault = true, Fault{Symptom: verdict.Symptom{Code: verdict.NetworkLost}, Owners: []string{"p0"}}
	e := w.order(packages.Order{})
	for name, want := range map[string]verdict.Try{"p0": verdict.Operator, "p1": verdict.NextRun, "nftables": verdict.Operator} {
		if got := e.evidence(name); got.NextTry(0) != want {
			t.Errorf("%s has %+v", name, got)
		}
	}
}

func TestAFailureDuringABackupProvesNothing(t *testing.T) {
	w := loneWorld(t, 1)
	w.unhealthy, w.fault.Disturbed = Units{0}, true
	if e := w.order(packages.Order{}); e.evidence("p0").NextTry(0) != verdict.NextRun {
		t.Errorf("got %+v", e)
	}
}
