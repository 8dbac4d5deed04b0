package plan

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/policy"
)

// A host that a stored limit bars must not keep the rollout's other hosts waiting:
//
//   - A wave with a size takes other hosts in its place.
//   - A wave whose remaining hosts are all barred ends, if a later wave has a host that is not.
//   - If that would leave the rollout without a canary, the wave takes one host of that later wave.
//   - The last wave stays open for the hosts that were left behind.

// Next admits hosts of wave w at now, at most limit, and returns them in the order of admission.
// Admitted hosts are Taken and out from then on, until Update or Set says otherwise.
func (p *Planner) Next(w int, now time.Time, limit int) []int32 {
	p.tick(now)
	if from, ok := p.canaryFrom(w); ok {
		return p.admit(from, now, min(1, limit))
	}
	out := p.admit(w, now, limit)
	for _, earlier := range p.leftBehind(w) {
		out = append(out, p.admit(earlier, now, limit-len(out))...)
	}
	return out
}

// Room returns how many more hosts wave w takes.
func (p *Planner) Room(w int) int {
	if _, ok := p.canaryFrom(w); ok {
		return 1
	}
	if _, ok := p.yieldsTo(w); ok {
		return 0
	}
	room := p.ownRoom(w)
	for _, earlier := range p.leftBehind(w) {
		room += min(p.ownRoom(earlier), p.protected[p.waveSlot(earlier)])
	}
	return room
}

// Yields reports whether wave w ends without its remaining hosts, because stored limits bar them.
func (p *Planner) Yields(w int) bool {
	_, ok := p.yieldsTo(w)
	return ok && p.Room(w) == 0
}

// LaterIn is Later for the hosts that wave w takes.
func (p *Planner) LaterIn(w int, now time.Time) (time.Time, bool) {
	at, found := p.laterIn(w, now)
	for _, other := range p.borrowsFrom(w) {
		t, ok := p.laterIn(other, now)
		if sooner := !found || t.Before(at); ok && sooner {
			at, found = t, true
		}
	}
	return at, found
}

// Borrowed returns a function that reports whether wave w would take a host of another wave, and of which.
func (p *Planner) Borrowed(w int) func(host int32) (wave int, ok bool) {
	waves := p.borrowsFrom(w)
	return func(i int32) (int, bool) {
		for _, other := range waves {
			if x := &p.hosts[i]; x.state == Fit && p.slot(x.wave) == p.waveSlot(other) {
				return other, true
			}
		}
		return w, false
	}
}

func (p *Planner) borrowsFrom(w int) []int {
	if from, ok := p.canaryFrom(w); ok {
		return []int{from}
	}
	return p.leftBehind(w)
}

// yieldsTo returns the next wave that has a free host, if all remaining hosts of wave w are barred.
func (p *Planner) yieldsTo(w int) (later int, ok bool) {
	if w == noWave || p.protected[p.waveSlot(w)] == 0 {
		return 0, false
	}
	for later = w + 1; later < len(p.policy.Waves); later++ {
		if slot := p.waveSlot(later); slot != p.waveSlot(w) && p.ownRoom(later) > 0 && p.hasFree(slot) {
			return later, !p.hasFree(p.waveSlot(w))
		}
	}
	return 0, false
}

// canaryFrom returns the wave that lends wave w a canary. A wave that needs approval lends none.
func (p *Planner) canaryFrom(w int) (later int, ok bool) {
	if p.began {
		return 0, false
	}
	later, ok = p.yieldsTo(w)
	return later, ok && !slices.ContainsFunc(p.policy.Waves[w+1:later+1], func(wave policy.Wave) bool { return wave.Approval })
}

// leftBehind returns the earlier waves that still have protected hosts to admit, if w is the last wave.
func (p *Planner) leftBehind(w int) (waves []int) {
	if w == noWave || w != len(p.policy.Waves)-1 {
		return nil
	}
	sized := p.policy.Waves[w].Select == nil // the last wave with a size stands for all of them
	for earlier := w - 1; earlier >= 0; earlier-- {
		if p.policy.Waves[earlier].Select == nil {
			if sized {
				continue
			}
			sized = true
		}
		if p.protected[p.waveSlot(earlier)] > 0 {
			waves = append(waves, earlier)
		}
	}
	return waves
}

// hasFree reports whether a slot has a waiting host that is not barred. The search continues where
// the last one has ended, so it looks at every host only if there is none.
func (p *Planner) hasFree(slot int) bool {
	if p.fit[slot]-p.taken[slot] > p.protected[slot] {
		return true
	}
	for n := range p.hosts {
		i := (p.lastFree[slot] + n) % len(p.hosts)
		if x := &p.hosts[i]; x.state == Fit && p.slot(x.wave) == slot && !p.barred(x) {
			p.lastFree[slot] = i
			return true
		}
	}
	return false
}
