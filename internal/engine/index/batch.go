package index

import (
	"fmt"
	"math"
	"time"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// A wave is admitted in batches: see plan.
const (
	batches = plan.Batches
	fill    = plan.BatchFill
	settle  = plan.BatchSettle
)

// batch is the hosts of one rollout that have not yet shown what the patch
// does to them.
type batch struct {
	hosts int
	// admitted is how many of them started when, in Unix nanoseconds.
	admitted map[int64]int
	// due are hosts that stop counting by themselves then, in Unix nanoseconds:
	// each is there, and some that count no longer, or until later.
	due map[int64][]int32
	// over is how many waves were when it was last gone through for that.
	over int
}

// BatchRoom is how many hosts of wave w may start before those under way have
// shown what the patch does to them.
func (t *Moment) BatchRoom(r *rollout.Rollout, p *Planner, w int) int {
	if r.Policy.Target.Disrupts() {
		return math.MaxInt // what is out of service is for the budgets
	}
	return t.Index.Batch(r, t.Now).room(r.Taken(w)+p.Room(w), t.Now)
}

// Batch is that of a rollout, as of now.
func (m *Index) Batch(r *rollout.Rollout, now time.Time) *batch {
	b := m.batchOf(r.ID)
	if over, _ := r.Current(); over != b.over { // their hosts are done: one pass, once per wave
		b.over = over
		for i := range m.Hosts {
			if m.Hosts[i].batch == b {
				m.count(int32(i), now)
			}
		}
	}
	for at, hosts := range b.due {
		if at > now.UnixNano() {
			continue
		}
		delete(b.due, at)
		for _, i := range hosts {
			if m.Hosts[i].until == at {
				m.count(i, now)
			}
		}
	}
	return b
}

func (m *Index) batchOf(id string) *batch {
	b := m.batches[id]
	if b == nil {
		b = &batch{admitted: map[int64]int{}, due: map[int64][]int32{}}
		m.batches[id] = b
	}
	return b
}

// count puts host i into the batch that it counts in now, if any.
func (m *Index) count(i int32, now time.Time) {
	x := &m.Hosts[i]
	var in *batch
	var since, until int64
	if h := x.Decided; h != nil && h.Rollout != "" {
		r, outer := m.state.Rollout(h.Rollout), m.faults.Current.Rollout
		if m.faults.Focus(h.Rollout) {
			if t := unsettled(r, x.Status, h); t.After(now) {
				in, since, until = m.batchOf(r.ID), h.Started.UnixNano(), t.UnixNano()
			}
		}
		m.faults.Focus(outer)
	}
	if x.batch == in && x.since == since && x.until == until {
		return
	}
	if b := x.batch; b != nil {
		b.hosts--
		if b.admitted[x.since]--; b.admitted[x.since] == 0 {
			delete(b.admitted, x.since)
		}
	}
	m.view.Pulses[i].Counted = in != nil
	if x.batch, x.since, x.until = in, since, until; in != nil {
		in.hosts++
		in.admitted[since]++
		in.due[until] = append(in.due[until], i)
	}
}

// unsettled is until when a host counts that the rollout has taken; the zero time if it
// does not. Heard from once it has had the patch for long enough, whether alive or by a
// crash, it has said what it can. A dead host is silent until it is back: in a good batch
// nobody waits for that, and in a bad one its crashes count before more hosts get the patch.
func unsettled(r *rollout.Rollout, seen *inventory.HostStatus, h *state.Host) time.Time {
	phase := r.HostPhase(h.Phase, h.Wave)
	if h.Wave < len(r.Waves) && r.Over(h.Wave) && h.Started.After(r.Waves[h.Wave].Closed) {
		phase = h.Phase // it came after the wave, and has yet to show what the others have
	}
	if h.Wave >= len(r.Waves) || r.Policy.Target.Disrupts() || !phase.Acting() && phase != rollout.Soaking {
		return time.Time{}
	}
	from, proof := state.Later(h.Applied, h.Started), proof(r, h.Wave)
	switch {
	case r.CrashedHost(seen.ID) || !seen.Unheard && !seen.Behind && !h.Applied.IsZero() && !seen.Heard.Before(h.Applied.Add(proof)):
		return from.Add(proof)
	case seen.Unheard: // what it has said before was for another to hear
		from = state.Later(from, seen.Heard)
	}
	return from.Add(max(proof, min(silentCrash*r.Policy.Timeouts.Silent, r.Policy.Waves[h.Wave].Soak)))
}

// room is how many more hosts may start now in a wave of so many.
func (b *batch) room(wave int, now time.Time) int {
	for at := range b.admitted {
		if now.Sub(time.Unix(0, at)) > fill {
			return 0
		}
	}
	return max(0, (wave+batches-1)/batches-b.hosts)
}

// Waits says what the next batch waits for, and until when at the latest.
func (b *batch) Waits(m *Index, r *rollout.Rollout, now time.Time) (what string, until time.Time) {
	silent := 0
	for i := range m.Hosts {
		x := &m.Hosts[i]
		if x.batch != b {
			continue
		}
		until = state.Later(until, unsettled(r, x.Status, x.Decided))
		if now.Sub(state.Later(x.Decided.Applied, x.Decided.Started)) > proof(r, x.Decided.Wave) {
			silent++
		}
	}
	if silent > 0 {
		return fmt.Sprintf("waiting for %s that started earlier to report after patching", fleet.Count(silent)), until
	}
	return fmt.Sprintf("waiting for the hosts that started earlier (%s) to run the patch without problems", fleet.Count(b.hosts)), until
}

// proof is how long a host must have had the patch before a sign of life
// counts. A batch never waits longer than the wave would soak: who asks for
// seconds of proof gets seconds.
func proof(r *rollout.Rollout, wave int) time.Duration { return min(settle, r.Policy.Waves[wave].Soak) }
