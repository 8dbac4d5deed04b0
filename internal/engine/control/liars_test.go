package control

import (
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// pick draws one of some values, and names it in a failure's report.
func pick[T any](t *rapid.T, name string, from ...T) T { return rapid.SampledFrom(from).Draw(t, name) }

// lie lets a host report anything at all, whatever it does.
func (l *lab) lie(t *rapid.T, id fleet.HostID) {
	g := l.hosts[id]
	r := &g.report
	r.Seq++
	switch pick(t, "lie", "phase", "generation", "live", "boot", "nonce", "going", "crash", "kernel", "out", "silent", "mode") {
	case "phase":
		r.Phase = pick(t, "phase", wire.PhaseIdle, wire.PhaseWaiting, wire.PhaseApplying, wire.PhaseApplied, wire.PhaseReverting, wire.PhaseReverted,
			wire.PhaseFailed, wire.PhaseRefused, wire.PhaseDraining, wire.PhasePerforming, wire.PhaseVerifying, wire.PhaseWarming)
	case "generation":
		g := l.s.Desired(id).Generation
		r.Generation = pick(t, "generation", g, g+1, g+3, max(g, 1)-1)
	case "live":
		r.Live = []wire.LivePatch{{Name: "afloat", Enabled: rapid.Bool().Draw(t, "enabled"), Bundle: pick(t, "bundle", digest('a'), digest('b'), digest('c'), "")}}
	case "boot":
		r.Boot = fmt.Sprint("boot-", rapid.IntRange(0, 99).Draw(t, "boot"))
	case "nonce":
		r.Nonce = l.s.Desired(id).Nonce
	case "going":
		r.Going = pick(t, "going", "", wire.GoingReboot, wire.GoingOff)
	case "crash":
		r.Crashes = append(r.Crashes[max(0, len(r.Crashes)-31):], lieOfCrash(t, r))
	case "kernel":
		r.Kernel = pick(t, "kernel", kernelA, kernelB, kernelNew)
	case "out":
		r.Out = !r.Out
	case "silent":
		g.silent = !g.silent
	case "mode":
		r.Mode = pick(t, "mode", fleet.ModeAct, fleet.ModeObserve)
	}
}

func lieOfCrash(t *rapid.T, r *wire.Report) wire.Crash {
	return wire.Crash{ID: fmt.Sprint("c", r.Seq), Boot: r.Boot,
		Live: pick(t, "crashed with", digest('a'), digest('b'), bundle.Digest("")),
		Off:  pick(t, "after", digest('a'), digest('b'), bundle.Digest("")),
		Kind: pick(t, "kind", wire.CrashPanic, wire.CrashOops, wire.CrashUnorderedBoot, wire.CrashWarning)}
}

// operate does what an operator may do at any time, sensible or not.
func (l *lab) operate(t *rapid.T) {
	rs := l.s.Rollouts()
	switch verb := pick(t, "operator", state.Start, state.Start, state.Pause, state.Resume, state.Resume, state.Abort, state.Revert, state.Allow, ""); verb {
	case "":
	case state.Start:
		cmd := state.Command{Verb: state.Start, By: "op", Policy: fmt.Sprintf("name: x\ntarget: %s\ngate: {onRevert: %s}\nwaves: [{size: 1, soak: 5m}, {size: 100%%, soak: 5m}]\n",
			pick(t, "target", "{kernel: 6.1.192-2}", "{live: good}\nfallback: reboot\nfallbackKernel: 6.1.192-2", "{live: good}", "{live: bad}", "{live: good}\ndebt: {reboot: within 3d}",
				"{live: bad}\ndebt: {reboot: within 3d, kernel: 6.1.192-2}", "{module: nvme, from: old}", "{replace: img-2, from: img-1}", "{restart: app.service}"),
			pick(t, "onRevert", "revert", "pause"))}
		for _, r := range rs {
			if !r.Phase.Over() && rapid.Bool().Draw(t, "supersede") {
				cmd.Supersede = append(cmd.Supersede, r.ID)
			}
		}
		_, _ = l.do(cmd)
	case state.Allow:
		_, _ = l.do(state.Command{Verb: verb, By: "op", Target: pick(t, "set", "good", "bad"), Reason: "x"})
	default:
		if len(rs) > 0 {
			_, _ = l.do(state.Command{Verb: verb, By: "op", Rollout: pick(t, "rollout", rs...).ID, Reason: "x"})
		}
	}
}

// house changes what the fleet is made of, and the server's luck.
func (l *lab) house(t *rapid.T) {
	id := pick(t, "host", l.ids...)
	switch pick(t, "fleet", "", "", "", "restart", "deaf", "archive", "revoke", "relabel", "withdraw", "join", "replace") {
	case "restart":
		l.restart()
	case "deaf":
		l.v.Listen(l.now)
	case "archive":
		l.v.Archive()
	case "revoke":
		l.v.Forget(id)
	case "relabel":
		if l.v.Host(id) != nil {
			l.v.Enrol(id, string(id), fleet.Labels{"env": "prod", "rack": pick(t, "rack", "r1", "r2")}, pick(t, "mode", fleet.ModeAct, fleet.ModeObserve))
		}
	case "withdraw":
		l.v.Bundle(digest('b'), bundle.Manifest{Name: "bad", Kernel: kernelA}, true)
	case "join":
		l.newcomer(fleet.Labels{"env": "prod"})
	case "replace":
		l.newcomer(fleet.Labels{"env": "prod", "replaces": string(id)})
	}
}

func (l *lab) newcomer(labels fleet.Labels) {
	l.join(fleet.HostID(fmt.Sprint("n", len(l.ids))), labels).report.Abilities = wire.Actions()
}

// ask reads whatever an operator can look at: no state may be too odd for it.
func (l *lab) ask(t *rapid.T) {
	explain.Shortfalls(l.s, l.v, l.now)
	explain.Ledger(l.s, l.v.Inventory)
	explain.Owed(l.s, l.v.Inventory, l.now)
	Due(l.s, l.v, l.now)
	for _, id := range l.ids {
		explain.Explain(l.s, l.v, id, l.now)
		explain.DebtOf(l.s, l.v.Inventory, id)
	}
	for _, r := range l.s.Rollouts() {
		explain.StatusOf(l.s, l.v, r.ID, l.now)
		explain.Final(l.s, r.ID)
		explain.Deadlines(l.s, l.v.Inventory, r.ID, l.now)
		explain.RestOf(l.s, l.v, r.ID, l.now)
		countsAreCounts(t, r)
	}
}

func countsAreCounts(t *rapid.T, r *rollout.Rollout) {
	for i, w := range r.Waves {
		for p, n := range w.Hosts {
			if n < 0 {
				t.Fatalf("rollout %s: wave %d has %d hosts %s", r.ID, i, n, p)
			}
		}
	}
	if n := r.Exposure.Running(); n < 0 {
		t.Fatalf("rollout %s: %d hosts run it", r.ID, n)
	}
}

// Two hosts of eight say whatever they like, operators do what they like, hosts come and
// go, the server restarts: the lab holds each decision against one made from scratch, and
// the log must lead to the same state again.
func TestLiarsAndOddOperators(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := newRebootLab(t, 8)
		for range rapid.IntRange(1, 40).Draw(t, "steps") {
			for range rapid.IntRange(0, 4).Draw(t, "lies") {
				if id := pick[fleet.HostID](t, "liar", "h1", "h2"); l.v.Host(id) != nil {
					l.lie(t, id)
				}
			}
			l.operate(t)
			l.house(t)
			if d := pick(t, "time", 0, time.Second, time.Minute, 5*time.Minute, 31*time.Minute, 26*time.Hour); d > 10*time.Minute {
				l.tick(d)
			} else {
				l.beat(d)
			}
			l.ask(t)
		}
		l.checkReplay()
	})
}
