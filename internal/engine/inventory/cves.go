package inventory

import (
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Learn takes CVE data in place of those before. As with a new bundle, plans are made anew.
func (v *Inventory) Learn(l *cve.Lookup) {
	v.CVEs = l
	v.basis.catalog++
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
