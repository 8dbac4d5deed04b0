package attack

import (
	"fmt"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// guests are hosts that the server keeps in observe mode: anybody with a token has one.
func guests() []Attack {
	return []Attack{
		{Name: "keep a fix from all hosts by a host that only observes", Try: useUpBudget},
	}
}

func useUpBudget(t *testing.T, w *World) string {
	hosts := []*Agent{w.Agent("h0"), w.Agent("h1")}
	xs := w.Thieves(api.CreateTokenRequest{Mode: api.ModeObserve}, 2)
	w.check(xs[0].Say(func(r *wire.Report) { r.Out = true }))
	w.check(xs[1].Say(func(r *wire.Report) { r.Phase = wire.PhasePerforming }))
	w.Bundle("fix", agenttest.Module{})
	w.check(w.Post(api.PathRollouts, api.StartRolloutRequest{Policy: everywhere + "unavailable: 1\nbudgets:\n  - {name: service, unavailable: 1}\n"}, nil))
	for i, a := range hosts {
		if !polltest.Within(20*time.Second, polltest.Interval, func() bool { return a.Runs(t) == "fix" }) {
			return fmt.Sprintf("h%d has no fix: %s", i, w.Afloat("rollout", "status", "r1"))
		}
	}
	return ""
}
