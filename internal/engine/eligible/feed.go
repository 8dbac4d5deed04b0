package eligible

import (
	"slices"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/shield"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// BundleOf returns the live patch that a policy has for a kernel: the frozen one if it follows a feed.
func BundleOf(s *state.State, v *inventory.Inventory, p *policy.Policy, id kernel.ID) (bundle.Digest, *Blocker) {
	s = s.Within(p.Select)
	if p.Target.Feed == "" {
		return BundleFor(s, v, p.Target.Name, id)
	}
	for d, e := range v.Catalog {
		if e.Manifest.Kernel != id || !p.Provides(d, e.Manifest) {
			continue
		}
		if why := Unusable(s, v, d); why != "" {
			return "", Blocked(KindBad, "the feed has a newer bundle", "%s", why).since(s.Reverted(d).Rollout, s.Reverted(d).At)
		}
		if x, suspect := RevertsOf(s, v).Suspect(d); suspect {
			return "", Blocked(KindBad, "the feed has a newer bundle", "patch set %s %s", e.Manifest.Name, x.Clause()).since(x.Rollout, x.At)
		}
		return d, nil
	}
	return "", Blocked(KindKernel, "a later rollout finds one", "feed %s had no bundle ready for kernel %s when the rollout started", p.Target.Feed, id.Name())
}

// OutsideFeed reports whether a rollout of a feed has frozen no bundle for the host's kernel.
func (e *Terms) OutsideFeed(h *inventory.HostStatus) bool {
	if e.Rollout.Policy.Target.Feed == "" {
		return false
	}
	b := e.choice(h.Report.Kernel).block
	return b != nil && b.Kind == KindKernel
}

// feedHost keeps a feed's bundle from replacing a newer one, or one from elsewhere whose fixes it lacks.
// The publisher may drop a fix of its own.
func feedHost(e *Terms, h *inventory.HostStatus, c *choice) *choice {
	runs := inventory.Enabled(h.Report.Live)
	if told := e.s.Decided(h.ID); told != nil && told.Live != "" && told.LostPatch(h.Report) == "" {
		runs = told.Live
	}
	now, known := e.v.Catalog[runs]
	const frees = "you revert that live patch, or the feed includes its fixes"
	switch {
	case runs != "" && !known:
		return &choice{block: Blocked(KindForeign, frees, "runs bundle %s, which is not on the server", runs.Short())}
	case now.Manifest.Kernel != h.Report.Kernel || Unusable(e.s, e.v, runs) != "":
		return c
	case e.v.CompareBundles(runs, c.live) >= 0:
		return has("already has " + now.Manifest.Name)
	case slices.ContainsFunc(e.v.Feeds[e.Rollout.Policy.Target.Feed].Bundles, func(b inventory.FeedBundle) bool { return b.Digest == runs }):
		return c
	}
	if FromFeed(e.s, e.decided(h), runs) { // the feed lists it no longer
		return c
	}
	if err := FeedLoses(e.v.Catalog[c.live].Manifest, now.Manifest); err != nil {
		return &choice{block: Blocked(KindRemedy, frees, "%v", err)}
	}
	return c
}

// FromFeed reports whether a host got a live patch from a policy that follows a feed.
func FromFeed(s *state.State, h *state.Host, runs bundle.Digest) bool {
	by := s.PatchedBy(h, runs)
	return by != nil && by.Policy.Target.Feed != ""
}

// FeedLoses returns an error if a feed's live patch lacks a fix of one from elsewhere.
func FeedLoses(next, running bundle.Manifest) error {
	if len(running.CVEs) > 0 { // two builds of the same fixes may have different diffs
		running.Sources = nil
	}
	return lacks(next, running)
}

func (e *Terms) decided(h *inventory.HostStatus) *state.Host { return new(e.s.Host(h.ID)) }

// feedShields orders a host to block those of the rollout's modules that it has no use for.
func feedShields(e *Terms, h *inventory.HostStatus) *choice {
	t, r := e.Rollout.Policy.Target, &h.Report
	_, live := e.v.InEffect(*r)
	modules := slices.DeleteFunc(t.Modules(), func(m string) bool {
		cannotBlock := r.Shield.Unused(t.Unused, m) != nil || e.v.CVEs.Forbids(m, r.Kernel)
		return cannotBlock || slices.Contains(r.Shield.Blocks(), m) || e.v.CVEs.Clean(m, r.Kernel, live.CVEs)
	})
	if len(modules) == 0 || !MayShield(e.v, h) || e.Rollout.Phase == rollout.PhaseComplete { // the next run decides anew
		return has("has no module to block")
	}
	return blocks(shield.Order{Rollout: e.Rollout.ID, Modules: modules, Days: t.Unused, Until: t.Until})
}

// MayShield reports whether a host's agent would take another order to block modules. At its
// limit, the agent drops the orders whose fixes it runs.
func MayShield(v *inventory.Inventory, h *inventory.HostStatus) bool {
	r := &h.Report
	if !r.Can(wire.ActionShield) || r.Shield == nil {
		return false
	}
	spent := func(o shield.Order) bool { return slices.Equal(fixed(v, o, *r, nil), o.Modules) }
	return len(r.Shield.Orders) < shield.MaxOrders || slices.ContainsFunc(orders(*r), spent)
}

// NewestUsable returns the newest of a kernel's bundles in a feed that is not barred, or the zero value.
func NewestUsable(s *state.State, v *inventory.Inventory, line []inventory.FeedBundle) bundle.Manifest {
	for _, b := range slices.Backward(line) {
		if Barred(s, v, b.Digest) == "" {
			return v.Catalog[b.Digest].Manifest
		}
	}
	return bundle.Manifest{}
}
