package control

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// waves opens, soaks and closes waves.
func (t *turn) waves() {
	for r := range t.faults.Each(t.State.Active()) {
		if r.Phase != rollout.PhaseRunning || r.Hold.Rule != "" || t.Unheard(r) || t.Unmeasured(r) {
			continue
		}
		i, opened := r.Current()
		switch {
		case i == len(r.Waves):
			t.change(r, rollout.Change{Phase: rollout.PhaseComplete, Reason: t.complete(r)})
		case !opened:
			t.open(r, i)
		case r.Waves[i].Soaking.IsZero():
			if why := t.idle(r, i); why != "" {
				t.wave(r, rollout.WaveEvent{Wave: i, What: rollout.WaveCloses, Why: why})
			} else if t.settled(r, i) {
				t.wave(r, rollout.WaveEvent{Wave: i, What: rollout.WaveSoaks})
			}
		case r.Waves[i].Soaking.Before(t.Inventory.VagueUntil):
			t.wave(r, rollout.WaveEvent{Wave: i, What: rollout.WaveSoaks, Why: "the soak restarts, because the server's machine rebooted and its downtime is unknown"})
		case t.soaked(r):
			verdict := gate.Decide(r.Policy.Gate, t.Facts(r))
			t.wave(r, rollout.WaveEvent{Wave: i, What: rollout.WaveCloses, Verdict: verdict.Level, Why: verdict.Why()})
		}
	}
}

func (t *turn) wave(r *rollout.Rollout, e rollout.WaveEvent) {
	e.Why = state.Clip(e.Why, state.MaxSaid)
	t.rec.Waves = append(t.rec.Waves, state.WaveEvent{Rollout: r.ID, WaveEvent: e})
}

// open opens a wave; one that has nobody to take is over at once.
func (t *turn) open(r *rollout.Rollout, i int) {
	why := t.idle(r, i)
	if why == "" && t.Now.Before(t.ControlUntil(r, i)) {
		return
	}
	t.wave(r, rollout.WaveEvent{Wave: i, What: rollout.WaveOpens})
	if why != "" {
		t.wave(r, rollout.WaveEvent{Wave: i, What: rollout.WaveCloses, Why: why})
	}
}

// idle says why a wave that took nobody has nobody to take, "" if that is not so.
func (t *turn) idle(r *rollout.Rollout, i int) string {
	p := t.Planner(r)
	had, idle := p.Idle(i)
	switch {
	case r.Taken(i) > 0:
		return ""
	case p.Yields(i):
		return "its hosts wait for the limits of a stored policy, and follow later"
	case r.Policy.Waves[i].Select != nil && p.Matching(i) == 0:
		return "no host matches the wave's selector"
	case !idle && len(r.Sets) > 0 && p.Room(i) == 0 && !t.awaitsHosts(r, i):
		return "no host can take the updates"
	case !idle && onlyBlocked(p, lacksBundle): // a finished rollout still tests and applies a bundle that is added later
		return "no host runs a kernel that the live patch is built for"
	case !idle && r.Policy.Target.PerHost() && onlyBlocked(p, takenOver):
		return "newer rollouts have taken the remaining hosts"
	case !idle:
		return ""
	case had > 0:
		return "no hosts left: " + fleet.Count(had) + " already up to date"
	}
	return "no hosts left"
}

func lacksBundle(b *eligible.Blocker) bool { return b.Kind == eligible.KindKernel }

func takenOver(b *eligible.Blocker) bool { return b.Kind == eligible.KindBusy && b.Frees == "" }

// onlyBlocked reports whether some hosts lack a rollout's change, and all of them have such a blocker.
func onlyBlocked(p *index.Planner, by func(*eligible.Blocker) bool) (some bool) {
	if p.Fit() > 0 {
		return false
	}
	for _, b := range p.Blocks {
		if !by(b) && b.Kind != eligible.KindHas {
			return false
		}
		some = some || by(b)
	}
	return some
}

// settled says that the wave has all its hosts and they are through.
func (t *turn) settled(r *rollout.Rollout, i int) bool {
	p := t.Planner(r)
	taken := r.Taken(i)
	if p.Room(i) > 0 {
		return false
	}
	if taken == 0 { // earlier waves may have taken all that are fit, and other rollouts may have them by now
		reached := p.Fit() > 0 || r.Policy.Target.Disrupts() && len(r.Sets) == 0 && r.TakenAny() && p.AlreadyDone() > 0
		return i > 0 && r.Policy.Waves[i].Select == nil && reached && !t.awaitsRelease(r, i)
	}
	return r.ActingIn(i) <= r.Policy.Waves[i].Stragglers.Of0(taken) && (i < len(r.Waves)-1 || !t.awaitsRelease(r, i))
}

// awaitsRelease reports whether the hosts that an action has left to take are busy in a running rollout.
// A wave that has hosts waits only for package rollouts, with which it shares them in time. So two
// rollouts cannot wait for each other.
func (t *turn) awaitsRelease(r *rollout.Rollout, wave int) bool {
	p := t.Planner(r)
	if !r.Policy.Target.Disrupts() || len(r.Sets) > 0 || p.Room(len(r.Waves)-1) > 0 {
		return false
	}
	for i, b := range p.Blocks {
		h := t.Index.Hosts[i].Decided
		if b.Kind != eligible.KindBusy || b.Frees == "" || h == nil {
			continue
		}
		if by := t.State.Rollout(h.Rollout); by != nil && by != r && by.Phase == rollout.PhaseRunning && !by.Held() && !by.Over(h.Wave) &&
			(r.Taken(wave) == 0 || len(by.Sets) > 0) {
			return true
		}
	}
	return false
}

// soaked says that the open wave's soak is over, and that its hosts have come through: each was heard
// since. One that hangs counts as silent only later, and the next wave must not have begun by then.
func (t *turn) soaked(r *rollout.Rollout) bool {
	i, opened := r.Current()
	if !opened || r.Waves[i].Soaking.IsZero() {
		return false
	}
	over := r.SoakEnd(i)
	return !t.Now.Before(over) && (r.Policy.Waves[i].Soak < signOfLife || !t.missing(r, i, over))
}

// signOfLife is how often hosts give one: a shorter soak cannot wait for it.
const signOfLife = 30 * time.Second

// missing says that a host of the wave was not heard since, and may yet be.
func (t *turn) missing(r *rollout.Rollout, wave int, since time.Time) bool {
	return slices.ContainsFunc(t.Index.Hosts, func(x index.Host) bool {
		h := x.Decided
		return h != nil && h.Rollout == r.ID && h.Wave == wave && r.HostPhase(h.Phase, h.Wave) == rollout.Soaking &&
			x.Status.Heard.Before(since) && !inventory.Quiet(r, x.Status, t.Now)
	})
}

// complete says what a rollout came to whose waves are over.
func (t *turn) complete(r *rollout.Rollout) string {
	if c := explain.TallyOf(t.Moment, r); !c.All() || c.Of == 0 {
		return "all waves finished: " + c.Text
	}
	if r.TakenAny() {
		return "all waves finished"
	}
	return "nothing to do: " + fleet.Count(t.Planner(r).AlreadyDone()) + " already up to date"
}
