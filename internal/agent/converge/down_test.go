package converge

import (
	"errors"
	"slices"
	"testing"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func (w *searchWorld) down() wire.Down { return w.j.Down(&w.o, Action{Phase: wire.PhaseFailed}) }

func TestHostThatStaysBrokenIsDown(t *testing.T) {
	w := newSearchWorld(t, 3)
	w.always = true
	w.order(packages.Order{})
	want := wire.Down{Nonce: "n1", Generation: 1, Symptom: "sick", Undo: wire.UndoDidNotHelp}
	if got := w.down(); got != want {
		t.Fatalf("got %+v", got)
	}
	if e := w.order(packages.Order{}); w.down() != (wire.Down{}) || e.code != reason.UnhealthyBefore {
		t.Errorf("the next order found the host broken, and is blamed: %+v, %+v", w.down(), e)
	}
}

func TestDownEndsWithTheReturnToRotation(t *testing.T) {
	w := newSearchWorld(t, 1)
	w.always = true
	w.order(packages.Order{})
	calledOff := &wire.Desired{Generation: 2, Mode: fleet.ModeAct}
	if w.settle(calledOff); w.down().Symptom == "" || !w.o.Out {
		t.Fatalf("the host is not down once its order is called off: %+v", w.down())
	}
	w.always, w.o.Probes = false, Probes{}
	if w.settle(calledOff); w.down() != (wire.Down{}) || w.o.Out {
		t.Errorf("the repaired host: %+v, out: %v", w.down(), w.o.Out)
	}
}

func TestHostThatRecoversIsNotDown(t *testing.T) {
	w := newSearchWorld(t, 1)
	w.unhealthy = Units{0}
	if w.order(packages.Order{}); w.down() != (wire.Down{}) {
		t.Errorf("got %+v", w.down())
	}
}

// withScripts makes the script of one unit fail in both versions. restored is whether an undo still puts its files back.
func (w *searchWorld) withScripts(unit int, restored bool) {
	w.intercept = func(a Action) bool {
		if a.Kind != Perform || a.Update.Step != StepChange {
			return false
		}
		var err error
		w.o.Probes, w.o.Update.Fault = Probes{}, Fault{}
		for _, work := range a.Update.Work() {
			if work.Units.has(unit) {
				err, w.o.Update.Fault = errors.New("the disk is gone"), Fault{Scripts: w.plan.Units[unit].Sources, Restored: work.Undo && restored}
			}
			switch others := work.Units.minus(Units{unit}); {
			case !work.Undo:
				w.have = w.have.plus(others)
			case err == nil || restored:
				w.have = w.have.minus(others)
			}
		}
		w.fold(Stepped(a, w.o, Outdated{}, err))
		return true
	}
}

func TestScriptThatFailsInBothVersionsIsBlamedAlone(t *testing.T) {
	for _, restored := range []bool{true, false} {
		for n := 2; n <= 9; n++ {
			for unit := range n {
				w := newSearchWorld(t, n)
				w.withScripts(unit, restored)
				w.expect(w.order(packages.Order{}), map[string]reason.Code{w.plan.Units[unit].Sources[0]: reason.PackageInstallFailed})
			}
		}
	}
	w := newSearchWorld(t, 6)
	w.withScripts(1, true)
	w.unhealthy = Units{4}
	w.expect(w.order(packages.Order{}), map[string]reason.Code{"p1": reason.PackageInstallFailed, "p4": reason.PackageUnhealthy})
}

// withLoss makes the installation of one unit delete a route, which only a boot brings back.
func (w *searchWorld) withLoss(unit int) {
	lostIn := ""
	w.fault = Fault{Lasting: true}
	w.intercept = func(a Action) bool {
		if a.Kind == Perform && a.Update.Step == StepChange && slices.ContainsFunc(a.Update.Work(), func(x Work) bool { return !x.Undo && x.Units.has(unit) }) {
			lostIn = w.o.Boot
		}
		w.always = lostIn == w.o.Boot
		return false
	}
}

func TestLostRouteIsRepairedByAReboot(t *testing.T) {
	for unit := range 8 {
		w := newSearchWorld(t, 8)
		w.o.Kernel.Release = "old"
		w.withLoss(unit)
		w.expect(w.order(packages.Order{}), map[string]reason.Code{w.plan.Units[unit].Sources[0]: reason.PackageUnhealthy})
	}
}

func TestLostRouteKeepsTheHostDrainedWithoutReboots(t *testing.T) {
	w := newSearchWorld(t, 8)
	w.o.Abilities = []wire.Action{wire.ActionPackages}
	w.withLoss(5)
	if e := w.order(packages.Order{}); e.code != reason.RuleHostDown || e.Installations != 1 || !w.o.Out || w.boots != 1 || len(w.have) > 0 {
		t.Errorf("got %+v after %d boots", e, w.boots)
	}
}
