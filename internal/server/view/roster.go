package view

import (
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Roster lists the hosts of a rollout from the engine's state.
type Roster struct {
	State   *state.State
	View    *index.View
	Rollout *rollout.Rollout
	Now     time.Time
	// Enrolled returns the name and labels of any host that was ever enrolled, even a revoked one.
	Enrolled func(fleet.HostID) (string, fleet.Labels)
}

// explained is how many waiting hosts of a rollout get their reason in a
// listing; `afloat explain host` gives it for any.
const explained = 100

// List returns the hosts that the rollout has taken or selects, by name and id.
func (x Roster) List() []api.RolloutHost {
	out, asked := []api.RolloutHost{}, 0
	for m := range x.All() {
		if asked < explained && x.ExplainWait(&m) {
			asked++
		}
		out = append(out, m)
	}
	return memberByName(out)
}

// All yields the hosts of a rollout with their labels, without the reasons why they wait.
func (x Roster) All() Members {
	r, now := x.Rollout, x.Now
	if r.Phase.Ending() {
		return x.former()
	}
	return func(yield func(api.RolloutHost, fleet.Labels) bool) {
		hosts := x.View.At(x.State, now).Index.Hosts // saves two map lookups per host
		for i := range hosts {
			seen, h := hosts[i].Status, hosts[i].Decided
			m := api.RolloutHost{ID: string(seen.ID), Name: seen.Name, Phase: api.HostWaiting}
			switch {
			case h != nil && h.Rollout == r.ID:
				m = currentMember(r, h, seen)
				m.Code = string(explain.MemberCode(h, r.HostPhase(h.Phase, h.Wave), seen, now))
				m.Reason = explain.NoteOffline(m.Reason, h, r.HostPhase(h.Phase, h.Wave), seen, now)
			case h != nil && x.State.RunsAgain(r, *h, seen.Report):
				m.Phase = api.HostDone
			case !r.Policy.Select.Matches(seen.Labels):
				continue
			}
			if !yield(m, seen.Labels) {
				return
			}
		}
	}
}

// ExplainWait adds the reason to a host that a rollout has yet to admit. It reports false for other hosts.
func (x Roster) ExplainWait(m *api.RolloutHost) bool {
	r, now := x.Rollout, x.Now
	if r.Phase.Ending() || m.Phase != api.HostWaiting || m.Wave != "" {
		return false
	}
	if e := explain.Explain(x.State, x.View, fleet.HostID(m.ID), now); e.Rollout == r.ID {
		m.Wave, m.Reason, m.Code = e.Wave, e.Reason, string(e.Code)
	} else if r.Phase == rollout.PhaseRunning { // a later one wants it too
		b := explain.WaitOf(x.View.At(x.State, now), r, fleet.HostID(m.ID))
		m.Reason, m.Code = b.Reason, string(b.Code)
	}
	return true
}

// currentMember describes a host that the rollout took last.
func currentMember(r *rollout.Rollout, h *state.Host, seen *inventory.HostStatus) api.RolloutHost {
	phase := r.HostPhase(h.Phase, h.Wave)
	m := api.RolloutHost{ID: string(seen.ID), Name: seen.Name, Wave: r.Waves[h.Wave].Name, Phase: api.HostPhase(phase), Reason: h.Reason}
	if phase == rollout.Performing && h.Act != nil {
		if m.PhaseLabel = h.Label(phase); h.Act.Action == wire.ActionShield {
			m.Phase = api.HostApplying // the value that earlier releases gave
		}
	}
	if m.Reason == "" && phase.Acting() && seen.Report.Generation == h.Generation {
		m.Reason = seen.Report.Reason // what the host itself waits for
	}
	return m
}

// former yields the hosts that an aborted or reverted rollout covered when it ended.
func (x Roster) former() Members {
	r, now := x.Rollout, x.Now
	all := explain.Members(x.State, x.View.Inventory, r, now)
	return func(yield func(api.RolloutHost, fleet.Labels) bool) {
		for _, m := range all {
			name, labels := x.Enrolled(m.Host)
			row := api.RolloutHost{ID: string(m.Host), Name: name, Phase: api.HostPhase(m.Phase), Reason: m.Reason}
			switch h, seen := x.State.Decided(m.Host), x.View.Host(m.Host); {
			case seen != nil && h != nil && h.Rollout == r.ID:
				row = currentMember(r, h, seen)
			case m.Had:
				row.Reason, row.Code = "already had "+r.Policy.Target.String(), string(reason.AlreadyApplied)
			case m.Phase != rollout.Waiting:
				row.Wave = r.Waves[m.Wave].Name
			}
			if !yield(row, labels) {
				return
			}
		}
	}
}

func memberByName(out []api.RolloutHost) []api.RolloutHost {
	slices.SortFunc(out, func(a, b api.RolloutHost) int {
		if c := strings.Compare(a.Name, b.Name); c != 0 {
			return c
		}
		return strings.Compare(a.ID, b.ID)
	})
	return out
}
