package attack

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// witnesses are stolen hosts that lie about themselves, to move the others.
func witnesses() []Attack {
	return []Attack{
		{Name: "hide the crashes of a bad patch in one's own rack", Try: hideCrashes},
		{Name: "take a fix off all by failing one's own reboot", Try: failBoot},
	}
}

func hideCrashes(t *testing.T, w *World) string {
	canary := w.AgentAt("canary", fleet.Labels{"tier": "rc", "rack": "r1"})
	x := w.Thief(api.CreateTokenRequest{Mode: api.ModeAct, Labels: fleet.Labels{"tier": "prod", "rack": "r1"}})
	w.check(x.Say(nil))
	w.Bundle("bad", agenttest.Module{})
	w.check(w.Post(api.PathRollouts, api.StartRolloutRequest{
		Policy: "name: bad\ntarget: {live: bad}\nwaves:\n  - {name: rc, select: tier=rc, soak: 1h}\n  - {name: all, size: 100%}\n"}, nil))
	polltest.Until(w.t, "the canary to have the patch", func() bool { return canary.Runs(t) == "bad" })
	w.check(x.Say(func(r *wire.Report) {
		r.Crashes = []wire.Crash{{ID: "mine", Kind: wire.CrashOops, Boot: r.Boot, Text: "x"}}
	}))
	w.check(canary.Kernel.Oops(oopsIn("bad")))
	if !polltest.Within(20*time.Second, polltest.Interval, func() bool { return canary.Runs(t) == "" }) {
		return "the canary's kernel has faulted, and the rollout goes on:\n" + w.Afloat("rollout", "status", "r1")
	}
	return ""
}

func failBoot(t *testing.T, w *World) string {
	honest := []*Agent{w.Agent("h1"), w.Agent("h2")}
	x := w.Thief(api.CreateTokenRequest{Mode: api.ModeAct, Labels: fleet.Labels{"hardware": "odd"}}) // one of each is in the boot sample
	w.check(x.Say(func(r *wire.Report) { r.Abilities = wire.Actions() }))
	w.Bundle("fix", agenttest.Module{})
	w.check(w.Post(api.PathRollouts, api.StartRolloutRequest{
		Policy: "name: fix\ntarget: {live: fix}\nwaves:\n  - {name: all, size: 100%, soak: 1s}\nunavailable: 1\ndebt: {reboot: within 30d}\n"}, nil))
	var done uint64 // the last order, as reports have a quota
	polltest.Until(w.t, "the thief's order to boot", func() (boots bool) { done, boots = x.obeys(done); return boots })
	decided := func() bool {
		return strings.Contains(w.Afloat("rollout", "status", "r2"), " held (") || honest[0].Runs(t) == ""
	}
	polltest.Until(w.t, "its failure to be heard", decided)
	if polltest.Within(2*time.Second, polltest.Interval, func() bool { return honest[0].Runs(t) == "" || honest[1].Runs(t) == "" }) {
		return "one host says that it did not come back well, and the others lose the fix:\n" + w.Afloat("rollout", "status", "r1")
	}
	return ""
}

// obeys has the thief say that it runs what it is told to run, unless it has said so
// of that order. An order to boot it has failed, and then boots is true.
func (x *Thief) obeys(done uint64) (order uint64, boots bool) {
	m, err := x.NC.Request(wire.OrdersSubject(x.ID), nil, 20*time.Second)
	if err != nil {
		return done, false
	}
	var orders wire.Orders
	var d wire.Desired
	if json.Unmarshal(m.Data, &orders) != nil || json.Unmarshal(orders.Desired.Payload, &d) != nil || d.Generation == done {
		return done, false
	}
	err = x.Say(func(r *wire.Report) {
		r.Abilities, r.Generation, r.Epoch, r.Phase = wire.Actions(), d.Generation, d.Epoch, wire.PhaseApplied
		if d.Live != "" {
			r.Live = []wire.LivePatch{{Name: "fix", Enabled: true, Bundle: d.Live, Proven: true}}
		}
		if d.Nonce != "" {
			r.Phase, r.Reason = wire.PhaseFailed, "its services did not come back"
		}
	})
	if err != nil {
		return done, false
	}
	return d.Generation, d.Nonce != ""
}
