package inventory

import (
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/vendors"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Learn takes CVE data in place of those before. As with a new bundle, plans are made anew.
func (v *Inventory) Learn(l *cve.Lookup) {
	v.CVEs = l
	v.invalidatePlans()
}

// InEffect is the live patch that all tasks of a host run, with what the catalog knows of it.
func (v *Inventory) InEffect(r wire.Report) (wire.LivePatch, bundle.Manifest) {
	for _, l := range r.Live {
		if l.Bundle != "" && l.Enabled && !l.Transition && v.Catalog[l.Bundle].Manifest.Kernel.Mismatch(r.Kernel) == "" {
			return l, v.Catalog[l.Bundle].Manifest
		}
	}
	return wire.LivePatch{}, bundle.Manifest{}
}

// Fixes returns the CVEs that the bundle fixes on a host, given whether that reports a partial fix.
func (e Entry) Fixes(partial bool) []string {
	if partial {
		return e.CompleteFixes
	}
	return e.Manifest.CVEs
}

// FixedLive returns the CVEs that the live patch in effect fixes completely.
func (v *Inventory) FixedLive(r wire.Report) []string {
	patch, _ := v.InEffect(r)
	return v.Catalog[patch.Bundle].Fixes(patch.Partial != "")
}

// maxSharedCVEs is more distinct levels than a fleet runs. Hosts may invent any number.
const maxSharedCVEs = 1024

// shareCVEs makes the hosts of one vendor's level share one copy of its CVEs.
func (v *Inventory) shareCVEs(of *wire.Vendor) {
	if of == nil || of.CVEs == "" {
		return
	}
	if shared, known := v.fixes[of.CVEs]; known {
		of.CVEs = shared
		return
	}
	if v.fixes == nil || len(v.fixes) >= maxSharedCVEs {
		v.fixes = map[vendors.CVEs]vendors.CVEs{}
	}
	v.fixes[of.CVEs] = of.CVEs
}
