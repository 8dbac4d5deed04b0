package view

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/vendors"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Survey is a selection of hosts. Call its methods in the event loop, beginning with Add.
type Survey struct {
	s        *state.State
	v        *inventory.Inventory
	now      time.Time
	running  []*rollout.Rollout
	groups   []*group // the largest first
	byTraits map[traits]*group
	// busy has a running rollout that would refuse another one of its action.
	busy map[scope]string
}

// scope is the hosts that a prepared rollout selects: one platform for a kernel, all for a CVE.
type scope struct {
	action      policy.Action
	os, release string
}

// traits decide a host's remedy.
type traits struct {
	kernel             kernel.ID
	live               bundle.Digest
	vendor             vendors.CVEs
	shielded, modules  string
	newest             string // kernel release that its package manager offers
	upgrade            scope
	available, shields bool
}

type group struct {
	traits
	sample *inventory.HostStatus
	hosts  int
}

// maxModuleGroups bounds the work: beyond it, hosts that differ only in their modules share a group.
const maxModuleGroups = 256

// Add groups those of the hosts that match a selector.
func (y *Survey) Add(s *state.State, v *inventory.Inventory, hosts []fleet.HostID, sel fleet.Selector, now time.Time) {
	if y.byTraits == nil {
		y.byTraits, y.busy = map[traits]*group{}, map[scope]string{}
	}
	y.s, y.v, y.now, y.running = s, v, now, slices.DeleteFunc(s.Rollouts(), func(r *rollout.Rollout) bool {
		return r.Phase != rollout.PhaseRunning && r.Phase != rollout.PhasePaused
	})
	groups := y.byTraits
	for _, id := range hosts {
		h := v.Host(id)
		if h == nil || !sel.Matches(h.Labels) {
			continue
		}
		t := y.traitsOf(h)
		if groups[t] == nil && len(groups) >= maxModuleGroups {
			t.modules = ""
		}
		g := groups[t]
		if g == nil {
			g = &group{traits: t, sample: h}
			groups[t], y.groups = g, append(y.groups, g)
		}
		g.hosts++
		y.noteConflicts(h, t.upgrade)
	}
	slices.SortStableFunc(y.groups, func(a, b *group) int { return b.hosts - a.hosts })
}

func (y *Survey) traitsOf(h *inventory.HostStatus) traits {
	r := &h.Report
	t := traits{kernel: r.Kernel, live: inventory.Loaded(*r), vendor: r.Vendor.Value().CVEs, shielded: strings.Join(r.Shield.Effective(), " "),
		modules: r.Modules.Digest, upgrade: scope{policy.Kernel, r.Facts.OS, r.Facts.Release}, shields: r.Can(wire.ActionShield),
		available: !h.QuietFor(policy.DefaultSilent, y.now) && r.Blind == "" && eligible.OwnerBlocks(h) == nil && h.Pause == nil && eligible.Quarantined(y.s, h.ID) == nil}
	if list := y.v.Updates.List(r.Updates.Digest); list != nil && r.Can(wire.ActionReboot) {
		t.newest = list.Kernel
	}
	return t
}

func (y *Survey) noteConflicts(h *inventory.HostStatus, upgrade scope) {
	for _, r := range y.running {
		in := scope{action: r.Policy.Target.Action}
		if in.action == policy.Kernel {
			in = upgrade
		} else if in.action != policy.Live {
			continue
		}
		if y.busy[in] == "" && r.Policy.Select.Matches(h.Labels) {
			y.busy[in] = r.ID
		}
	}
}

// LivePatched returns the CVEs that a usable bundle fixes for one of the hosts' kernels.
func (y *Survey) LivePatched() map[cve.ID]bool {
	kernels, fixed := map[kernel.ID]bool{}, map[cve.ID]bool{}
	for _, g := range y.groups {
		kernels[g.kernel] = true
	}
	for d, e := range y.v.Catalog {
		if kernels[e.Manifest.Kernel] && eligible.Unusable(y.s, y.v, d) == "" {
			for _, id := range e.Manifest.CVEs {
				fixed[cve.ID(id)] = true
			}
		}
	}
	return fixed
}

// Fix returns what can be done against a CVE. p is the policy that Policy returns for it.
func (y *Survey) Fix(p *policy.Policy) Fix {
	f, cases := Fix{CVE: cve.ID(p.Target.Name)}, map[kernel.ID]cve.Case{}
	terms := eligible.NewTerms(y.s, y.v, rollout.New(y.s.NextID(), "", "", p, y.now), y.now)
	for _, g := range y.groups {
		c, known := cases[g.kernel]
		if !known {
			c = y.v.CVEs.Case(f.CVE, g.kernel)
			cases[g.kernel] = c
		}
		if eligible.CoverOf(y.v, c, g.sample.Report) != state.Exposed {
			continue
		}
		if !g.available {
			f.Unavailable = cmp.Or(f.Unavailable, g.sample.Name)
			continue
		}
		switch task, _ := terms.Offer(g.sample, y.now); {
		case task != nil && task.Does() == wire.ActionShield:
			f.Shield = true
		case task != nil:
			f.Live = true
		default:
			y.addUpgrade(&f, g, c)
		}
	}
	y.addConflict(&f, p)
	return f
}

// addUpgrade offers the group's newest kernel, unless that is known to have the CVE too.
func (y *Survey) addUpgrade(f *Fix, g *group, c cve.Case) {
	fixed := y.v.CVEs.FixedIn(f.CVE, g.newest)
	mayFix := !y.v.CVEs.KnowsRelease(g.newest) && c.Standing.Fixed != (cve.Version{})
	switch {
	case !kernel.Later(g.newest, g.kernel.Release) || !fixed && !mayFix:
		f.unfixable = true
	case f.Kernel == "":
		f.Kernel, f.upgrade, f.unconfirmed = g.newest, g.upgrade, !fixed
	}
}

func (y *Survey) addConflict(f *Fix, p *policy.Policy) {
	if !f.Live && !f.Shield {
		f.Rollout = y.busy[f.upgrade]
		return
	}
	f.Rollout = y.busy[scope{action: policy.Live}]
	for _, r := range y.running { // a target has one active rollout, whatever its hosts
		if r.Policy.Target == p.Target {
			f.Rollout = r.ID
			return
		}
	}
	f.unrelated = y.s.Rollout(f.Rollout) != nil && !y.patches(y.s.Rollout(f.Rollout), f.CVE)
}

// patches reports whether one of a rollout's bundles fixes a CVE.
func (y *Survey) patches(r *rollout.Rollout, id cve.ID) bool {
	for d, e := range y.v.Catalog {
		if r.Policy.Provides(d, e.Manifest) && slices.Contains(e.Manifest.CVEs, string(id)) {
			return true
		}
	}
	return false
}
