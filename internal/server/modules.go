package server

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// moduleDigests yields the digest of each host's loaded modules.
func (o *owner) moduleDigests(yield func(string) bool) {
	for _, h := range o.hosts {
		if !yield(h.status.Report.Modules.Digest) {
			return
		}
	}
}

// Running groups the selected hosts by what they run, the largest groups first.
func (s *Server) Running(ctx context.Context, sel fleet.Selector) ([]api.HostGroup, error) {
	groups := map[[9]string]*api.HostGroup{}
	err := s.walk(ctx, func(o *owner, h *host) {
		if !sel.Matches(h.status.Labels) {
			return
		}
		r := &h.status.Report
		vendor, shielded := r.Vendor.Value().CVEs, r.Shield.Effective()
		key := [...]string{r.Kernel.BuildID, r.Kernel.Version, r.Kernel.Release, r.Modules.Digest, r.Modules.Namespaces, strings.Join(r.Modules.Blocked, " "), strings.Join(o.view.FixedLive(*r), " "), string(vendor), strings.Join(shielded, " ")}
		g := groups[key]
		if g == nil {
			live := slices.Compact(slices.Sorted(slices.Values(slices.Concat(o.view.FixedLive(*r), vendor.List()))))
			g = &api.HostGroup{Kernel: api.Kernel(r.Kernel), Modules: api.Modules(r.Modules), Live: live, Shielded: shielded}
			g.Modules.Loaded = o.modules.List(r.Modules.Digest)
			groups[key] = g
		}
		g.Hosts = append(g.Hosts, h.reg.Name)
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
