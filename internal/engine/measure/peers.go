package measure

import (
	"cmp"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/restart"
)

// Each changed host gets up to peersEach unchanged ones, chosen among the first maxCandidates.
const peersEach, maxCandidates = 6, 500

// choosePeers chooses the unchanged hosts that are most like the changed ones, and returns those that are new.
func (st *study) choosePeers(s *state.State, v *inventory.Inventory, r *rollout.Rollout, now time.Time) (started []fleet.HostID) {
	candidates := st.candidates(s, v, r, now)
	var ranked [][]*inventory.HostStatus
	for _, h := range slices.Backward(st.changed) {
		ranked = append(ranked, mostLike(v.Host(h.Host), candidates))
	}
	var chosen []*host
	for rank := range min(peersEach, len(candidates)) {
		for _, peers := range ranked {
			id := peers[rank].ID
			if len(chosen) == maxUnchanged || find(chosen, id) != nil {
				continue
			}
			h := find(st.unchanged, id)
			if h == nil {
				h, started = &host{HostUse: gate.HostUse{Host: id}}, append(started, id)
			}
			chosen = append(chosen, h)
		}
	}
	st.unchanged, st.needsPeers = chosen, false
	return started
}

// candidates returns hosts that the rollout selects and has not changed. The present peers come first, so that they win a tie.
func (st *study) candidates(s *state.State, v *inventory.Inventory, r *rollout.Rollout, now time.Time) (all []*inventory.HostStatus) {
	for _, h := range st.unchanged {
		all = append(all, v.Host(h.Host))
	}
	for _, id := range v.Hosts() {
		if len(all) == maxCandidates {
			break
		}
		seen := v.Host(id)
		if s.Decided(id).In(r.ID).Admitted() || !r.Policy.Select.Matches(seen.Labels) {
			continue
		}
		if !seen.Observes() && !seen.Offline(now) && find(st.unchanged, id) == nil && find(st.changed, id) == nil {
			all = append(all, seen)
		}
	}
	return all
}

// mostLike returns the candidates in the order of their likeness to a host.
func mostLike(h *inventory.HostStatus, candidates []*inventory.HostStatus) []*inventory.HostStatus {
	scores := make(map[fleet.HostID]int, len(candidates))
	for _, c := range candidates {
		scores[c.ID] = likeness(h, c)
	}
	return slices.SortedStableFunc(slices.Values(candidates), func(a, b *inventory.HostStatus) int { return cmp.Compare(scores[b.ID], scores[a.ID]) })
}

// likeness counts the services and labels that two hosts share. The same role outweighs them all.
func likeness(a, b *inventory.HostStatus) (score int) {
	if a.Report.Facts.Role == b.Report.Facts.Role {
		score = 1000
	}
	for key, value := range a.Labels {
		if b.Labels[key] == value {
			score++
		}
	}
	byName := func(s restart.Service, unit string) int { return cmp.Compare(s.Unit, unit) }
	for _, service := range a.Report.Services.List() {
		if _, shared := slices.BinarySearchFunc(b.Report.Services.List(), service.Unit, byName); shared {
			score++
		}
	}
	return score
}
