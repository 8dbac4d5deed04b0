package reports

import (
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/model/advisory"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/vendors"
)

// exposureProfile is everything about a host that decides its exposure to any CVE. Most hosts share theirs with others.
type exposureProfile struct {
	Kernel kernel.ID `json:"kernel"`
	// Live are the CVEs that live patches fix, and Shielded the modules that are blocked and not loaded.
	Live     []string `json:"live,omitempty"`
	Shielded []string `json:"shielded,omitempty"`
	// Listed is set if the CVEs of the pending updates are known. PendingKernel has those of kernel packages.
	Listed        bool     `json:"listed,omitempty"`
	Pending       []string `json:"pending,omitempty"`
	PendingKernel []string `json:"pending_kernel,omitempty"`
}

// origin identifies a profile, and is cheap enough to compute for every host in the event loop.
type origin struct {
	kernel   kernel.ID
	bundle   bundle.Digest
	partial  bool
	vendor   vendors.CVEs
	shielded string
	list     string // digest; "" while the list is unknown
	feeds    int    // counts the imports of advisories
}

func originOf(v *inventory.Inventory, h *inventory.HostStatus, feeds int) origin {
	r := &h.Report
	o := origin{kernel: r.Kernel, vendor: r.Vendor.Value().CVEs, shielded: strings.Join(r.Shield.Effective(), " ")}
	if live, manifest := v.InEffect(*r); len(manifest.CVEs) > 0 {
		o.bundle, o.partial = live.Bundle, live.Partial != ""
	}
	if v.Updates.List(r.Updates.Digest) != nil && r.Updates.Code != reason.EmptyUpdateList {
		o.list, o.feeds = r.Updates.Digest, feeds
	}
	return o
}

// step is the change of a host to an origin.
type step struct {
	origin
	sameUpdates bool
}

// input is a step with its hosts, and the immutable data that it refers to.
type input struct {
	step
	hosts      []fleet.HostID
	fixes      []string
	updates    *packages.List
	advisories *advisory.Data
}

func (in *input) profile() exposureProfile {
	p := exposureProfile{Kernel: in.kernel, Live: sortedSet(slices.Concat(in.fixes, in.vendor.List())), Shielded: strings.Fields(in.shielded)}
	if p.Listed = in.updates != nil && !in.advisories.Lacks(in.updates); !p.Listed {
		return p
	}
	for i := range in.updates.Updates {
		u, into := &in.updates.Updates[i], &p.Pending
		if u.Installed == "" { // a new dependency
			continue
		}
		if strings.HasPrefix(u.Name, "linux-image") || strings.HasPrefix(u.Name, "kernel") {
			into = &p.PendingKernel
		}
		for _, a := range in.advisories.Resolved(in.updates.Platform, u) {
			*into = append(*into, a.CVEs...)
		}
	}
	p.Pending, p.PendingKernel = sortedSet(p.Pending), sortedSet(p.PendingKernel)
	return p
}

func sortedSet(all []string) []string {
	slices.Sort(all)
	return slices.Compact(all)
}
