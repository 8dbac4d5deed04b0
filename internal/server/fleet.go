package server

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/needs"
	"github.com/afloat-project/afloat/internal/model/advisory"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/catalog"
	"github.com/afloat-project/afloat/internal/server/scope"
	"github.com/afloat-project/afloat/internal/server/view"
)

func (o *owner) summaryOf(h *host, now time.Time) view.SummaryHost {
	offline := o.offline(h, now)
	return view.SummaryHost{ID: string(h.reg.Host), Name: h.reg.Name, Kernel: h.status.Report.Kernel.Release, Live: cmp.Or(o.liveOn(h), "none"), Decided: o.state.Decided(h.reg.Host),
		Observing: h.observing(),
		Offline:   offline && h.reg.Ephemeral == 0, Harmed: gate.Harmed(h.status.Report), CannotReturn: explain.CannotReturn(&h.status.Report) && !offline}
}

// liveOn returns the names of the host's live patches, or "" for none.
func (o *owner) liveOn(h *host) string {
	var names []string
	for _, l := range h.status.Report.Live {
		if l.Enabled {
			names = append(names, o.patchName(l))
		}
	}
	return strings.Join(names, ", ")
}

// HostList returns a snapshot of the hosts in the context's scope. previous may be nil.
func (s *Server) HostList(ctx context.Context, previous *view.Snapshot) (*view.Snapshot, error) {
	var advisories *advisory.Data
	ids, err := look(ctx, s, func(o *owner) ([]fleet.HostID, error) {
		advisories = o.view.Updates.Advisories
		return o.view.Hosts(), nil
	})
	if err != nil {
		return nil, err
	}
	verdicts := s.newNeeds()
	list, buffer := view.NewBuilder(), make([]view.Host, 0, min(len(ids), hostsPerStep))
	for part := range slices.Chunk(ids, hostsPerStep) {
		hosts, err := look(ctx, s, func(o *owner) ([]view.Host, error) {
			return o.copyHosts(buffer, verdicts, o.hostsIn(scope.Of(ctx), part)), nil
		})
		if err != nil {
			return nil, err
		}
		list.Add(hosts)
	}
	if err := s.addProspects(ctx, verdicts); err != nil {
		return nil, err
	}
	return list.Judge(verdicts.Verdicts()).Snapshot(advisories, s.CVEs(), previous), nil
}

func (o *owner) copyHosts(out []view.Host, verdicts *catalog.Snapshot, ids []fleet.HostID) []view.Host {
	at := o.server.clock.Read()
	verdicts.BeginPart(o.state, o.view, ids, len(o.view.ByID), at.Now)
	for _, id := range ids {
		h, seen, decided := o.hosts[id], o.view.Host(id), o.state.Decided(id)
		if h == nil || seen == nil { // revoked meanwhile
			continue
		}
		verdicts.AddHost(o.state, o.view.Inventory, seen)
		r := &h.status.Report
		c := view.Host{ID: id, Name: h.reg.Name, Labels: seen.Labels, Seen: at.Shown(h.seen), Offline: o.offline(h, at.Now),
			Observing: h.observing(), Quarantined: decided != nil && decided.Quarantine != nil,
			Live: o.liveOn(h), Kernel: r.Kernel, Modules: r.Modules, Fixed: o.view.FixedLive(*r), Vendor: r.Vendor, List: o.view.Updates.Dated(r.Updates.Digest)}
		c.Stale, c.Ephemeral = needs.UnknownOf(o.view.Inventory, seen, at.Now).Code != "", seen.Ephemeral
		c.Shielded = r.Shield.Effective()
		c.Modules.Loaded = o.modules.List(r.Modules.Digest)
		out = append(out, c)
	}
	return out
}

// observing reports whether the server or the host itself keeps the agent in observe mode.
func (h *host) observing() bool {
	// A host with a shared identity is told to observe, and no change of its mode would help.
	byItself := !h.told.IsZero() && h.status.Report.Mode != fleet.ModeAct && !h.status.Shared
	return !h.reg.Agentless() && (h.reg.Mode != fleet.ModeAct || byItself)
}

// HostNames returns the names of those IDs that belong to a host in the context's scope, including revoked hosts.
func (s *Server) HostNames(ctx context.Context, ids []string) (map[string]string, error) {
	return ask(ctx, s, func(o *owner) (map[string]string, error) {
		names := map[string]string{}
		for _, id := range ids {
			if h := o.hosts[fleet.HostID(id)]; h.in(scope.Of(ctx)) {
				names[id] = h.reg.Name
			}
		}
		return names, nil
	})
}
