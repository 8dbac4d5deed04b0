package executor

import (
	"context"
	"time"

	"github.com/afloat-project/afloat/internal/agent/evidence"
	"github.com/afloat-project/afloat/internal/host/probe"
	"github.com/afloat-project/afloat/internal/model/signals"
)

// WorkloadChecks are Checks that know the host's containers and guests.
type WorkloadChecks interface {
	// StartWorkloads starts those that a change has left down, except those in tried. It returns the ones that it has tried now.
	StartWorkloads(ctx context.Context, q signals.Query, earlier signals.Readings, tried []signals.Subject) (signals.Revived, []signals.Subject)
	// EndangeredWorkloads describes those that the restart of some services, or a reboot, would end for good.
	EndangeredWorkloads(ctx context.Context, restarted []string, reboots bool) []string
	// StaleWorkloads names those that run old code of the host.
	StaleWorkloads() []string
}

var _ WorkloadChecks = (*probe.Host)(nil)

// revival is what one round of health checks has done about stopped workloads.
type revival struct {
	signals.Revived
	// tried get no second start, so that one which exits again fails the checks.
	tried []signals.Subject
	// looked is the CLOCK_BOOTTIME of the last look.
	looked time.Duration
}

// reviveShare divides verify-within into the pause between two looks for stopped workloads: 5 s by default.
const reviveShare = 120

// reviveWorkloads starts the containers that the last action has stopped, or that an earlier trial could not start.
// It comes before the health checks, which may need them, and repeats because their runtime may still be starting.
func (h *Executor) reviveWorkloads(ctx context.Context, now time.Duration) {
	j, r := &h.Journal.State, &h.hands.updating.revival
	checks, able := h.hands.checks.(WorkloadChecks)
	_, acted := evidence.Disrupted(j)
	due := r.looked == 0 || now-r.looked >= h.hands.within/reviveShare
	if !able || !acted || !due {
		return
	}
	r.looked = now
	before := h.liveSignals(j, nil).Where(func(r signals.Reading) bool {
		return r.Kind == signals.Workloads && !h.hands.SkipSignals.Has(r.Subject)
	})
	if len(before) == 0 {
		return
	}
	result, tried := checks.StartWorkloads(ctx, h.queryAfter(j), before, r.tried)
	if len(tried) > 0 {
		h.log.Info("starting the workloads that the change has stopped", "tried", tried, "started", result.Started)
	}
	r.Revived, r.tried = r.Then(result), append(r.tried, tried...)
}
