package update

import (
	"slices"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
)

// unsaved reports whether a change replaces a version that could not be saved.
func unsaved(c pkgmgr.Change) bool { return c.Old != "" && c.OldFile == "" }

// withoutUnsavedKernelTools returns what an undo of a transaction takes back. A new kernel is
// installed beside the old one, so it can be removed even if the packages that are built with it,
// such as kernel-tools, have no old copy. Those then stay.
func withoutUnsavedKernelTools(t pkgmgr.Transaction) pkgmgr.Transaction {
	all := t.Changes
	for _, kernel := range all {
		if kernel.Old != "" || kernel.Source == "" || kernel.Kernel() == "" {
			continue
		}
		isTool := func(c pkgmgr.Change) bool { return c.Source == kernel.Source && c.Old != "" }
		if slices.ContainsFunc(all, func(c pkgmgr.Change) bool { return isTool(c) && unsaved(c) }) {
			t.Changes = slices.DeleteFunc(slices.Clone(t.Changes), isTool)
		}
	}
	return t
}

// markIrreversible marks the units of a plan that have a change whose old version is lacking.
func markIrreversible(p *converge.Plan, t pkgmgr.Transaction, lacking func(pkgmgr.Change) bool) {
	for _, c := range withoutUnsavedKernelTools(t).Changes {
		if lacking(c) {
			p.Units[c.Unit].Irreversible = true
		}
	}
}

// evicted reports whether the cache has lost the old version of a change since the installation.
func (u *Updater) evicted(c pkgmgr.Change) bool {
	return c.Old != "" && u.Cache != nil && !u.Cache.Has(c.OldFile)
}
