package reports

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/kernel"
)

// cveJudge derives all CVEs of one host from its changes, by the rules with which exposureQuery derives one CVE for all hosts.
type cveJudge struct {
	data *cve.Lookup
	// patchable are the CVEs that bundles name. bundles has them by bundle until they are first needed.
	patchable map[string]bool
	bundles   [][]string
	kernels   map[kernel.ID]*kernelCases
}

type kernelCases struct {
	// open are the CVEs that the kernel has without a live patch.
	open  []string
	cases map[string]*cve.Case
}

// newCVEJudge is for the event loop.
func newCVEJudge(v *inventory.Inventory) *cveJudge {
	j := &cveJudge{data: v.CVEs, kernels: map[kernel.ID]*kernelCases{}, patchable: map[string]bool{}}
	for _, e := range v.Catalog {
		j.bundles = append(j.bundles, e.Manifest.CVEs)
	}
	return j
}

func (j *cveJudge) kernel(id kernel.ID) *kernelCases {
	if k := j.kernels[id]; k != nil {
		return k
	}
	for _, name := range slices.Concat(j.bundles...) {
		j.patchable[name] = true
	}
	k := &kernelCases{open: slices.Collect(maps.Keys(j.patchable)), cases: map[string]*cve.Case{}}
	for _, c := range j.data.Open(id) {
		k.open, k.cases[string(c.Record.ID)] = append(k.open, string(c.Record.ID)), &c
	}
	j.kernels[id], j.bundles = k, nil
	return k
}

func (j *cveJudge) caseOf(id string, running kernel.ID) *cve.Case {
	k := j.kernel(running)
	if k.cases[id] == nil {
		k.cases[id] = new(j.data.Case(cve.ID(id), running))
	}
	return k.cases[id]
}

// hostPast is the state of one host between two of its changes.
type hostPast struct {
	*cveJudge
	needs map[string]need
	open  map[string]*api.CVERecord
	ended []api.CVERecord
	// last is the previous profile, and listed the last one with a list of updates.
	last, listed *exposureProfile
}

// recordsOf returns the records of a host that were not fixed before a time, oldest first.
func (j *cveJudge) recordsOf(changes []*pastChange, since time.Time) []api.CVERecord {
	h := hostPast{cveJudge: j, needs: map[string]need{}, open: map[string]*api.CVERecord{}, listed: &exposureProfile{}}
	for _, c := range changes {
		for _, id := range h.affectedBy(c.profile) {
			h.judge(id, c)
		}
		if h.last = c.profile; c.profile.Listed {
			h.listed = c.profile
		}
	}
	all := slices.DeleteFunc(h.ended, func(r api.CVERecord) bool { return r.Fixed.Before(since) })
	for _, r := range h.open {
		all = append(all, *r)
	}
	slices.SortStableFunc(all, func(a, b api.CVERecord) int {
		return cmp.Or(a.FirstSeen.Compare(b.FirstSeen), cmp.Compare(a.CVE, b.CVE))
	})
	return all
}

// affectedBy returns the CVEs whose state the next profile may change.
func (h *hostPast) affectedBy(p *exposureProfile) []string {
	ids := slices.Concat(p.Pending, p.PendingKernel, h.listed.Pending, h.listed.PendingKernel)
	switch {
	case h.last == nil || h.last.Kernel != p.Kernel || !slices.Equal(h.last.Shielded, p.Shielded):
		ids = append(ids, h.kernel(p.Kernel).open...)
		ids = slices.AppendSeq(slices.AppendSeq(ids, maps.Keys(h.open)), maps.Keys(h.needs))
	case !slices.Equal(h.last.Live, p.Live):
		ids = slices.Concat(ids, h.last.Live, p.Live)
	}
	return sortedSet(ids)
}

// judge opens, updates or ends the record of one CVE.
func (h *hostPast) judge(id string, c *pastChange) {
	fault := h.caseOf(id, c.profile.Kernel)
	n, needed := h.needs[id]
	cover, n, needed := findingOf(id, fault, c.profile, c.sameUpdates).follow(n, needed)
	rated := h.data.Knows(cve.ID(id))
	inKernel := rated || h.patchable[id] || needed && n.kernel != nil
	if needed && (n.pending || inKernel) {
		h.needs[id] = n
	} else {
		delete(h.needs, id)
	}
	r := h.open[id]
	switch unfixed := cover == state.Exposed || cover == state.ByShield; {
	case unfixed && !inKernel && !needed: // its advisory was withdrawn
		delete(h.open, id)
	case unfixed:
		if r == nil {
			r = &api.CVERecord{CVE: id, FirstSeen: c.at, Kind: api.CVEInPackage, Severity: "unrated"}
			h.open[id] = r
		}
		if r.State = api.CVEExposed; cover == state.ByShield {
			r.State = api.CVEShielded
		}
		if inKernel {
			r.Kind = api.CVEInKernel
		}
		addPackage(r, c.profile)
		if rated {
			r.Severity = fault.Record.Severity()
		}
	case r != nil:
		r.State, r.Fixed, r.FixedBy = api.CVEFixed, c.at, api.Cover(cover)
		h.ended = append(h.ended, *r)
		delete(h.open, id)
	}
}

// addPackage adds what the profile's advisories say about the CVE of a record.
func addPackage(r *api.CVERecord, p *exposureProfile) {
	for i := range p.Fixes {
		if f := &p.Fixes[i]; f.Has(r.CVE) {
			r.Package, r.Severity = f.Package, cmp.Or(f.Severity, r.Severity)
			return
		}
	}
}
