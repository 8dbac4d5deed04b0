package reports

import (
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/exposure"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/model/advisory"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/vendors"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// exposureProfile is everything about a host that decides its exposure to any CVE. Most hosts share theirs with others.
type exposureProfile struct {
	Kernel kernel.ID `json:"kernel"`
	// Live are the CVEs that live patches fix, and Shielded the modules that are blocked and not loaded.
	Live     []string `json:"live,omitempty"`
	Shielded []string `json:"shielded,omitempty"`
	// Listed is set if the CVEs of the host's packages are known. PendingKernel has those of the pending
	// updates of kernel images. Pending has those of other packages, until the host runs their fixes.
	Listed        bool     `json:"listed,omitempty"`
	Pending       []string `json:"pending,omitempty"`
	PendingKernel []string `json:"pending_kernel,omitempty"`
	// Fixes divides those CVEs by package. Release 0.3.1 and earlier neither write nor read it.
	Fixes []exposure.Fix `json:"fixes,omitempty"`
}

func profileOf(h *exposure.Host) exposureProfile {
	p := exposureProfile{Kernel: h.Kernel, Live: h.Live, Shielded: h.Shielded, Listed: h.Listed}
	if !p.Listed {
		return p
	}
	p.Fixes = h.Stored()
	for _, f := range p.Fixes {
		switch {
		case !f.InKernel:
			p.Pending = append(p.Pending, f.CVEs...)
		case f.State == exposure.UpdatePending:
			p.PendingKernel = append(p.PendingKernel, f.CVEs...)
		}
	}
	p.Pending, p.PendingKernel = sortedSet(p.Pending), sortedSet(p.PendingKernel)
	return p
}

// origin identifies what a host reports, and is cheap enough to compute for every host in the event loop.
type origin struct {
	kernel     kernel.ID
	bundle     bundle.Digest
	partial    bool
	vendor     vendors.CVEs
	shielded   string
	packages   packageOrigin
	services   serviceOrigin
	advisories *advisory.Data
	kernelData *cve.Lookup
	// restored is set on the origin of a host that only an earlier server has recorded.
	restored bool
}

type packageOrigin struct {
	list, installed string // digests; "" while the list is unknown
	awaitsInstalled bool
}

type serviceOrigin struct {
	described *wire.Services // hosts with equal ones mostly share the pointer
	stale     string
	unsettled bool
}

func originOf(v *inventory.Inventory, h *inventory.HostStatus) origin {
	r := &h.Report
	o := origin{kernel: r.Kernel, vendor: r.Vendor.Value().CVEs, shielded: strings.Join(r.Shield.Effective(), " "), advisories: v.Updates.Advisories, kernelData: v.CVEs}
	if live, manifest := v.InEffect(*r); len(manifest.CVEs) > 0 {
		o.bundle, o.partial = live.Bundle, live.Partial != ""
	}
	if v.Updates.List(r.Updates.Digest) != nil && r.Updates.Code != reason.EmptyUpdateList {
		o.packages = packageOrigin{r.Updates.Digest, r.Updates.InstalledDigest, v.Updates.AwaitsInstalled(&r.Updates)}
	}
	acting := r.Phase == wire.PhasePerforming || r.Phase == wire.PhaseVerifying
	starting := r.RestartRules && r.Services == nil
	o.services = serviceOrigin{r.Services, strings.Join(r.Pending.Restart, " "), acting || starting}
	return o
}

// input is the immutable data that an origin refers to.
type input struct {
	origin
	observed exposure.Observed
	fixes    []string
}

func inputOf(v *inventory.Inventory, h *inventory.HostStatus, o origin) *input {
	lists := exposure.Lists{Pending: v.Updates.List(o.packages.list), Installed: v.Updates.Installed(o.packages.installed), Advisories: o.advisories}
	return &input{o, exposure.Observed{Lists: lists, AwaitsInstalled: o.packages.awaitsInstalled, Kernel: o.kernel, KernelData: o.kernelData,
		Services: h.Report.RunningServices(), Described: o.services.described != nil, Unsettled: o.services.unsettled}, v.Catalog[o.bundle].Fixes(o.partial)}
}

// step is the change of a host to an origin. Hosts that take the same step share the result.
type step struct {
	to  *input
	was *exposure.Host
	// sameLists is set if the host's packages are as before, and sameUpdates if its services are too.
	sameLists, sameUpdates bool
}

// stepTo returns the step from a record, which is zero for a new host.
func (r recorded) stepTo(in *input) step {
	s := step{to: in, was: r.host}
	if r.host != nil {
		from := r.origin.Value()
		s.sameLists = !from.restored && from.packages == in.packages && !from.services.unsettled
		s.sameUpdates = s.sameLists && from.services == in.services
	}
	return s
}

func (s step) take(cache *exposure.Cache, now time.Time) *exposure.Host {
	o := s.to.observed
	o.Live, o.Shielded = sortedSet(slices.Concat(s.to.fixes, s.to.vendor.List())), strings.Fields(s.to.shielded)
	o.SameLists, o.At = s.sameLists, now
	return cache.Next(s.was, o)
}

func sortedSet(all []string) []string {
	slices.Sort(all)
	return slices.Compact(all)
}
