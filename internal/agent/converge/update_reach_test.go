package converge

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// reachWorld has a service that uses only some units, and is down whenever down says so. Like the executor,
// its checks ignore a service whose symptom is unexplained.
func reachWorld(t *testing.T, n int, used Units, down func(w *searchWorld) bool) *searchWorld {
	w := loneWorld(t, n)
	w.fault.Unrelated = unitNames(n, func(i int) bool { return !used.has(i) })
	w.intercept = func(a Action) bool {
		if a.Kind == Probe {
			w.always = len(w.j.Update.Unexplained()) == 0 && down(w)
		}
		return false
	}
	return w
}

func TestAServicesUserCannotGetAnUnrelatedUpdateUndone(t *testing.T) {
	const n = 9
	for _, used := range []Units{nil, {0}, {8}, {1, 2, 5, 7}} {
		for _, target := range newSearchWorld(t, n).plan.all().minus(used) {
			w := reachWorld(t, n, used, func(w *searchWorld) bool { return w.have.has(target) })
			e := w.order(packages.Order{})
			left := map[string]reason.Code{}
			for _, name := range unitNames(n, used.has) {
				left[name] = reason.PackageSuspected
				if got := e.evidence(name); !got.Persisted || got.NextTry(0) != verdict.NextRun {
					t.Errorf("used %v, target %d: %s has %+v", used, target, name, got)
				}
			}
			w.expect(e, left)
			if got := w.j.Update.Unexplained(); len(got) != 1 || got[0].Symptom != webFailed {
				t.Errorf("used %v, target %d: the unexplained symptoms are %+v", used, target, got)
			}
		}
	}
}

func TestNoSequenceOfFailuresCostsAnUnrelatedUpdate(t *testing.T) {
	for rounds := range 1 << 8 {
		round := 0
		w := reachWorld(t, 6, Units{1, 3, 4}, func(*searchWorld) bool { round++; return rounds>>(round%8)&1 == 1 })
		e := w.order(packages.Order{})
		if unrelated := (Units{0, 2, 5}); len(unrelated.minus(w.have)) > 0 || w.o.Out {
			t.Fatalf("failures in rounds %08b: the host has %v, out: %v, %+v", rounds, w.have, w.o.Out, e)
		}
	}
}

func TestAnUpdateThatNeedsAUsedOneIsNotAccused(t *testing.T) {
	w := reachWorld(t, 3, Units{0}, func(w *searchWorld) bool { return w.have.has(1) })
	w.plan.Units[1].Needs = []int{0}
	w.expect(w.order(packages.Order{}), map[string]reason.Code{"p0": reason.PackageSuspected, "p1": reason.PackageUnresolved})
}

func TestACulpritInReachIsStillFound(t *testing.T) {
	used := Units{1, 2, 5, 7}
	for _, culprit := range used {
		for cut := range 40 {
			w := reachWorld(t, 9, used, func(w *searchWorld) bool { return w.have.has(culprit) })
			name := fmt.Sprint("p", culprit)
			e := w.order(packages.Order{}, cut)
			w.expect(e, map[string]reason.Code{name: reason.PackageUnhealthy})
			if len(w.j.Update.Unexplained()) > 0 {
				t.Errorf("culprit %d, cut %d: %+v", culprit, cut, w.j.Update.Unexplained())
			}
		}
	}
}

func TestASlowServiceIsNotUnexplained(t *testing.T) {
	w := reachWorld(t, 6, Units{1, 2, 3}, func(w *searchWorld) bool { return w.have.has(2) })
	w.needs = 5 * time.Minute
	w.expect(w.order(packages.Order{}), map[string]reason.Code{"p2": reason.PackageUnhealthy})
	if got := w.j.Update.Unexplained(); len(got) > 0 {
		t.Errorf("got %+v", got)
	}
}

func TestEveryServiceUsesTheBaseSystem(t *testing.T) {
	for _, name := range []string{"linux-image-6.1.0-40-amd64", "systemd", "nftables", "ca-certificates", "libpam-modules"} {
		w := reachWorld(t, 3, nil, func(w *searchWorld) bool { return w.have.has(1) })
		w.plan.Units[1].Packages[0].Name, w.fault.Unrelated[1] = name, name
		if e := w.order(packages.Order{}); !slices.Equal(slices.Collect(maps.Keys(e.left)), []string{name}) {
			t.Errorf("%s: %+v", name, e)
		}
	}
}

func TestSuspectsInRotationAreInReach(t *testing.T) {
	w := newSearchWorld(t, 3)
	for want, f := range map[string]Fault{
		"[p0 p1 p2]": {},
		"[p0 p2]":    {Unrelated: []string{"p1"}},
		"[p2]":       {Unrelated: []string{"p0", "p1"}, Libraries: []string{"p0"}}, // it has mapped p0 only since the update
		"[]":         {Unrelated: []string{"p0", "p1", "p2"}},
	} {
		f.Symptom = webFailed
		var watched, soaked []string
		for _, p := range Suspects([]InstalledSet{{}}, func(InstalledSet) *Plan { return w.plan }, f) {
			watched = append(watched, p.Name)
		}
		for _, p := range w.plan.PackagesOf(Search{Have: w.plan.all()}.brokeLater(w.plan, "", f).rejected()) {
			soaked = append(soaked, p.Name)
		}
		if fmt.Sprint(watched) != want || fmt.Sprint(soaked) != want {
			t.Errorf("%+v: the suspects are %v in a watch and %v in a soak, want %s", f, watched, soaked, want)
		}
	}
}
