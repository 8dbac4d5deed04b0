package server

import (
	"hash/fnv"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/store"
)

// sessionOf returns the session of a request from its reply subject, _INBOX_HOST.SESSION.REQUEST.
// The NATS client chooses the middle part for each connection object, so this works for agents of
// every release. A cluster's relay puts its own name in front.
func sessionOf(id fleet.HostID, reply string) inventory.Session {
	_, rest, _ := strings.Cut(reply, wire.InboxPrefix(id)+".")
	session, _, found := strings.Cut(rest, ".")
	if !found {
		return 0
	}
	sum := fnv.New64a()
	sum.Write([]byte(session))
	return inventory.Session(sum.Sum64())
}

// receive takes a report, unless it may come from a copy of the host: see inventory.Machines.
func (o *owner) receive(id fleet.HostID, from inventory.Session, r wire.Report, now time.Time) error {
	h := o.hosts[id]
	if h == nil {
		return o.noteUnknown(id, r.Name, now)
	}
	m := o.machines[id]
	second := from != 0 && h.session != 0 && from != h.session
	if m == nil && second && h.reg.Revoked.IsZero() {
		m = inventory.NewMachines(h.session, h.status.Report, h.told)
		o.machines[h.reg.Host] = m
	}
	counts := true
	switch {
	case from == 0:
	case m == nil:
		h.session = from
	default:
		counts = m.Report(from, r, now)
		mayLackPermit := counts && o.permitted(o.state.Desired(id).Rollout, id)
		needsProbe := !counts && m.SharedSince().IsZero()
		if second && (mayLackPermit || needsProbe) {
			o.nudge(id)
		}
		o.noteMachines(h, m)
	}
	if counts {
		o.heard(id, r, now)
	}
	return nil
}

// asked notes a request for orders, and reports whether its sender may have a permit.
// A changed host's request is a sign of life only if its session has reported. Otherwise it could end a soak before the report of a crash counts.
func (o *owner) asked(id fleet.HostID, from inventory.Session, now time.Time) bool {
	h := o.hosts[id]
	if h == nil {
		return false
	}
	if m := o.machines[id]; m != nil {
		m.Asked(from, now)
		o.noteMachines(h, m)
	}
	reported := from == 0 || from == h.session
	neverChanged := h.session == 0 && o.state.Decided(id) == nil // it has no soak to end
	if reported || neverChanged {
		o.view.Heard(id, now)
	}
	return reported || h.session == 0
}

// noteMachines applies what is known of a host's machines.
func (o *owner) noteMachines(h *host, m *inventory.Machines) {
	id, shared := h.reg.Host, !m.SharedSince().IsZero()
	h.session = m.Current()
	if crashes := m.FalseCrashes(h.falseCrashes); !slices.Equal(crashes, h.falseCrashes) {
		h.falseCrashes, o.unsaved[id] = crashes, true
	}
	if copies := m.Copies(h.copies); !slices.Equal(copies, h.copies) {
		h.copies, o.unsaved[id] = copies, true
	}
	if shared == h.status.Shared {
		return
	}
	o.view.SetShared(id, shared)
	o.unsaved[id], o.dirty = true, true
	o.nudge(id)
	e := audit.Entry{Who: audit.ServerActor(), What: "host.unshared", Target: string(id), Outcome: audit.Done,
		Reason: "only one machine uses the identity of " + h.reg.Name + " now"}
	if shared {
		e.What, e.Reason = "host.shared", "several machines use the identity of "+h.reg.Name+"; it gets no orders"
	}
	o.log.Warn(e.Reason, "host", id)
	if !o.server.recorder.Note(func() {}, e) {
		o.log.Error("cannot add the change of a shared identity to the audit log", "host", id)
	}
}

// probeMachines finds out which machines of each host with several sessions still run.
func (o *owner) probeMachines(now time.Time) {
	if len(o.machines) == 0 || now.Sub(o.probed) < inventory.ProbeEvery {
		return
	}
	o.probed = now
	for id, m := range o.machines {
		h := o.hosts[id]
		probe := m.Probe(now)
		o.noteMachines(h, m)
		if probe.Rebooted && !slices.Contains(h.copies, probe.Successor.Boot) {
			h.falseCrashes = slices.DeleteFunc(slices.Clone(h.falseCrashes), func(id string) bool {
				return slices.ContainsFunc(probe.Successor.Crashes, func(c wire.Crash) bool { return c.ID == id && c.Boot == h.status.Report.Boot })
			})
		}
		if probe.Successor != nil {
			o.heard(id, *probe.Successor, now)
		}
		if probe.Nudge {
			o.nudge(id)
		}
		if probe.Done {
			delete(o.machines, id)
		}
	}
}

// withoutFalseCrashes returns the crashes of a report that no copy of the host has made up.
func (h *host) withoutFalseCrashes(all []wire.Crash) []wire.Crash {
	if len(h.falseCrashes) == 0 {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), func(c wire.Crash) bool { return slices.Contains(h.falseCrashes, c.ID) })
}

// sharedSince returns since when several machines use a host's identity, or the zero time.
func (o *owner) sharedSince(id fleet.HostID) time.Time {
	if m := o.machines[id]; m != nil {
		return m.SharedSince()
	}
	return time.Time{}
}

// lastReport returns what is stored of a host beside its registration.
func (o *owner) lastReport(h *host) store.LastReport {
	return store.LastReport{At: h.told, Report: h.status.Report, OfflineSince: h.offlineSince, SharedSince: o.sharedSince(h.reg.Host), FalseCrashes: h.falseCrashes, Copies: h.copies}
}

// resumeShared keeps the identities that were shared before the server's start from getting orders.
func (o *owner) resumeShared(reports []store.LastReport) {
	for i := range reports {
		r := &reports[i]
		h := o.hosts[r.Report.Host]
		if h == nil {
			continue
		}
		h.falseCrashes, h.copies = r.FalseCrashes, r.Copies
		if !r.SharedSince.IsZero() && h.reg.Revoked.IsZero() {
			o.machines[h.reg.Host] = inventory.ResumeShared(h.status.Report, r.SharedSince, o.looked)
			o.view.SetShared(h.reg.Host, true)
		}
	}
}
