package commands

import (
	"context"

	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/server/loop"
)

// revertOutcome says what a pause or an abort that has been carried out leaves of a rollout's revert.
// It returns "" for other commands, and if no revert was under way.
func (s *Desk) revertOutcome(ctx context.Context, c state.Command) string {
	if c.Verb != state.Pause && c.Verb != state.Abort {
		return ""
	}
	outcome, _ := loop.Ask(ctx, s.loop.Reader, func(f *loop.Fleet) (string, error) { // the command stands without it
		r := f.State.Rollout(c.Rollout)
		callsOff := c.Verb == state.Abort && !c.KeepsRevert
		switch {
		case r == nil:
			return "", nil
		case callsOff && r.Back.CalledOff != "":
			return "the revert is called off", nil
		case !r.TakesBack():
			return "", nil
		case r.Back.Paused != "":
			return "the revert is paused", nil
		case eligible.RevertStopped(f.State, f.Inventory, r):
			return "the revert stays held", nil
		}
		return "the revert continues", nil
	})
	return outcome
}

// joinReasons adds an outcome to an operator's reason. Either may be empty.
func joinReasons(why, outcome string) string {
	if why == "" || outcome == "" {
		return why + outcome
	}
	return why + "; " + outcome
}
