package view

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/engine/tally"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Roster lists the hosts of a rollout from the engine's state. It is valid only in the event loop.
type Roster struct {
	State   *state.State
	View    *index.View
	Rollout *rollout.Rollout
	Now     time.Time
	// Enrolled returns the name and labels of any host that was ever enrolled, even a revoked one.
	Enrolled func(fleet.HostID) (string, fleet.Labels)
	// Part is the hosts to list.
	Part Part
}

// Part is a share of the hosts that may belong to a rollout. It stays valid while the event loop goes on.
type Part struct {
	ids    []fleet.HostID
	former []rollout.Member // of an aborted or reverted rollout
}

// Len returns the most hosts that the part can yield.
func (p Part) Len() int { return len(p.ids) + len(p.former) }

// Parts divides the hosts into parts of at most size.
func (x Roster) Parts(size int) (parts []Part) {
	if x.Rollout.Phase.Ending() {
		for former := range slices.Chunk(tally.Members(x.State, x.View.Inventory, x.Rollout, x.Now), size) {
			parts = append(parts, Part{former: former})
		}
		return parts
	}
	for ids := range slices.Chunk(x.View.Hosts(), size) {
		parts = append(parts, Part{ids: ids})
	}
	return parts
}

// All yields the rollout's hosts in the part with their labels, without the reasons why they wait.
func (x Roster) All() Members {
	r, now := x.Rollout, x.Now
	if x.Part.former != nil {
		return x.former()
	}
	return func(yield func(api.RolloutHost, fleet.Labels) bool) {
		hosts := x.View.Read(x.State, now).Index.Hosts
		for _, id := range x.Part.ids {
			i, enrolled := x.View.Place(id)
			if !enrolled {
				continue
			}
			seen, h := hosts[i].Status, hosts[i].Decided
			m := api.RolloutHost{ID: string(seen.ID), Name: seen.Name, Phase: api.HostWaiting}
			switch {
			case h != nil && h.Rollout == r.ID:
				m = currentMember(r, h, seen)
				m.Code = string(explain.MemberCode(h, r.HostPhase(h.Phase, h.Wave), seen, now))
				m.Reason = explain.NoteOffline(m.Reason, h, r.HostPhase(h.Phase, h.Wave), seen, now)
			case x.State.Taken(h, r), x.State.Stands(h, h.In(r.ID), &seen.Report) && h.LostPatch(seen.Report) == "":
				m = currentMember(r, new(h.SeenBy(r.ID)), seen)
				m.Code = string(tally.PhaseCode(rollout.HostPhase(m.Phase)))
			case !r.Policy.Select.Matches(seen.Labels):
				continue
			}
			x.noteOfflineInRevert(&m, seen)
			if !yield(m, seen.Labels) {
				return
			}
		}
	}
}

// ExplainWaits adds the reason to the rows of waiting hosts, unless the rollout has admitted them since they were listed.
func (x Roster) ExplainWaits(rows []*api.RolloutHost) {
	if x.Rollout.Phase.Ending() {
		return
	}
	waits := explain.NewWaits(x.View.Read(x.State, x.Now), x.Rollout)
	for _, m := range rows {
		if id := fleet.HostID(m.ID); !x.State.Taken(x.State.Decided(id), x.Rollout) {
			e := waits.Of(id)
			m.Wave, m.Reason, m.Code = e.Wave, e.Reason, string(e.Code)
		}
	}
}

// currentMember describes a host that the rollout took last.
func currentMember(r *rollout.Rollout, h *state.Host, seen *inventory.HostStatus) api.RolloutHost {
	phase := r.HostPhase(h.Phase, h.Wave)
	m := api.RolloutHost{ID: string(seen.ID), Name: seen.Name, Wave: r.Waves[h.Wave].Name, Phase: api.HostPhase(phase), Reason: h.Reason}
	m.Rebooted = rebooted(explain.Rebooted(h, &seen.Report))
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
	r := x.Rollout
	return func(yield func(api.RolloutHost, fleet.Labels) bool) {
		for _, m := range x.Part.former {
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
			x.noteOfflineInRevert(&row, x.View.Host(m.Host))
			if !yield(row, labels) {
				return
			}
		}
	}
}

// noteOfflineInRevert marks an offline host that a revert has not finished. seen is nil for a revoked host.
func (x Roster) noteOfflineInRevert(m *api.RolloutHost, seen *inventory.HostStatus) {
	if seen == nil || reason.Code(m.Code) == reason.HostOffline {
		return
	}
	note := explain.OfflineInRevert(x.Rollout, rollout.HostPhase(m.Phase), seen, x.Now)
	if note == "" {
		return
	}
	if m.Reason != "" {
		note += "; " + m.Reason
	}
	m.Reason, m.Code = note, string(reason.HostOffline)
}

// AddTimes adds when each host started and finished. A host that finished stays done after a later
// rollout takes it.
func (x Roster) AddTimes(rows []api.RolloutHost) {
	r, position := x.Rollout, tally.Positions(x.State, x.Rollout)
	for i := range rows {
		row := &rows[i]
		m, admitted := position(fleet.HostID(row.ID))
		if admitted && row.Phase == api.HostWaiting && r.Phase == rollout.PhaseComplete && m.Phase == rollout.Done {
			row.Phase, row.Wave, row.Code, row.Reason = api.HostDone, r.Waves[m.Wave].Name, "", ""
		}
		if admitted && row.Phase != api.HostWaiting {
			row.Started, row.Finished = m.Started.UTC(), m.Finished.UTC()
		}
	}
}
