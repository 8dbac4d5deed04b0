package workloads

import (
	"context"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/model/signals"
)

const (
	// startsWithin is the time after which one call begins no further start.
	startsWithin = time.Minute
	// startLimit is the time for one start. A restart also waits for the container's own time to stop.
	startLimit = 5 * time.Minute
)

// Start starts those of some workloads that the change has left down, in the order of their earlier starts, and
// restarts Query.Witness. It passes over those in tried, and returns the subjects that it has tried now.
func (c *Checker) Start(ctx context.Context, q signals.Query, earlier signals.Readings, tried []signals.Subject) (result signals.Revived, attempts []signals.Subject) {
	end := time.Now().Add(startsWithin)
	for _, l := range c.lookAt(ctx, q, earlier) {
		switch start := l.starter(); {
		case start != nil && !slices.Contains(tried, l.Subject) && time.Now().Before(end):
			attempts = append(attempts, l.Subject)
			limited, cancel := context.WithTimeout(ctx, startLimit)
			if err := start(limited, l.was.ID); err == nil { // the next reading has the runtime's error
				result.Started = append(result.Started, l.Name)
			}
			cancel()
		case l.finding == noEvidence && endedByChange(l.was, l.now, l.change):
			result.Ended = append(result.Ended, l.Name)
		}
	}
	return result, attempts
}

// starter returns what gives the workload the new run that it needs, or nil.
func (l look) starter() func(ctx context.Context, id string) error {
	if l.finding.needsStart {
		return l.runtime.start
	}
	if r, able := l.runtime.(restarter); able && needsRestart(l.was, l.now, l.change) {
		return func(ctx context.Context, id string) error {
			if r.restart(ctx, id) == nil {
				return nil
			}
			return l.runtime.start(ctx, id) // Podman records the error only of a plain start
		}
	}
	return nil
}

// Endangered returns a warning for each one-off container that a restart of some services, or a reboot, would end for good.
func (c *Checker) Endangered(ctx context.Context, restarted []string, reboots bool) (warnings []string) {
	all, _ := c.running(ctx) // a run reports a runtime that does not answer
	survives := map[string]bool{}
	for _, w := range all {
		stopsWithDaemon := w.Runtime == dockerName && slices.Contains(restarted, w.Daemon)
		if _, asked := survives[w.Daemon]; stopsWithDaemon && !asked {
			survives[w.Daemon] = c.restoresLive(ctx)
		}
		harm := "would end " + w.title + ", a one-off that afloat does not start again"
		if w.autoRemove {
			harm = "would destroy " + w.title + ", which was started with --rm"
		}
		switch {
		case !w.OneOff:
		case reboots:
			warnings = append(warnings, "the reboot "+harm)
		case stopsWithDaemon && !survives[w.Daemon]:
			warnings = append(warnings, "the update may restart "+w.Daemon+", and that "+harm)
		}
	}
	return warnings
}

// restoresLive reports whether Docker's containers outlast a restart of its daemon.
func (c *Checker) restoresLive(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	r, _, _ := c.open(ctx, productNamed(dockerName)) // without an answer, the warning stands
	d, runs := r.(docker)
	return runs && d.restoresLive(ctx)
}
