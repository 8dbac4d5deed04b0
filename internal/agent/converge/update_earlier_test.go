package converge

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// earlierWorld is a searchWorld that has the updates e0, e1 and so on from an earlier order, which its service has not loaded.
type earlierWorld struct {
	*searchWorld
	all, kept Units
	// culprits break the service. If doomed is set, it fails with any packages. If stuck is set, no earlier update can be undone.
	culprits      Units
	doomed, stuck bool
	undos         int
}

func newEarlierWorld(t *testing.T, own, earlier int) *earlierWorld {
	w := &earlierWorld{searchWorld: newSearchWorld(t, own)}
	set := InstalledSet{Nonce: "earlier", Set: strings.Repeat("b", 32)}
	w.j.Installed = []InstalledSet{set}
	w.fault.Symptom = verdict.Symptom{Code: verdict.UnitFailed, Unit: "app.service"}
	for i := range earlier {
		name := fmt.Sprint("e", i)
		w.all = append(w.all, i)
		w.fault.Earlier = append(w.fault.Earlier, Earlier{Packages: []packages.Package{{Name: name, Arch: "all", Version: "2"}}, Sources: []string{name},
			Undo: []Work{{Of: set, Undo: true, Units: Units{i}}}})
	}
	w.kept, w.intercept = w.all, w.perform
	return w
}

func (w *earlierWorld) perform(a Action) bool {
	if a.Kind != Perform || a.Update.Step != StepChange {
		return false
	}
	var err error
	for _, work := range a.Update.Work() {
		switch {
		case err != nil:
		case work.Of.Nonce != "earlier":
			err = w.change([]Work{work})
		case work.Undo && w.stuck:
			err = errors.New("another package needs it")
		case work.Undo:
			w.kept, w.undos = w.kept.minus(work.Units), w.undos+1
		default:
			w.kept = w.kept.plus(work.Units)
		}
	}
	w.always = w.doomed || len(w.kept.among(w.culprits)) > 0
	w.o.Probes, w.o.Update.Fault = Probes{}, Fault{}
	w.fold(Stepped(a, w.o, Outdated{}, err))
	return true
}

// lacks checks which earlier updates are gone, on the host, in its journal and in its report.
func (w *earlierWorld) lacks(e ending, want ...int) {
	w.t.Helper()
	var reported Units
	for _, i := range w.all {
		if _, left := e.left[fmt.Sprint("e", i)]; left {
			reported = append(reported, i)
		}
	}
	gone, journalled := w.all.minus(w.kept), w.j.Installed[0].Without
	if !slices.Equal(gone, want) || !slices.Equal(journalled, want) || !slices.Equal(reported, want) || len(w.j.UndoneEarlier()) != len(want) {
		w.t.Fatalf("the host lacks %v, its journal says %v and its report %v; want %v", gone, journalled, reported, want)
	}
}

func TestTheSearchFindsAnEarlierUpdate(t *testing.T) {
	for _, own := range []int{1, 2, 9} {
		for _, earlier := range []int{1, 2, 7} {
			for culprit := range earlier {
				for _, logged := range []bool{false, true} {
					w, name := newEarlierWorld(t, own, earlier), fmt.Sprint("e", culprit)
					if w.culprits = (Units{culprit}); logged {
						w.fault.Logged = []string{name}
					}
					e := w.order(packages.Order{})
					w.lacks(e, culprit)
					tookLong := logged && e.Installations > 4
					if e.phase != wire.PhaseApplied || len(w.have) != own || len(e.left) != 1 || e.evidence(name).Verdict() != verdict.AtFault || tookLong {
						t.Errorf("%s of %d, beside %d, logged %t: the host has %v: %+v", name, earlier, own, logged, w.have, e)
					}
				}
			}
		}
	}
}

func TestEarlierUpdatesStayWhileTheNewOnesExplainTheFailure(t *testing.T) {
	for _, own := range []int{1, 2, 9} {
		for culprit := range own {
			w := newEarlierWorld(t, own, 5)
			w.unhealthy, w.confirm = Units{culprit}, true
			e := w.order(packages.Order{})
			w.expect(e, map[string]reason.Code{fmt.Sprint("p", culprit): reason.PackageUnhealthy})
			if w.lacks(e); w.undos > 0 {
				t.Errorf("culprit %d of %d: earlier updates were undone %d times", culprit, own, w.undos)
			}
		}
	}
}

func TestANewAndAnEarlierCulprit(t *testing.T) {
	for own := 1; own <= 3; own++ {
		w := newEarlierWorld(t, own, 3)
		w.unhealthy, w.culprits = Units{0}, Units{1}
		e := w.order(packages.Order{})
		if w.lacks(e, 1); len(w.have) != own-1 || w.broken() || w.o.Out {
			t.Errorf("of %d, the host has %v: %+v", own, w.have, e)
		}
	}
}

func TestANewerVersionGoesWithAnEarlierCulprit(t *testing.T) {
	w := newEarlierWorld(t, 2, 1)
	w.plan.Units[0].Packages, w.culprits = []packages.Package{{Name: "e0", Arch: "all", Version: "3"}}, Units{0}
	w.intercept = func(a Action) bool {
		if w.have.has(0) && !w.kept.has(0) {
			t.Fatal("the host has version 3 on top of an undone version 2")
		}
		return w.perform(a)
	}
	if w.lacks(w.order(packages.Order{}), 0); !slices.Equal(w.have, Units{1}) || w.broken() {
		t.Errorf("the host has %v", w.have)
	}
}

func TestEarlierUpdatesReturnIfTheirUndoDoesNotHelp(t *testing.T) {
	for _, own := range []int{1, 4} {
		w := newEarlierWorld(t, own, 3)
		w.doomed, w.fault.Unloaded = true, `try "apt-get install other=1"`
		e := w.order(packages.Order{})
		if w.lacks(e); w.undos == 0 || e.code != reason.RuleHostDown || !strings.HasSuffix(w.j.Update.Cause, w.fault.Unloaded) || !strings.HasSuffix(w.j.Update.Broke, w.fault.Unloaded) {
			t.Errorf("after %d undos: %+v\n%+v", w.undos, e, w.j.Update)
		}
	}
}

func TestAnEarlierUpdateThatCannotBeUndoneEndsTheSearch(t *testing.T) {
	w := newEarlierWorld(t, 2, 2)
	w.culprits, w.stuck = Units{0}, true
	e := w.order(packages.Order{})
	if w.lacks(e); e.phase != wire.PhaseFailed {
		t.Errorf("got %+v", e)
	}
}
