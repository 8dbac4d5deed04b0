package update

import (
	"slices"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
)

// divided makes an indivisible transaction one unit.
func divided(t pkgmgr.Transaction) pkgmgr.Transaction {
	if len(t.Units) == 0 && len(t.Changes) > 0 {
		t.Units = make([]pkgmgr.Unit, 1)
	}
	return t
}

// planOf returns what package converge needs to know of a transaction that brings a kernel, or "".
func planOf(t pkgmgr.Transaction, kernel string) *converge.Plan {
	p := &converge.Plan{LeftOut: converge.FitLeftOut(t.LeftOut)}
	for i, u := range divided(t).Units {
		unit := converge.PlanUnit{Needs: u.Needs}
		for _, c := range t.Changes {
			if c.Unit != i {
				continue
			}
			unit.Packages = append(unit.Packages, c.Package)
			unit.Kernel = unit.Kernel || (kernel != "" && c.Kernel() == kernel)
			if c.Source != "" && !slices.Contains(unit.Sources, c.Source) {
				unit.Sources = append(unit.Sources, c.Source)
			}
		}
		p.Units = append(p.Units, unit)
	}
	markIrreversible(p, t, unsaved)
	return p
}

// planOf also marks the data stores.
func (u *Updater) planOf(t pkgmgr.Transaction, kernel string) *converge.Plan {
	p := planOf(t, kernel)
	for _, c := range t.Changes {
		p.Units[c.Unit].NoteData(u.DataStores, c.Name, c.Old, c.Version)
	}
	return p
}

// PlanOf returns the plan of an installed set, or nil if its transaction is lost.
func (u *Updater) PlanOf(set converge.InstalledSet) *converge.Plan {
	s, err := u.store.get(set.Tx)
	if err != nil {
		return nil
	}
	return u.planOf(s.Transaction, set.Kernel)
}
