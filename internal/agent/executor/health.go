package executor

import (
	"context"
	"strings"

	"github.com/afloat-project/afloat/internal/host/probe"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Health runs the given checks, and the programs of checks.d and probes.d. It may run beside Step.
func (h *Executor) Health(ctx context.Context, checks wire.HealthChecks) (health wire.Health, failures []string) {
	if h.hands.checks == nil || h.restriction() != "" {
		return "", nil
	}
	failures = append(h.failingChecks(ctx, checks), h.hands.checks.Checks(ctx, h.config)...)
	if probe.HasProbes(h.config) {
		results, err := h.hands.checks.Probe(ctx, h.config, true)
		if err != nil {
			failures = append(failures, err.Error())
		}
		for _, r := range results {
			if r.Failed != "" && strings.HasPrefix(r.Name, "probes.d") { // built-in probes may always fail on a host
				failures = append(failures, r.Name+": "+r.Failed)
			}
		}
	}
	if len(failures) > 0 {
		return wire.HealthFailing, failures
	}
	return wire.HealthPassing, nil
}
