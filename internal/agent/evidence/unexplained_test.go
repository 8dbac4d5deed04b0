package evidence

import (
	"testing"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

func TestAnUnexplainedFailureExcusesTheChecksUntilItEnds(t *testing.T) {
	var w Watch
	look := func(times int, l Look) []converge.Trouble {
		l.Sets = []converge.InstalledSet{{Nonce: "n"}}
		l.FaultOf = func(verdict.Symptom) converge.Fault { return converge.Fault{Unrelated: []string{"tool"}} }
		l.PlanOf = func(converge.InstalledSet) *converge.Plan {
			return &converge.Plan{Units: []converge.PlanUnit{{Packages: []packages.Package{{Name: "tool"}}}}}
		}
		for range times {
			w = w.AfterLook(l, joined)
		}
		return w.Troubles
	}
	for _, times := range []int{2, 1, 10} {
		got := look(times, Look{Symptoms: failed, Checks: policyCheck})
		if len(got) != 1 || got[0].Fault.Symptom.Code != verdict.Unexplained || !got[0].Holds || len(got[0].Suspects) > 0 {
			t.Fatalf("while the service is down: %+v", got)
		}
	}
	if got := look(4, Look{Checks: policyCheck}); len(got) != 1 || got[0].Fault.Symptom.Code != verdict.PolicyCheck {
		t.Errorf("once only the check fails: %+v", got)
	}
}

func TestAnEarlierUpdateMayExplainWhatAnOrderCannot(t *testing.T) {
	for name, c := range map[string]struct {
		unrelated []string
		want      verdict.Code
	}{
		"the service uses it": {[]string{"later"}, verdict.UnitFailed},
		"it uses neither":     {[]string{"later", "earlier"}, verdict.Unexplained},
	} {
		found := converge.Trouble{Nonce: "later", Fault: converge.Fault{Symptom: failed[0].Symptom}}
		w := Watch{After: "later", Troubles: []converge.Trouble{found.AsUnexplained()}}
		l, asked := Look{Sets: []converge.InstalledSet{{Nonce: "earlier"}, {Nonce: "later"}}, Symptoms: failed}, 0
		l.FaultOf = func(verdict.Symptom) converge.Fault { asked++; return converge.Fault{Unrelated: c.unrelated} }
		l.PlanOf = func(set converge.InstalledSet) *converge.Plan {
			return &converge.Plan{Units: []converge.PlanUnit{{Packages: []packages.Package{{Name: set.Nonce}}}}}
		}
		for range 3 {
			w = w.AfterLook(l, joined)
		}
		if len(w.Troubles) != 1 || w.Troubles[0].Fault.Symptom.Code != c.want || asked != 1 {
			t.Errorf("%s: after %d inquiries: %+v", name, asked, w.Troubles)
		}
	}
}
