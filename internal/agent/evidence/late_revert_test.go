package evidence

import (
	"testing"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// After a slow restart or boot, the time for the health checks is over when they first run.
func TestSlowRevertIsNotFailedByThePolicysChecks(t *testing.T) {
	for name, c := range map[string]struct {
		code             verdict.Code
		reverting, fails bool
	}{
		"a policy's check after a revert": {verdict.PolicyCheck, true, false},
		"a policy's check after a change": {verdict.PolicyCheck, false, true},
		"a failed unit after a revert":    {verdict.UnitFailed, true, true},
	} {
		var j converge.Journal
		j.OrderedAction, j.ActionChecks.Reverting = &converge.OrderedAction{Done: true}, c.reverting
		e := Examination{Began: joined.Within, Now: joined.Within, Wrong: verdict.Observe(c.code, "", "it fails")}
		r, _ := Verification{}.Judge(e, &j, joined)
		if fails := r.Failed != ""; !r.Known || fails != c.fails || r.Forgiven == c.fails {
			t.Errorf("%s: got %+v, want a failure: %t", name, r.Probes, c.fails)
		}
	}
}
