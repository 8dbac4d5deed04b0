package converge

import (
	"slices"
	"testing"

	"github.com/afloat-project/afloat/internal/model/signals"
)

func TestLaterTrialsRememberFailedWorkloads(t *testing.T) {
	store := signals.Reading{Subject: signals.Subject{Kind: signals.Workloads, Name: "container store"}, State: signals.Fails}
	site := signals.Reading{Subject: signals.Subject{Kind: signals.Answer}, State: signals.Fails}
	u := &Update{Step: StepVerify, Cause: "it cannot start", Search: &Search{Want: Units{0}}}
	u.FailedWorkloads = u.FailedWorkloads.after(signals.Readings{site, store}).after(nil)
	if failed, witness := u.WorkloadsOnTrial(); !slices.Equal(failed, []signals.Subject{store.Subject}) || witness != store.Subject {
		t.Errorf("after a failure: %v, %v", failed, witness)
	}
	u.FailedWorkloads = u.FailedWorkloads.after(signals.Readings{store.With(signals.Works, "")})
	if failed, witness := u.WorkloadsOnTrial(); len(failed) > 0 || witness != store.Subject {
		t.Errorf("after a pass: %v, %v", failed, witness)
	}
	u.Undo = true
	if _, witness := u.WorkloadsOnTrial(); witness != (signals.Subject{}) {
		t.Errorf("an undo restarts %v", witness)
	}
}
