package server

import (
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/server/metrics"
)

const measuredPolicy = "name: p\ntarget: {live: p}\nwaves: [{size: 100%, soak: 10m}]\ngate: {metrics: [{query: up, max: 1.1x control}]}\n"

// TestMetricsThatNobodyKnowsHold: no host is told to start.
func TestMetricsThatNobodyKnowsHold(t *testing.T) {
	t.Parallel()
	store, err := metrics.Open("http://127.0.0.1:1")
	check(t, err)
	s := start(t, t.TempDir(), func(c *Config) { c.Metrics = store })
	s.readyToPatch(t)
	id, err := s.Command(t.Context(), operator, state.Command{Verb: state.Start, Policy: measuredPolicy})
	check(t, err)
	polltest.Until(t, "a hold", func() bool {
		st, _, err := s.Rollout(t.Context(), id)
		return err == nil && strings.Contains(st.Hold, "cannot check up: cannot reach 127.0.0.1:1") && st.Phase == rollout.PhaseRunning
	})
}

func TestMetricsWithoutAStore(t *testing.T) {
	s := start(t, t.TempDir(), nil)
	s.readyToPatch(t)
	if _, err := s.Command(t.Context(), operator, state.Command{Verb: state.Start, Policy: measuredPolicy}); err == nil || !strings.Contains(err.Error(), "has no Prometheus URL") {
		t.Errorf("started: %v", err)
	}
}
