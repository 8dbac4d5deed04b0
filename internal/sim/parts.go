package sim

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/vendors"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Part is something on a host that a rollout can change, apart from its packages.
type Part string

// The parts of a host.
const (
	PartKernel Part = "kernel"
	PartLive   Part = "live"
	PartVendor Part = "vendor"
	PartModule Part = "module"
	PartShield Part = "shield"
	PartImage  Part = "image"
)

// Parts lists all parts.
var Parts = []Part{PartKernel, PartLive, PartVendor, PartModule, PartShield, PartImage}

// Panic is a version of a part that crashes the hosts that run it, in every boot.
type Panic struct {
	Part    Part
	Version string
	// Hosts is a glob over host names.
	Hosts string
	// After is how long the version runs before the crash.
	After time.Duration
}

// VendorLevel is a live patch that a vendor offers for every kernel of the hosts that match a glob.
type VendorLevel struct {
	Vendor       vendors.Name
	Level, Hosts string
}

// partModel is the detail that fleets with several kinds of change need. A simulated run has none.
type partModel struct {
	panics []Panic
	levels []VendorLevel // oldest first
}

// hostParts is one host's share of that model.
type hostParts struct {
	builds           []string            // of the modules that were swapped, sorted
	kernels          []string            // the releases that updates have installed
	pendingKernel    string              // see findPendingKernel
	loaded           []string            // see LoadModule
	fixedModules     map[string][]string // see shield.Host.Fixed
	proven           bundle.Digest       // the live patch that may lift shields; only hosts with shields report it
	restarts, drains int
	panics           int
	lastPanic        Panic
	// panicAt has the time of the crash for each entry of partModel.panics that the host runs.
	panicAt map[int]time.Duration
}

// ModelParts makes the hosts that are added later follow each of their parts, and report the
// reboots and restarts that their updates leave pending. Each of them needs a repository.
func (a *Agents) ModelParts() { a.w.parts = &partModel{} }

// AddPanic declares a version to crash. Where it already runs, its time starts with the next Wake.
func (a *Agents) AddPanic(p Panic) { a.w.parts.panics = append(a.w.parts.panics, p) }

// Panics returns the versions that crash.
func (a *Agents) Panics() []Panic { return a.w.parts.panics }

// OfferLevel publishes a vendor's live patch. Hosts list it in their next report.
func (a *Agents) OfferLevel(l VendorLevel) { a.w.parts.levels = append(a.w.parts.levels, l) }

// SetImage names the image that a new host was made from.
func (a *Agents) SetImage(i int, image string) { a.w.hosts[i].m = &machine{image: image} }

// Destroy takes a machine away for ever.
func (a *Agents) Destroy(i int) {
	h := &a.w.hosts[i]
	h.die(a.s, a.w.now, 0)
	h.gone = true
}

// Runs returns what a host has of a part. Only modules and shields can have several entries.
func (a *Agents) Runs(i int, part Part) []string { return a.w.hosts[i].versionsOf(a.w, part) }

// KernelID returns the identity of a simulated kernel.
func KernelID(release string) kernel.ID { return kernelOf(release) }

func (h *host) versionsOf(w *world, part Part) []string {
	version := ""
	switch part {
	case PartKernel:
		version = h.kernel.Release
	case PartLive:
		for _, p := range h.patches {
			if p.Enabled && !p.Transition {
				version = w.bundles[p.digest][p.digest].Manifest.Name
			}
		}
	case PartVendor:
		version = h.vendorLevel()
	case PartModule:
		return h.parts.builds
	case PartShield:
		if h.m != nil {
			return h.m.rules.Blocked
		}
	case PartImage:
		if version = h.group.Image; h.m != nil {
			version = cmp.Or(h.m.image, version)
		}
	}
	if version == "" {
		return nil
	}
	return []string{version}
}

// settleParts runs whenever the agent comes to rest. It updates the shields, and schedules
// the crashes of what the host runs.
func (h *host) settleParts(s *shard, now time.Duration) {
	if h.parts == nil || h.down {
		return
	}
	h.settleShields(s, now)
	h.noteParts(s.w)
	for n, p := range s.w.parts.panics {
		if !slices.Contains(h.versionsOf(s.w, p.Part), p.Version) || !Match(p.Hosts, h.pkgs.name) {
			delete(h.parts.panicAt, n)
		} else if _, scheduled := h.parts.panicAt[n]; !scheduled {
			h.parts.panicAt[n] = now + p.After
			s.queue.push(event{at: now + p.After, kind: evPartPanics, host: h.i, fault: n})
		}
	}
}

// noteAction records the result of an action in place.
func (p *hostParts) noteAction(a converge.Action) {
	switch a.Does {
	case wire.ActionRestart, wire.ActionServices:
		p.restarts++
	case wire.ActionModule:
		others := slices.DeleteFunc(slices.Clone(p.builds), func(b string) bool { return moduleOf(b) == moduleOf(a.Object) })
		p.builds = append(others, a.Object)
		slices.Sort(p.builds)
	}
}

// moduleOf returns the module of a build that is named MODULE-NUMBER.
func moduleOf(build string) string { return strings.TrimRight(build, "0123456789.") }

// noteInstalled records the reboot that a change of a package leaves pending. The base version of
// a kernel image stands for its absence.
func (h *host) noteInstalled(name, version string) {
	if name == "libc6" {
		h.rebootedFor = 0
	}
	release := packages.KernelIn(packages.Package{Name: name, Version: version})
	if release == "" {
		return
	}
	h.parts.kernels = slices.DeleteFunc(h.parts.kernels, func(k string) bool { return k == release })
	if version != (mirror{Repository: h.pkgs.repository, host: h.pkgs.name}).base(name) {
		h.parts.kernels = append(h.parts.kernels, release)
	}
	h.parts.pendingKernel = h.findPendingKernel()
	if release == h.standard && !slices.Contains(h.parts.kernels, release) { // its entry has left the boot menu
		h.standard = cmp.Or(h.parts.pendingKernel, h.kernel.Release)
	}
}

// findPendingKernel returns the newest installed kernel if it is newer than the running one, or else "".
func (h *host) findPendingKernel() (newest string) {
	for _, k := range h.parts.kernels {
		if kernel.Later(k, cmp.Or(newest, h.kernel.Release)) {
			newest = k
		}
	}
	return newest
}

// offeredLevel returns what a host reports of its vendor, or nil.
func (m *partModel) offeredLevel(h *host) *wire.Vendor {
	for _, l := range slices.Backward(m.levels) {
		if Match(l.Hosts, h.pkgs.name) {
			return &wire.Vendor{Name: l.Vendor, Active: h.vendorLevel() != "", Level: h.vendorLevel(), Latest: l.Level, Revert: l.Vendor.Vendor().Revert}
		}
	}
	return nil
}
