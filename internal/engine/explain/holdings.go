package explain

import (
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/vendors"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// holding is a version of a set that one host has, or is due to get.
type holding struct {
	// version is for people, such as "kernel 6.1.192-2". update is set if it is a package update.
	version string
	update  packages.Release
	bad     state.Bad
	// from is the rollout that applied it, or nil if none is known.
	from *rollout.Rollout
	// live is set if it is a live patch.
	live bundle.Digest
}

// holdings finds the versions of a set on hosts. Hosts share kernels, picks and lists, so it examines each once.
type holdings struct {
	set       state.Versions
	kernels   []string // sorted
	updates   bool
	byKernel  map[kernel.ID]string
	byPick    map[state.Install]picked
	installed map[listed]bool
	byReport  map[*packages.Installed][]holding
}

// picked is what a pick installs: all its sources, and the packages of the set's updates.
type picked struct {
	sources []string
	entries []packages.Entry
}

type listed struct {
	list *packages.List
	packages.Package
}

const kernelPrefix = string(policy.Kernel) + " "

func newHoldings(set state.Versions) *holdings {
	x := &holdings{set: set, byKernel: map[kernel.ID]string{}, byPick: map[state.Install]picked{}, installed: map[listed]bool{}, byReport: map[*packages.Installed][]holding{}}
	for key := range set.Targets {
		if name, is := strings.CutPrefix(key, kernelPrefix); is {
			x.kernels = append(x.kernels, name)
		}
		_, update := state.BlockedRelease(key)
		x.updates = x.updates || update
	}
	slices.Sort(x.kernels)
	return x
}

func liveVersion(v *inventory.Inventory, d bundle.Digest) string {
	return "live patch " + v.Catalog[d].Manifest.Name
}

// VersionNames returns the versions of a set as people read them, sorted.
func VersionNames(v *inventory.Inventory, set state.Versions) (names []string) {
	for d := range set.Bundles {
		names = append(names, liveVersion(v, d))
	}
	for key := range set.Targets {
		names = append(names, key)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// of returns the versions of the set that a host has. h may be nil.
func (x *holdings) of(s *state.State, v *inventory.Inventory, h *state.Host, seen *inventory.HostStatus) (all []holding) {
	if h == nil {
		h = &state.Host{}
	}
	live := inventory.Enabled(seen.Report.Live)
	if bad, in := x.set.Bundles[live]; in && h.Live == live {
		from := s.Rollout(bad.Rollout) // its revert also unloads the patch where no active rollout has applied it
		if from == nil || from.Phase == rollout.PhaseReverted || !s.Brought(from, h) {
			from = s.PatchedBy(h, live)
		}
		all = append(all, holding{version: liveVersion(v, live), bad: bad, from: from, live: live})
	} else if in && seen.Report.Phase == wire.PhaseWaiting && h.FallingBack(&seen.Report) {
		all = append(all, holding{version: liveVersion(v, live), bad: bad, live: live})
	}
	if key := x.kernelKey(seen.Report.Kernel); key != "" {
		found := holding{version: key, bad: x.set.Targets[key]}
		for p := range h.Places() {
			if act := p.Act; act != nil && act.BootsInto() && act.Reversible() && !act.WayBack && seen.Report.Kernel.Named(act.Name) {
				found.from = s.Rollout(p.Rollout)
				break
			}
		}
		all = append(all, found)
	}
	if vendor := seen.Report.Vendor; vendor != nil && vendor.Level != "" {
		t, release := policy.Target{Action: policy.Vendor, Name: string(vendor.Name)}, seen.Report.Kernel.Release
		key := t.LevelKey(release, vendor.Level)
		if bad, in := x.set.Targets[key]; in {
			all = append(all, holding{version: key, bad: bad, from: levelAppliedBy(s, h, release, vendor.Level)})
		}
	}
	if x.updates {
		all = append(all, x.updatesOf(s, h, v.Updates.List(seen.Report.Updates.Digest))...)
	}
	return all
}

// reported returns the updates of the set that are among a host's installed packages. A kernel counts
// only while it runs. in may be nil.
func (x *holdings) reported(in *packages.Installed) []holding {
	all, known := x.byReport[in]
	if known || !x.updates {
		return all
	}
	for key, bad := range x.set.Targets {
		if release, is := state.BlockedRelease(key); is && in.Has(release) && eligible.OutsideKernel(release.Source()) {
			all = append(all, holding{version: key, update: release, bad: bad})
		}
	}
	x.byReport[in] = all
	return all
}

// kernelKey returns the key by which the set has a kernel, or "".
func (x *holdings) kernelKey(id kernel.ID) string {
	if len(x.kernels) == 0 {
		return ""
	}
	key, known := x.byKernel[id]
	if !known {
		if i := slices.IndexFunc(x.kernels, id.Named); i >= 0 {
			key = kernelPrefix + x.kernels[i]
		}
		x.byKernel[id] = key
	}
	return key
}

func levelAppliedBy(s *state.State, h *state.Host, release, level string) *rollout.Rollout {
	for _, a := range slices.Backward(h.Admissions()) {
		if r := s.Rollout(a.Rollout); r != nil && r.Policy.Target.Action == policy.Vendor && r.Kernels[release] == level {
			if act := h.In(r.ID).Act; r.Phase == rollout.PhaseReverted && act != nil && act.Reversible() && !act.WayBack {
				return nil // the revert of a later level has brought it back
			}
			return r
		}
	}
	return nil
}

// updatesOf returns the updates of the set that rollouts have installed on a host, unless a later one has
// replaced them. Hosts do not report all installed packages, so an update is known as long as its rollout is.
func (x *holdings) updatesOf(s *state.State, h *state.Host, list *packages.List) (all []holding) {
	for i, install := range h.Installs {
		r := s.Rollout(install.Rollout)
		for _, e := range x.pick(r, install.Pick).entries {
			replaces := func(later state.Install) bool {
				_, found := slices.BinarySearch(x.pick(s.Rollout(later.Rollout), later.Pick).sources, e.Release.Source())
				return found
			}
			if h.Withdraws(r, e.Release) || slices.ContainsFunc(h.Installs[i+1:], replaces) || !x.mayBeInstalled(list, e.Package) {
				continue
			}
			bad, _ := x.set.Update(e.Release)
			all = append(all, holding{version: "update " + string(e.Release), update: e.Release, bad: bad, from: r})
		}
	}
	return all
}

func (x *holdings) pick(r *rollout.Rollout, pick packages.Pick) picked {
	if r == nil {
		return picked{}
	}
	key := state.Install{Rollout: r.ID, Pick: pick}
	out, known := x.byPick[key]
	if known {
		return out
	}
	p := pick.In(r.AllSets())
	for _, i := range p.Install {
		e := p.Entries[i]
		out.sources = append(out.sources, e.Release.Source())
		if _, in := x.set.Update(e.Release); in {
			out.entries = append(out.entries, e)
		}
	}
	slices.Sort(out.sources)
	x.byPick[key] = out
	return out
}

// mayBeInstalled reports false if a host's list of pending updates shows another version of a package. list may be nil.
func (x *holdings) mayBeInstalled(list *packages.List, p packages.Package) bool {
	if list == nil {
		return true
	}
	may, known := x.installed[listed{list, p}]
	if !known {
		may = !slices.ContainsFunc(list.Updates, func(u packages.Update) bool { return u.Compare(p) == 0 && u.Installed != p.Version })
		x.installed[listed{list, p}] = may
	}
	return may
}

// in returns the versions of the set that a task of a rollout would give to a host.
func (x *holdings) in(v *inventory.Inventory, r *rollout.Rollout, task *eligible.Task) (all []holding) {
	if bad, in := x.set.Bundles[task.Bundle()]; in {
		all = append(all, holding{version: liveVersion(v, task.Bundle()), bad: bad, from: r, live: task.Bundle()})
	}
	act, key := task.Act(), ""
	switch {
	case act.BootsInto():
		key = kernelPrefix + act.Name
	case act.Action == wire.ActionVendor:
		if order, err := vendors.ParseOrder(act.Name); err == nil {
			key = r.Policy.Target.LevelKey(order.Kernel, order.Level)
		}
	}
	if bad, in := x.set.Targets[key]; in {
		all = append(all, holding{version: key, bad: bad, from: r})
	}
	for _, e := range x.pick(r, act.Pick).entries {
		bad, _ := x.set.Update(e.Release)
		all = append(all, holding{version: "update " + string(e.Release), update: e.Release, bad: bad, from: r})
	}
	return all
}
