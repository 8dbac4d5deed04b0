package takeover

import (
	"context"

	"github.com/afloat-project/afloat/internal/model/standalone"
)

// Drift returns what has changed since a host was set up to update itself, so that it now has no
// updater, two updaters, or timers that do not follow its settings.
func (h Host) Drift(ctx context.Context, s standalone.Settings) []string {
	if !h.HasTimers() {
		return nil
	}
	const repeat = `; run "afloat-agent install --standalone"`
	var found Plan
	for _, t := range timersOf(s) {
		switch {
		case h.timerText(t.name) != t.text:
			found.note("%s does not match the settings%s", t.name, repeat)
		case t.text != "" && h.Booted() && len(h.timerState(ctx, t.name)) < 2:
			found.note("%s is stopped or disabled%s", t.name, repeat)
		}
	}
	if other := h.ActiveUpdater(ctx); other != "" {
		found.note("%s is on again, and ignores afloat's blocks and checks%s", other, repeat)
	}
	h.findCronJobs(&found)
	return found.Notes
}

// ActiveUpdater returns the other updater that a timer starts, or "". One with unreadable settings cannot run.
func (h Host) ActiveUpdater(ctx context.Context) string {
	if h.has(unattendedProgram) {
		if interval, err := h.aptInterval(ctx); err == nil && interval != "0" && h.timerState(ctx, aptTimer) != nil {
			return unattendedUpgrades
		}
		return ""
	}
	var p Plan
	if err := h.readAutomatic(ctx, &p); err != nil || !p.Active {
		return ""
	}
	return p.Updater
}
