package alone

import (
	"context"
	"slices"
	"strconv"

	"github.com/afloat-project/afloat/internal/agent/executor"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/signals"
)

// StaleWorkloads are the containers and guests that run old code of the host, such as QEMU or a shim. afloat restarts none.
type StaleWorkloads struct {
	Names []string `json:"names,omitempty"`
	// More counts those that the list has no room for.
	More int `json:"more,omitempty"`
}

// Lines returns the names, and the count of the others.
func (s StaleWorkloads) Lines() []string { return withMore(s.Names, s.More) }

func withMore(lines []string, more int) []string {
	if more == 0 {
		return lines
	}
	return append(slices.Clip(lines), "and "+strconv.Itoa(more)+" more")
}

func bounded(all []string) (listed []string, more int) {
	listed = all[:min(len(all), signals.MaxSeen)]
	return listed, len(all) - len(listed)
}

func (h Host) staleWorkloads() (s StaleWorkloads) {
	if checks, able := h.Checks.(executor.WorkloadChecks); able {
		s.Names, s.More = bounded(checks.StaleWorkloads())
	}
	return s
}

// workloadWarnings returns the warnings about the containers that a previewed update would end for good.
func (h Host) workloadWarnings(ctx context.Context, p *Preview, services []restart.Service) []string {
	checks, able := h.Checks.(executor.WorkloadChecks)
	if !able || h.SkipSignals.HasKind(signals.Workloads) {
		return nil
	}
	restarted := slices.Concat(p.Services.Restart, p.Stops)
	for _, s := range services {
		if slices.ContainsFunc(p.Install, func(c Change) bool { return slices.Contains(s.RestartedBy, c.Name) }) {
			restarted = append(restarted, s.Unit)
		}
	}
	if len(restarted) == 0 && !p.Reboots {
		return nil
	}
	return withMore(bounded(checks.EndangeredWorkloads(ctx, restart.WithDependents(services, restarted...), p.Reboots)))
}
