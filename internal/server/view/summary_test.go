package view

import (
	"slices"
	"testing"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
)

func TestAReleasedHostIsListedWhileItCannotReturn(t *testing.T) {
	f := Summary(func(add func(SummaryHost)) {
		add(SummaryHost{Name: "released", CannotReturn: true, Decided: &state.Host{Phase: rollout.Failed}})
		add(SummaryHost{Name: "not-released", CannotReturn: true, Decided: &state.Host{Phase: rollout.Failed, FailedRevert: &state.FailedRevert{}}})
		add(SummaryHost{Name: "verifying", CannotReturn: true, Decided: &state.Host{Phase: rollout.Verifying}})
		add(SummaryHost{Name: "repaired", Decided: &state.Host{Phase: rollout.Failed}})
	})
	if !slices.Equal(f.OutOfRotation.Names, []string{"released"}) || !slices.Equal(f.RevertFailedNames, []string{"not-released"}) {
		t.Errorf("out of rotation: %v, revert failed: %v", f.OutOfRotation, f.RevertFailedNames)
	}
}
