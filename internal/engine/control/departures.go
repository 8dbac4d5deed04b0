package control

import (
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// departures stops waiting for hosts whose going offline is no crash. They stay counted in their
// wave, because each replacement restarts the soak. Only if no other host is left to soak do they
// make room for others.
func (t *turn) departures(r *rollout.Rollout, departed []fleet.HostID) {
	if len(departed) == 0 {
		return
	}
	open, _ := r.Current()
	deserted := r.Phase == rollout.PhaseRunning && t.Deserted(r)
	for _, id := range departed {
		switch h, seen := t.State.Decided(id), t.Inventory.Host(id); {
		case t.Now.Before(index.GivenUpAt(r, seen)) || t.full():
		case deserted && h.Wave == open && index.GivesUpPlace(r, seen):
			t.hosts++
			t.rec.Adopts = append(t.rec.Adopts, state.Adopt{Host: id, Generation: h.Generation + 1, Live: inventory.Enabled(seen.Report.Live), Departed: true})
		case h.Phase.Acting():
			t.lose(r, h, seen, state.Move{Reason: whyDeparted(seen), Gone: true})
		}
	}
}

// makesRoom reports whether a removed ephemeral host must give its place in the open wave to another.
func (t *turn) makesRoom(id fleet.HostID, h *state.Host) bool {
	r := t.State.Rollout(h.Rollout)
	if r == nil || !t.Inventory.Departed[id] || r.Phase != rollout.PhaseRunning {
		return false
	}
	open, _ := r.Current()
	return h.Wave == open && t.Deserted(r)
}

// rejoins reports whether a host is back that has given up its place with updates installed, and records that.
func (t *turn) rejoins(seen *inventory.HostStatus, h *state.Host) bool {
	if h == nil || h.Departed == nil {
		return false
	}
	isBack := !seen.Unheard && seen.Report.Going == "" && seen.Heard.After(h.Since)
	if !isBack {
		return false
	}
	t.event(state.UpdateEvent{Kind: state.HostRejoined, Rollout: h.Departed.Rollout, Host: seen.ID})
	return true
}

func whyDeparted(seen *inventory.HostStatus) string {
	if seen.Ephemeral || seen.Report.Going != "" {
		return "the host was shut down"
	}
	return "the host went offline before its order reached it"
}
