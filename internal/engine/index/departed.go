package index

import (
	"time"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// departs reports whether a host's going offline says nothing about a change: the host is ephemeral, or it
// announced that it was switched off.
func departs(seen *inventory.HostStatus) bool {
	return seen.Ephemeral || seen.Report.Going == wire.GoingOff
}

// excused reports whether the silence of a host that a rollout has leased is no crash. Beside those that depart,
// that is one whose package order came after it was last heard, because an agent reports before it installs.
func excused(r *rollout.Rollout, seen *inventory.HostStatus, h *state.Host, phase rollout.HostPhase) bool {
	switch {
	case phase == rollout.Reverting:
		return false
	case departs(seen):
		return GivesUpPlace(r, seen) || phase.Exposed() && r.CountIn(h.Wave, rollout.Soaking) != 1
	}
	return r.Policy.Target.Action == policy.Packages && phase == rollout.Admitted && seen.Heard.Before(h.Since) && seen.Report.Generation < h.Generation
}

// GivesUpPlace reports whether a departed host may make room for another. Only a package rollout takes it back when it returns.
func GivesUpPlace(r *rollout.Rollout, seen *inventory.HostStatus) bool {
	return seen.Ephemeral || r.Policy.Target.Action == policy.Packages
}

// GivenUpAt returns when a rollout stops waiting for a host of Watch.Departed. One that did not
// announce its shutdown has the time of a boot to come back with a crash report.
func GivenUpAt(r *rollout.Rollout, seen *inventory.HostStatus) time.Time {
	if seen.Report.Going == wire.GoingOff {
		return seen.Heard
	}
	return seen.Heard.Add(r.Policy.Timeouts.Boot)
}

// Deserted reports whether the rollout's open wave has no online host that has the change or is
// getting it. The soak of such a wave would prove nothing.
func (t *Moment) Deserted(r *rollout.Rollout) bool {
	wave, opened := r.Current()
	return opened && !t.Index.Any(func(x *Host) bool {
		p := x.Decided.In(r.ID)
		return p.Wave == wave && (p.Phase.Acting() || p.Phase == rollout.Soaking) && !inventory.Quiet(r, x.Status, t.Now)
	})
}

// awaitsReplacement reports whether only departed hosts are left in the open wave.
func (t *Moment) awaitsReplacement(r *rollout.Rollout) bool {
	w := t.Index.Watch[r.ID]
	if w == nil || len(w.Departed) == 0 {
		return false
	}
	wave, _ := r.Current()
	for _, id := range w.Departed {
		if t.State.Decided(id).Wave == wave {
			return t.Deserted(r)
		}
	}
	return false
}
