package converge

import (
	"testing"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

func TestASiteThatAlwaysStartsWithErrorsKeepsItsUpdate(t *testing.T) {
	p := &Plan{Units: []PlanUnit{{Packages: []packages.Package{{Name: "app", Version: "2"}}}}}
	for _, c := range []struct {
		name    string
		undo    slowness
		patient bool
	}{
		{"errors after the undo too", slowness{warmedUp: true}, true},
		{"the undo was only slow", slowness{pastTrial: true}, false},
		{"the undo helped at once", slowness{}, false},
	} {
		u := Update{Step: StepVerify, Search: new(newSearch(p, false).worked(true))}
		if !u.MayHurry() {
			t.Fatal("the first trial does not hurry")
		}
		u = u.trialFailed(p, reason.PackageUnhealthy, "status 500", Fault{Symptom: verdict.Symptom{Code: verdict.SiteFails, Unit: "app.service"}})
		if !u.Undo || u.MayHurry() {
			t.Fatalf("the second trial is no undo with all its time: %+v", u.Search)
		}
		u.Search = new(u.Search.worked(true))
		u, more := u.trialPassed(p, c.undo, nil)
		triesAgain := more && len(u.Search.Rejected) == 0 && !u.MayHurry()
		if triesAgain != c.patient {
			t.Errorf("%s: the search goes on with %+v", c.name, u.Search)
		}
	}
}
