package query

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/clock"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/contact"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/scope"
	"github.com/afloat-project/afloat/internal/server/view"
)

// Hosts lists the hosts that match, by id. Revoked ones are left out.
func (s *Service) Hosts(ctx context.Context, sel fleet.Selector) ([]api.Host, error) {
	var found []*api.Host // a growing slice of values would be copied in the event loop
	at := s.clock.Read()
	err := s.loop.Walk(ctx, func(f *loop.Fleet, h *contact.Host) {
		if sel.Matches(h.Status().Labels) {
			found = append(found, new(s.show(f, h, at)))
		}
	})
	out := make([]api.Host, len(found))
	for i, h := range found {
		out[i] = *h
	}
	return out, err
}

// show is a copy for people, whose clocks are on the wall.
func (s *Service) show(f *loop.Fleet, h *contact.Host, at clock.Reading) api.Host {
	out := api.Host{ID: string(h.ID()), Name: h.Name(), Labels: contact.LabelsOf(h.Registration(), s.shard), Mode: api.Mode(h.Registration().Mode), Joined: h.Registration().Joined,
		Seen: at.Shown(h.Seen()), Silent: h.Offline(at.Now), Revoked: h.Registration().Revoked, LockedSince: h.Registration().Locked, EphemeralSeconds: int64(h.Registration().Ephemeral / time.Second)}
	if p := h.Registration().Pause; p != nil {
		out.Pause = new(api.HostPause(*p))
	}
	out.TimedOut = h.Registration().TimedOut()
	if since := f.Hosts.SharedSince(h.ID()); !since.IsZero() {
		out.SharedSince = at.Shown(since)
	}
	if d := f.State.Decided(h.ID()); d != nil && d.Quarantine != nil {
		out.QuarantinedSince = d.Quarantine.Since
	}
	if h.HasReported() {
		out.Report, out.Facts = view.ListedReport(h.Status().Report), h.Status().Report.Selectable().Map()
	}
	if d := f.State.Decided(h.ID()); d != nil && d.Act != nil && (d.Phase == rollout.Performing || h.Status().Report.Phase == wire.PhasePerforming) {
		out.Action, out.PhaseLabel = api.Action(d.Act.Action), d.Label(rollout.Performing)
	}
	for _, l := range h.Status().Report.Live {
		out.Patches = append(out.Patches, patchName(f, l))
	}
	return out
}

// patchName is that of a live patch's set, or of its module if the catalog does not have it.
func patchName(f *loop.Fleet, l wire.LivePatch) string {
	return cmp.Or(f.Inventory.Catalog[l.Bundle].Manifest.Name, l.Name)
}

// Host returns the host with that ID or name. A revoked host is found only by its ID.
func (s *Service) Host(ctx context.Context, name string) (api.Host, error) {
	id, err := s.loop.FindHost(ctx, name)
	if err != nil {
		return api.Host{}, err
	}
	return loop.Look(ctx, s.loop, func(f *loop.Fleet) (api.Host, error) { return s.show(f, f.Hosts.Host(id), s.clock.Read()), nil })
}

// HostsAfter returns up to limit selected hosts whose ID is greater than after, ordered by ID.
func (s *Service) HostsAfter(ctx context.Context, sel fleet.Selector, after fleet.HostID, limit int) ([]api.Host, error) {
	rest := func(f *loop.Fleet) ([]fleet.HostID, int) {
		i, _ := slices.BinarySearch(f.Inventory.Hosts(), after)
		return f.Inventory.Hosts()[i:], loop.HostsPerStep
	}
	out, sc := []api.Host{}, scope.Of(ctx)
	err := loop.StepWhile(ctx, s.loop, rest, func(f *loop.Fleet, id fleet.HostID) bool {
		if len(out) >= limit {
			return false
		}
		if h := f.Hosts.Host(id); id > after && h.In(sc) && h.Enrolled() && sel.Matches(h.Status().Labels) {
			out = append(out, s.show(f, h, s.clock.Read()))
		}
		return true
	})
	return out, err
}

// SelectHosts implements hosthistory.Hosts. A revoked host keeps its last labels.
func (s *Service) SelectHosts(ctx context.Context, sel fleet.Selector, among []fleet.HostID) (map[fleet.HostID]bool, error) {
	return loop.Look(ctx, s.loop, func(f *loop.Fleet) (map[fleet.HostID]bool, error) {
		enrolled, sc := map[fleet.HostID]bool{}, scope.Of(ctx)
		for _, id := range among {
			if h := f.Hosts.Host(id); h.In(sc) && sel.Matches(h.Status().Labels) {
				enrolled[id] = h.Enrolled()
			}
		}
		return enrolled, nil
	})
}

// Running groups the selected hosts by what they run, the largest groups first.
func (s *Service) Running(ctx context.Context, sel fleet.Selector) ([]api.HostGroup, error) {
	groups := map[[9]string]*api.HostGroup{}
	err := s.loop.Walk(ctx, func(f *loop.Fleet, h *contact.Host) {
		if !sel.Matches(h.Status().Labels) {
			return
		}
		r := &h.Status().Report
		vendor, shielded := r.Vendor.Value().CVEs, r.Shield.Effective()
		key := [...]string{r.Kernel.BuildID, r.Kernel.Version, r.Kernel.Release, r.Modules.Digest, r.Modules.Namespaces, strings.Join(r.Modules.Blocked, " "), strings.Join(f.Inventory.FixedLive(*r), " "), string(vendor), strings.Join(shielded, " ")}
		g := groups[key]
		if g == nil {
			live := slices.Compact(slices.Sorted(slices.Values(slices.Concat(f.Inventory.FixedLive(*r), vendor.List()))))
			g = &api.HostGroup{Kernel: api.Kernel(r.Kernel), Modules: api.Modules(r.Modules), Live: live, Shielded: shielded}
			g.Modules.Loaded = f.Hosts.Modules(r.Modules.Digest)
			groups[key] = g
		}
		g.Hosts = append(g.Hosts, h.Name())
		g.NextKernels = appendNew(g.NextKernels, r.Pending.Kernel)
		for _, l := range r.Live {
			g.Bundles = appendNew(g.Bundles, api.Digest(l.Bundle))
		}
	})
	out := make([]api.HostGroup, 0, len(groups))
	for _, g := range groups {
		out = append(out, *g)
	}
	slices.SortFunc(out, func(a, b api.HostGroup) int {
		return cmp.Or(len(b.Hosts)-len(a.Hosts), strings.Compare(a.Hosts[0], b.Hosts[0]))
	})
	return out, err
}

// appendNew appends a value that is neither empty nor listed, up to a limit that hosts cannot inflate.
func appendNew[S ~string](list []S, value S) []S {
	if value == "" || len(list) == 64 || slices.Contains(list, value) {
		return list
	}
	return append(list, value)
}

// Exposure returns how long the selected hosts were exposed to a CVE.
func (s *Service) Exposure(ctx context.Context, id cve.ID, sel fleet.Selector) (api.Exposure, error) {
	return s.exposure.Of(ctx, id, sel)
}
