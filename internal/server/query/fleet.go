package query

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
	"github.com/afloat-project/afloat/internal/server/contact"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/reports"
	"github.com/afloat-project/afloat/internal/server/scope"
	"github.com/afloat-project/afloat/internal/server/standing"
	"github.com/afloat-project/afloat/internal/server/view"
)

func summaryOf(f *loop.Fleet, h *contact.Host, now time.Time) view.SummaryHost {
	offline := h.Offline(now)
	if h.Status().Pause != nil { // its troubles wait for the end of the pause
		return view.SummaryHost{ID: string(h.ID()), Name: h.Name(), Kernel: h.Status().Report.Kernel.Release, Live: cmp.Or(liveOn(f, h), "none"), Paused: true}
	}
	return view.SummaryHost{ID: string(h.ID()), Name: h.Name(), Kernel: h.Status().Report.Kernel.Release, Live: cmp.Or(liveOn(f, h), "none"), Decided: f.State.Decided(h.ID()),
		Observing: h.Observing(),
		Offline:   offline && !leavesQuietly(h, now), Harmed: gate.Harmed(h.Status().Report), CannotReturn: explain.CannotReturn(&h.Status().Report) && !offline}
}

// leavesQuietly reports whether the absence of a host needs no attention, because it is about to be removed.
// After a restore, one that may have been cut off for weeks has all of its limit again.
func leavesQuietly(h *contact.Host, now time.Time) bool {
	limit := h.Registration().Ephemeral
	overdue := !h.Seen().IsZero() && now.Sub(h.Seen()) > limit+24*time.Hour
	return limit > 0 && (!overdue || h.Status().Ended())
}

// liveOn returns the names of the host's live patches, or "" for none.
func liveOn(f *loop.Fleet, h *contact.Host) string {
	var names []string
	for _, l := range h.Status().Report.Live {
		if l.Enabled {
			names = append(names, patchName(f, l))
		}
	}
	return strings.Join(names, ", ")
}

// HostList returns a snapshot of the hosts in the context's scope. previous may be nil.
func (s *Service) HostList(ctx context.Context, previous *view.Snapshot) (*view.Snapshot, error) {
	var advisories *advisory.Data
	ids, err := loop.Look(ctx, s.loop, func(f *loop.Fleet) ([]fleet.HostID, error) {
		advisories = f.Inventory.Updates.Advisories
		return f.Inventory.Hosts(), nil
	})
	if err != nil {
		return nil, err
	}
	verdicts, survey := s.newNeeds(len(ids)), s.exposure.Survey(len(ids))
	list, buffer := view.NewBuilder(), make([]view.Host, 0, min(len(ids), loop.HostsPerStep))
	for part := range slices.Chunk(ids, loop.HostsPerStep) {
		hosts, err := loop.Look(ctx, s.loop.WithIndex(nil), func(f *loop.Fleet) ([]view.Host, error) {
			return s.copyHosts(f, buffer, verdicts, survey, f.Hosts.In(scope.Of(ctx), part)), nil
		})
		if err != nil {
			return nil, err
		}
		list.Add(hosts)
	}
	if err := s.addProspects(ctx, verdicts); err != nil {
		return nil, err
	}
	return list.Judge(verdicts.Verdicts()).Expose(survey.Hosts()).Snapshot(advisories, s.cves(), previous), nil
}

func (s *Service) copyHosts(f *loop.Fleet, out []view.Host, verdicts *standing.Snapshot, survey *reports.Survey, ids []fleet.HostID) []view.Host {
	at := s.clock.Read()
	verdicts.BeginPart(f.State, f.Index, ids, at.Now)
	for _, id := range ids {
		h, seen, decided := f.Hosts.Host(id), f.Inventory.Host(id), f.State.Decided(id)
		if h == nil || seen == nil { // revoked meanwhile
			continue
		}
		verdicts.AddHost(f.State, f.Inventory, seen)
		survey.Add(f.Inventory, seen)
		r := &h.Status().Report
		c := view.Host{ID: id, Name: h.Name(), Labels: seen.Labels, Seen: at.Shown(h.Seen()), Offline: h.Offline(at.Now),
			Observing: h.Observing(), Paused: seen.Pause != nil, Quarantined: decided != nil && decided.Quarantine != nil,
			Live: liveOn(f, h), Kernel: r.Kernel, Modules: r.Modules, Fixed: f.Inventory.FixedLive(*r), Vendor: r.Vendor, List: f.Inventory.Updates.Dated(r.Updates.Digest)}
		c.Stale, c.Ephemeral = needs.UnknownOf(f.Inventory, seen, at.Now).Code != "", seen.Ephemeral
		c.Shielded = r.Shield.Effective()
		c.Modules.Loaded = f.Hosts.Modules(r.Modules.Digest)
		out = append(out, c)
	}
	return out
}

// HostNames returns the names of those IDs that belong to a host in the context's scope, including revoked hosts.
func (s *Service) HostNames(ctx context.Context, ids []string) (map[string]string, error) {
	return loop.Ask(ctx, s.loop, func(f *loop.Fleet) (map[string]string, error) {
		names := map[string]string{}
		for _, id := range ids {
			if h := f.Hosts.Host(fleet.HostID(id)); h.In(scope.Of(ctx)) {
				names[id] = h.Name()
			}
		}
		return names, nil
	})
}
