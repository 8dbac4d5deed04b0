package converge

import (
	"slices"
	"testing"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// crowdedWorld has the services app and db. Every change of packages leaves both stale, and unit 9 is db's own.
type crowdedWorld struct {
	*searchWorld
	dbRestarts, dbChanges int
	dbRuns                Units // the units that were installed when db last started
}

func newCrowdedWorld(t *testing.T, culprit int, logged ...string) *crowdedWorld {
	w := &crowdedWorld{searchWorld: newSearchWorld(t, 10)}
	w.plan.Units[9].Serves, w.unhealthy, w.confirm = true, Units{culprit}, true
	w.fault = Fault{Service: "app.service", Symptom: verdict.Symptom{Code: verdict.UnitFailed, Unit: "app.service"}, Logged: logged}
	w.intercept = func(a Action) bool {
		if a.Kind != Perform {
			return false
		}
		w.o.Probes = Probes{}
		var err error
		if a.Update.Step == StepChange {
			if err = w.change(a.Update.Work()); a.Update.Work()[0].Units.has(9) {
				w.dbChanges++
			}
		} else if slices.Contains(a.Update.Units, "db.service") {
			w.dbRestarts, w.dbRuns = w.dbRestarts+1, w.have
		}
		w.fold(Stepped(a, w.o, Outdated{Restart: []string{"app.service", "db.service"}}, err))
		return true
	}
	return w
}

func TestASearchSparesTheOtherServices(t *testing.T) {
	for name, c := range map[string]struct {
		logged                  []string
		installations, restarts int
	}{
		"the log names the culprit": {[]string{"p3", "p5"}, 4, 2},
		"its first lead is wrong":   {[]string{"p5", "p3"}, 6, 3},
		"it names nothing":          {nil, MaxInstallations, MaxInstallations},
	} {
		w := newCrowdedWorld(t, 3, c.logged...)
		e := w.order(packages.Order{})
		if len(e.left) != 1 || e.left["p3"] != reason.PackageUnhealthy || e.Installations > c.installations {
			t.Errorf("%s: %d installations left out %v", name, e.Installations, e.left)
		}
		if w.dbChanges != 1 || w.dbRestarts > c.restarts || !slices.Equal(w.dbRuns, w.have) {
			t.Errorf("%s: db was changed %d times and restarted %d times, last with %v", name, w.dbChanges, w.dbRestarts, w.dbRuns)
		}
	}
}

// The culprit is a library of db, and app fails for as long as db runs it.
func TestASearchFindsTheCulpritInAnotherService(t *testing.T) {
	w := newCrowdedWorld(t, 3, "p5")
	perform := w.intercept
	w.intercept = func(a Action) bool {
		if a.Kind != Probe {
			return perform(a)
		}
		if w.o.Probes.Known = true; w.dbRuns.has(3) {
			w.o.Probes.Failed, w.o.Update.Fault = "sick", w.fault
		}
		return true
	}
	if e := w.order(packages.Order{}); len(e.left) != 1 || e.left["p3"] != reason.PackageUnhealthy {
		t.Errorf("left out %v", e.left)
	}
}
