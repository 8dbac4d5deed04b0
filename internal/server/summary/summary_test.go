package summary

import (
	"slices"
	"testing"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
)

func TestAReleasedHostIsListedWhileItCannotReturn(t *testing.T) {
	f := Of(func(add func(Host)) {
		add(Host{Name: "released", CannotReturn: true, Decided: &state.Host{Phase: rollout.Failed}})
		add(Host{Name: "not-released", CannotReturn: true, Decided: &state.Host{Phase: rollout.Failed, FailedRevert: &state.FailedRevert{}}})
		add(Host{Name: "verifying", CannotReturn: true, Decided: &state.Host{Phase: rollout.Verifying}})
		add(Host{Name: "repaired", Decided: &state.Host{Phase: rollout.Failed}})
	})
	if !slices.Equal(f.OutOfRotation.Names, []string{"released"}) || !slices.Equal(f.RevertFailedNames, []string{"not-released"}) {
		t.Errorf("out of rotation: %v, revert failed: %v", f.OutOfRotation, f.RevertFailedNames)
	}
}
