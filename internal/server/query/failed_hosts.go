package query

import (
	"context"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/view"
)

// maxFailedHosts limits the list at the top of a rollout's page. Its table has the others.
const maxFailedHosts = 5

// failedHosts returns the first of a rollout's hosts that have failed or crashed, and their total.
func (s *Service) failedHosts(ctx context.Context, members view.Members) (first []view.FailedHost, total int, err error) {
	for m := range members {
		if view.MarkedPhase(m) != api.HostFailed {
			continue
		}
		total++
		if len(first) < maxFailedHosts {
			first = append(first, view.FailedHost{RolloutHost: m})
		}
	}
	if total == 0 {
		return nil, 0, nil
	}
	first, err = loop.Look(ctx, s.loop.WithIndex(nil), func(f *loop.Fleet) ([]view.FailedHost, error) {
		all := make([]view.FailedHost, len(first))
		for i, m := range first {
			all[i] = view.FailedHost{RolloutHost: m.RolloutHost, Gone: true}
			if h := f.Hosts.Host(fleet.HostID(m.ID)); h != nil {
				report := h.Status().Report
				failing := gate.Harmed(report) || report.Down.Symptom != "" || wire.AnyFailure(report.Troubles)
				all[i] = view.FailedHost{RolloutHost: m.RolloutHost, Offline: h.Offline(s.clock.Now()), Harmed: failing,
					Drained:     explain.CannotReturn(&report) || f.State.Decided(h.ID()).Drained(),
					Quarantined: eligible.Quarantined(f.State, h.ID()) != nil, Kernel: report.Kernel.Release, Live: liveOn(f, h)}
			}
		}
		return all, nil
	})
	return first, total, err
}
