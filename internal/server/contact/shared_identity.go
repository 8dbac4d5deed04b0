package contact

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

// SessionOf returns the session of a request from its reply subject, _INBOX_HOST.SESSION.REQUEST.
// The NATS client chooses the middle part for each connection object, so this works for agents of
// every release. A cluster's relay puts its own name in front.
func SessionOf(id fleet.HostID, reply string) inventory.Session {
	_, rest, _ := strings.Cut(reply, wire.InboxPrefix(id)+".")
	session, _, found := strings.Cut(rest, ".")
	if !found {
		return 0
	}
	sum := fnv.New64a()
	sum.Write([]byte(session))
	return inventory.Session(sum.Sum64())
}

// Receive takes a report, unless it may come from a copy of the host: see inventory.Machines.
func (c *Roster) Receive(h *Host, from inventory.Session, r wire.Report, now time.Time) {
	id := h.reg.Host
	m := c.machines[id]
	second := from != 0 && h.session != 0 && from != h.session
	if m == nil && second && h.reg.Revoked.IsZero() {
		m = inventory.NewMachines(h.session, h.status.Report, h.told)
		c.machines[h.reg.Host] = m
	}
	counts := true
	switch {
	case from == 0:
	case m == nil:
		h.session = from
	default:
		counts = m.Report(from, r, now)
		mayLackPermit := counts && c.loop.Permitted(c.state.Desired(id).Rollout, id)
		needsProbe := !counts && m.SharedSince().IsZero()
		if second && (mayLackPermit || needsProbe) {
			c.Nudge(id)
		}
		c.noteMachines(h, m)
	}
	if counts {
		c.Heard(id, r, now)
	}
}

// Asked notes a request for orders, and reports whether its sender may have a permit.
// A changed host's request is a sign of life only if its session has reported. Otherwise it could end a soak before the report of a crash counts.
func (c *Roster) Asked(id fleet.HostID, from inventory.Session, now time.Time) bool {
	h := c.hosts[id]
	if h == nil {
		return false
	}
	if m := c.machines[id]; m != nil {
		m.Asked(from, now)
		c.noteMachines(h, m)
	}
	reported := from == 0 || from == h.session
	neverChanged := h.session == 0 && c.state.Decided(id) == nil // it has no soak to end
	if reported || neverChanged {
		c.inventory.Heard(id, now)
	}
	return reported || h.session == 0
}

// noteMachines applies what is known of a host's machines.
func (c *Roster) noteMachines(h *Host, m *inventory.Machines) {
	id, shared := h.reg.Host, !m.SharedSince().IsZero()
	h.session = m.Current()
	if crashes := m.FalseCrashes(h.falseCrashes); !slices.Equal(crashes, h.falseCrashes) {
		h.falseCrashes, c.unsaved[id] = crashes, true
	}
	if copies := m.Copies(h.copies); !slices.Equal(copies, h.copies) {
		h.copies, c.unsaved[id] = copies, true
	}
	if shared == h.status.Shared {
		return
	}
	c.inventory.SetShared(id, shared)
	c.unsaved[id] = true
	c.loop.Wake()
	c.Nudge(id)
	e := audit.Entry{Who: audit.ServerActor(), What: "host.unshared", Target: string(id), Outcome: audit.Done,
		Reason: "only one machine uses the identity of " + h.reg.Name + " now"}
	if shared {
		e.What, e.Reason = "host.shared", "several machines use the identity of "+h.reg.Name+"; it gets no orders"
	}
	c.log.Warn(e.Reason, "host", id)
	if !c.recorder.Note(func() {}, e) {
		c.log.Error("cannot add the change of a shared identity to the audit log", "host", id)
	}
}

// ProbeMachines finds out which machines of each host with several sessions still run.
func (c *Roster) ProbeMachines(now time.Time) {
	if len(c.machines) == 0 || now.Sub(c.probed) < inventory.ProbeEvery {
		return
	}
	c.probed = now
	for id, m := range c.machines {
		h := c.hosts[id]
		probe := m.Probe(now)
		c.noteMachines(h, m)
		if probe.Rebooted && !slices.Contains(h.copies, probe.Successor.Boot) {
			h.falseCrashes = slices.DeleteFunc(slices.Clone(h.falseCrashes), func(id string) bool {
				return slices.ContainsFunc(probe.Successor.Crashes, func(c wire.Crash) bool { return c.ID == id && c.Boot == h.status.Report.Boot })
			})
		}
		if probe.Successor != nil {
			c.Heard(id, *probe.Successor, now)
		}
		if probe.Nudge {
			c.Nudge(id)
		}
		if probe.Done {
			delete(c.machines, id)
		}
	}
}

// withoutFalseCrashes returns the crashes of a report that no copy of the host has made up.
func (h *Host) withoutFalseCrashes(all []wire.Crash) []wire.Crash {
	if len(h.falseCrashes) == 0 {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), func(c wire.Crash) bool { return slices.Contains(h.falseCrashes, c.ID) })
}

// resumeShared keeps the identities that were shared before the server's start from getting orders.
func (c *Roster) resumeShared(reports []store.LastReport) {
	for i := range reports {
		r := &reports[i]
		h := c.hosts[r.Report.Host]
		if h == nil {
			continue
		}
		h.falseCrashes, h.copies = r.FalseCrashes, r.Copies
		if !r.SharedSince.IsZero() && h.reg.Revoked.IsZero() {
			c.machines[h.reg.Host] = inventory.ResumeShared(h.status.Report, r.SharedSince, c.loop.LastTurn())
			c.inventory.SetShared(h.reg.Host, true)
		}
	}
}
