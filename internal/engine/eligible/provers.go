package eligible

import (
	"cmp"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Provers are the working hosts of a policy that packages.from names. They may be read outside of the
// event loop, by one goroutine.
type Provers struct {
	// lists has the oldest known refresh of each list, in Unix seconds, or 0.
	lists map[*packages.List]int64
	// failed has the versions that a host has undone by itself.
	failed map[packages.Release]bool
	// unknown is set if a host has yet to send its list.
	unknown bool
	// byPlatform is filled on first use.
	byPlatform map[packages.Platform]*provable
}

// provable is what the provers of one platform would install.
type provable struct {
	// wanted has the sources with a pending update, and whether the policy takes it.
	wanted map[string]bool
	// coming has the versions that the policy takes.
	coming    map[packages.Release]bool
	refreshed int64
}

// ProversOf returns the hosts on which a policy can prove updates.
func ProversOf(s *state.State, v *inventory.Inventory, p *policy.Policy, now time.Time) *Provers {
	out := NewProvers()
	for _, h := range v.ByID {
		out.Add(s, v, p, h, now)
	}
	return out
}

// NewProvers returns provers without hosts.
func NewProvers() *Provers {
	return &Provers{lists: map[*packages.List]int64{}, failed: map[packages.Release]bool{}}
}

// Add adds a host if the policy can prove updates on it.
func (x *Provers) Add(s *state.State, v *inventory.Inventory, p *policy.Policy, h *inventory.HostStatus, now time.Time) {
	if !p.Select.Matches(h.Labels) || now.Sub(h.Heard) > offlineVoter || !mayAct(h) {
		return
	}
	if decided := s.Decided(h.ID); decided != nil {
		for _, rejected := range decided.Rejected {
			x.failed[rejected.Release] = true
		}
	}
	switch l := v.Updates.List(h.Report.Updates.Digest); {
	case h.Report.Boot != "" && !h.Report.Can(wire.ActionPackages):
	case l != nil:
		x.lists[l] = oldestKnown(x.lists[l], h.Report.Updates.ListsAt)
	case h.Report.Updates.Error == "":
		x.unknown = true
	}
}

func oldestKnown(a, b int64) int64 { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// Gap returns why the hosts cannot prove an update of a source package, or "" if they may. filter is that of
// their policy. A list from before freshAfter does not show that its host has no such update.
func (x *Provers) Gap(filter *Filter, on packages.Platform, source string, freshAfter time.Time) string {
	if why := x.PlatformGap(filter, on); why != "" || x.unknown {
		return why
	}
	hosts := x.byPlatform[on.Major()]
	switch wanted, pending := hosts.wanted[source]; {
	case wanted:
		return ""
	case pending:
		return "it leaves the update out, or its hosts exclude the package"
	case hosts.refreshed != 0 && hosts.refreshed < freshAfter.Unix():
		return ""
	}
	return "none of its hosts has the update pending"
}

// Await reports whether a version is pending on one of the hosts, has failed on none, and their policy takes it. x may be nil.
func (x *Provers) Await(filter *Filter, on packages.Platform, release packages.Release) bool {
	if x == nil || x.failed[release] {
		return false
	}
	if x.byPlatform == nil {
		x.read(filter)
	}
	hosts := x.byPlatform[on.Major()]
	return hosts != nil && hosts.coming[release]
}

// PlatformGap returns why the hosts can prove nothing for a platform, or "".
func (x *Provers) PlatformGap(filter *Filter, on packages.Platform) string {
	if x.byPlatform == nil {
		x.read(filter)
	}
	if x.unknown || x.byPlatform[on.Major()] != nil {
		return ""
	}
	return "it has no working host with " + on.Major().String()
}

func (x *Provers) read(filter *Filter) {
	x.byPlatform = map[packages.Platform]*provable{}
	for l, refreshed := range x.lists {
		on := l.Platform.Major()
		if x.byPlatform[on] == nil {
			x.byPlatform[on] = &provable{wanted: map[string]bool{}, coming: map[packages.Release]bool{}}
		}
		hosts, excluded := x.byPlatform[on], filter.policy.Packages.ExcludedSources(l)
		hosts.refreshed = oldestKnown(hosts.refreshed, refreshed)
		for i := range l.Updates {
			u := &l.Updates[i]
			if source := u.Release().Source(); u.Installed != "" && !hosts.coming[u.Release()] {
				taken := !u.Held && !excluded[source] && filter.Match(l.Platform, u, filter.data.IsSecurity(l.Platform, u)).Selected()
				hosts.coming[u.Release()] = taken
				hosts.wanted[source] = hosts.wanted[source] || taken
			}
		}
	}
}

// Unprovable returns the sources of the pending updates that a policy wants, but that the policy of its
// packages.from cannot prove, by cause. A platform that the latter lacks is a cause even without updates.
func Unprovable(s *state.State, v *inventory.Inventory, p, from *policy.Policy, now time.Time) map[string][]string {
	provers, theirs, own, proofs := ProversOf(s, v, from, now), FilterOf(v, from), FilterOf(v, p), proofsFor(s, p, now)
	var testing []packages.Release
	for _, r := range s.Active() {
		if r.ProvesFor() == from.Name && !r.PastItsWaves() {
			testing = append(testing, r.Releases()...)
		}
	}
	out := map[string][]string{}
	for l := range ProversOf(s, v, p, now).lists {
		if why := provers.PlatformGap(theirs, l.Platform); why != "" && out[why] == nil {
			out[why] = []string{}
		}
		excluded := p.Packages.ExcludedSources(l)
		for i := range l.Updates {
			u := &l.Updates[i]
			source := u.Release().Source()
			wanted := !u.Held && !excluded[source] && own.Match(l.Platform, u, v.Updates.IsSecurity(l, u)).Selected()
			if !wanted || !proofs.Since(l.Platform, u.Release(), false).IsZero() || slices.Contains(testing, u.Release()) {
				continue
			}
			if why := provers.Gap(theirs, l.Platform, source, time.Time{}); why != "" && !slices.Contains(out[why], source) {
				out[why] = append(out[why], source)
			}
		}
	}
	return out
}
