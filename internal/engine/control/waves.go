package control

import (
	"time"

	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/engine/tally"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// waves opens, soaks and closes waves.
func (t *turn) waves() {
	for r := range t.faults.Each(t.State.Active()) {
		if r.Phase != rollout.PhaseRunning || r.Hold.Rule != "" || t.Unheard(r) || t.Unmeasured(r) || t.inDoubt(r) {
			continue
		}
		if t.onlyHeldLeft(r) {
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
			t.wave(r, t.closing(r, i))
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
	case !idle:
		return t.nothingLeft(r)
	case had > 0:
		return "no hosts left: " + fleet.Count(had) + " already up to date"
	}
	return "no hosts left"
}

// nothingLeft returns why a rollout has no host to wait for although some lack its change, or "".
// It does not wait for a few offline hosts if they are safe without waves: a finished rollout tests
// a live patch on its first late host, and leaves a reboot or restart to the next run.
func (t *turn) nothingLeft(r *rollout.Rollout) string {
	p := t.Planner(r)
	if p.Fit() > 0 {
		return ""
	}
	var offline, noBundle, replaced int
	for i, b := range p.Blocks {
		switch {
		case inventory.Quiet(r, t.Index.Hosts[i].Status, t.Now):
			offline++
		case b.Kind == eligible.KindKernel:
			noBundle++
		case b.Replaced:
			replaced++
		case b.Kind != eligible.KindHas:
			return ""
		}
	}
	safeLater := !r.Policy.Disrupts() || r.Policy.Target.PerHost()
	switch {
	case offline > 0 && !safeLater, 2*offline >= len(p.Blocks):
		return ""
	case noBundle > 0:
		return "no host runs a kernel that the live patch is built for"
	case replaced > 0:
		return "newer rollouts have taken the remaining hosts"
	}
	return ""
}

// settled says that the wave has all its hosts and they are through.
func (t *turn) settled(r *rollout.Rollout, i int) bool {
	p := t.Planner(r)
	taken := r.Taken(i)
	if p.Room(i) > 0 {
		return false
	}
	if taken == 0 { // earlier waves may have taken all that are fit
		return i > 0 && r.Policy.Waves[i].Select == nil && p.Fit() > 0
	}
	return r.ActingIn(i)-t.leftBehind(r, i) <= r.Policy.Waves[i].Stragglers.Of0(taken)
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
	for i := range t.Index.All() {
		if time.Unix(0, t.Inventory.Pulses[i].Heard).After(since) { // saves reading the host
			continue
		}
		x := &t.Index.Hosts[i]
		p := x.Decided.In(r.ID) // a revert or an emergency may have taken its lease
		soaks := p.Wave == wave && r.HostPhase(p.Phase, p.Wave) == rollout.Soaking
		if soaks && x.Status.Heard.Before(since) && !inventory.Quiet(r, x.Status, t.Now) {
			return true
		}
	}
	return false
}

// complete says what a rollout came to whose waves are over.
func (t *turn) complete(r *rollout.Rollout) string {
	if c := tally.Of(t.Moment, r); !c.All() || c.Of == 0 {
		return "all waves finished: " + c.Text
	}
	if r.TakenAny() {
		return "all waves finished"
	}
	return "nothing to do: " + fleet.Count(t.Planner(r).AlreadyDone()) + " already up to date"
}
