package executor

import (
	"context"
	"slices"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/restart"
)

// foreignRestarts returns the services that someone else has restarted during an update, as a deployment does.
// status has the results of the health checks. In doubt, a restart is afloat's.
func (h *Executor) foreignRestarts(ctx context.Context, j *converge.Journal, status converge.UpdateStatus) (foreign []string) {
	p, u := h.hands.Packages, j.Update
	candidates := slices.Clone(status.Renewed)
	for _, outage := range status.Downtime {
		candidates = append(candidates, outage.Unit)
	}
	own := slices.Concat(u.Restarted(), u.Stopped)
	candidates = without(slices.Compact(slices.Sorted(slices.Values(candidates))), own)
	if _, scope := h.scopeOf(j); len(candidates) == 0 || scope.Rebooted || p.Services == nil {
		return nil
	}
	changed, err := p.Names(append([]converge.Work{{Of: u.Of}}, u.Undoes...))
	services, surveyErr := h.Services(ctx, h.beganAt(j))
	if err != nil || surveyErr != nil {
		return nil
	}
	own = touchedBy(restart.Outcome{Restart: slices.Concat(own, h.stoppedByDrain(ctx))}, services, slices.Concat(changed, p.Scripted()))
	if candidates = without(candidates, restart.WithDependents(services, own...)); len(candidates) == 0 {
		return nil
	}
	states, _ := p.Services.Services(ctx, candidates...)
	for _, s := range states {
		// systemd counts automatic restarts, which may follow from one of afloat's. A requested restart resets the count.
		if s.State == unit.Running && s.Restarts == 0 {
			foreign = append(foreign, s.Name)
		}
	}
	return foreign
}
