// Package measure collects the resource use of a few changed and unchanged hosts of each rollout, and
// has the gate compare them. It keeps everything in memory: after a restart of the server, only hosts
// that are admitted later are compared. Missing figures never hold or delay a rollout.
package measure

import (
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// The most hosts that one rollout measures: changed ones of each wave, changed ones in all, and unchanged ones.
const perWave, maxChanged, maxUnchanged = 8, 16, 32

// Meter has the measurements of all rollouts. The zero value is ready for use.
type Meter struct{ studies map[string]*study }

// study is the measurement of one rollout.
type study struct {
	every              time.Duration
	changed, unchanged []*host // changed is in the order of admission
	// needsPeers is set when the unchanged hosts must be chosen again.
	needsPeers bool
	due        time.Time // of the next comparison
}

// Admitted starts to measure hosts that a record has admitted. Call it before they can get their orders.
func (m *Meter) Admitted(s *state.State, rec state.Record) {
	for _, move := range rec.Moves {
		r := s.Rollout(move.Rollout)
		if move.To != rollout.Admitted || r == nil {
			continue
		}
		canary := len(move.Trial) > 0
		every := sampleEvery(r, move.Wave, canary)
		st := m.studies[r.ID]
		if st == nil && every == 0 {
			continue
		}
		if st == nil {
			st = m.start(r.ID)
		}
		for _, id := range move.Hosts {
			st.admit(id, move.Wave, canary, every)
		}
	}
}

// sampleEvery returns the interval for a host of a wave, or 0 if nothing waits for its result.
func sampleEvery(r *rollout.Rollout, wave int, canary bool) time.Duration {
	switch {
	case r.Policy.Target.Replaces() || r.Passes(gate.RuleResources):
		return 0
	case canary:
		return gate.SampleEvery(r.CanarySoak(wave))
	case r.Over(wave):
		return 0
	}
	return gate.SampleEvery(r.Policy.Waves[wave].Soak)
}

func (m *Meter) start(id string) *study {
	if m.studies == nil {
		m.studies = map[string]*study{}
	}
	m.studies[id] = &study{}
	return m.studies[id]
}

func (st *study) admit(id fleet.HostID, wave int, canary bool, every time.Duration) {
	if take(&st.unchanged, id) {
		st.needsPeers = true
	}
	take(&st.changed, id)
	inWave := 0
	for _, h := range st.changed {
		if h.wave == wave {
			inWave++
		}
	}
	if full := inWave >= perWave && !canary; full || every == 0 {
		return
	}
	st.changed = append(st.changed, &host{HostUse: gate.HostUse{Host: id}, wave: wave})
	st.changed = slices.Delete(st.changed, 0, max(0, len(st.changed)-maxChanged))
	st.every, st.needsPeers, st.due = every, true, time.Time{}
}

// take removes a host from a list, and reports whether it was there.
func take(hosts *[]*host, id fleet.HostID) bool {
	n := len(*hosts)
	*hosts = slices.DeleteFunc(*hosts, func(h *host) bool { return h.Host == id })
	return len(*hosts) < n
}

func find(hosts []*host, id fleet.HostID) *host {
	if i := slices.IndexFunc(hosts, func(h *host) bool { return h.Host == id }); i >= 0 {
		return hosts[i]
	}
	return nil
}

func (st *study) find(id fleet.HostID) *host {
	if h := find(st.changed, id); h != nil {
		return h
	}
	return find(st.unchanged, id)
}

// Order returns what a host is asked to measure.
func (m *Meter) Order(id fleet.HostID) (order wire.Measure) {
	for _, st := range m.studies {
		h := st.find(id)
		if h == nil {
			continue
		}
		if order.Every == 0 || st.every < order.Every {
			order.Every = st.every
		}
		order.Baseline = order.Baseline || h.first == nil
	}
	return order
}

// Add takes a host's reading, unless no rollout has asked for it. u must not be changed afterwards.
func (m *Meter) Add(seen *inventory.HostStatus, u *wire.Usage, now time.Time) {
	for _, st := range m.studies {
		if h := st.find(seen.ID); h != nil {
			h.add(u, seen.Report.Facts.Role, !seen.SaysOut(), st.every, now)
		}
	}
}

// Compare updates v.Resources for the rollouts that are due. It returns the hosts that must be told to start measuring.
func (m *Meter) Compare(s *state.State, v *inventory.Inventory, now time.Time) (started []fleet.HostID) {
	for _, id := range slices.Sorted(maps.Keys(m.studies)) {
		st, r := m.studies[id], s.Rollout(id)
		if !needsResult(r) {
			delete(m.studies, id)
			delete(v.Resources, id)
			continue
		}
		if now.Before(st.due) {
			continue
		}
		st.due = now.Add(st.every / 2)
		st.dropDeparted(v)
		if st.needsPeers {
			started = append(started, st.choosePeers(s, v, r, now)...)
		}
		v.SetResources(id, st.judge(s, r, v.Resources[id]))
	}
	return started
}

// needsResult reports whether a comparison can still hold a rollout, or end its hold. r may be nil.
func needsResult(r *rollout.Rollout) bool {
	if r == nil || r.Phase.Ending() || r.Passes(gate.RuleResources) {
		return false
	}
	return !r.PastItsWaves() || len(r.Canaries) > 0 || r.Hold.Rule == gate.RuleResources
}

func (st *study) dropDeparted(v *inventory.Inventory) {
	departed := func(h *host) bool { return v.Host(h.Host) == nil }
	st.needsPeers = st.needsPeers || slices.ContainsFunc(st.unchanged, departed)
	st.changed, st.unchanged = slices.DeleteFunc(st.changed, departed), slices.DeleteFunc(st.unchanged, departed)
}

// judge returns the result that follows last.
func (st *study) judge(s *state.State, r *rollout.Rollout, last gate.Resources) gate.Resources {
	c := gate.UseComparison{Every: st.every}
	kernel := !r.Policy.Target.Userspace()
	for _, h := range st.changed {
		decided := s.Decided(h.Host)
		since, has := decided.RunsSince(r)
		// Once another rollout has changed the host, either could be the cause.
		if has && decided.Rollout == r.ID && h.first != nil {
			h.Since, h.Judged = since, h.affected(kernel && h.first.Boot == h.last.Boot)
			c.Changed = append(c.Changed, &h.HostUse)
		}
	}
	for _, h := range st.unchanged {
		c.Unchanged = append(c.Unchanged, &h.HostUse)
	}
	found, peers := c.Judge()
	next := gate.Resources{Excess: last.Excess, Recovered: last.Recovered, Compared: st.coverage(peers, last.Compared)}
	switch {
	case last.Excess == nil && found != nil:
		next.Excess, next.Recovered = found, false
	case last.Excess != nil && c.Recovered(last.Excess):
		next.Excess, next.Recovered = found, found == nil
	}
	return next
}

// coverage returns the widest comparison of each wave so far.
func (st *study) coverage(peers map[fleet.HostID]int, last map[int]gate.Coverage) map[int]gate.Coverage {
	all := map[int]gate.Coverage{}
	for _, h := range st.changed {
		if n := peers[h.Host]; n > 0 {
			all[h.wave] = gate.Coverage{Changed: all[h.wave].Changed + 1, Unchanged: max(all[h.wave].Unchanged, n)}
		}
	}
	for wave, c := range last {
		all[wave] = gate.Coverage{Changed: max(all[wave].Changed, c.Changed), Unchanged: max(all[wave].Unchanged, c.Unchanged)}
	}
	return all
}
