package update

import (
	"context"
	"errors"
	"reflect"
	"slices"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/restart"
)

// Arrange fits the transaction of the last Prepare to the running services, and stores it again.
//
// It orders the installation by what stops each service and what each uses. It also leaves out the packages whose
// scripts would restart a misconfigured service. Each call starts from the transaction as it was prepared.
func (u *Updater) Arrange(ctx context.Context, services []restart.Service, misconfigured []converge.Misconfigured, running string, installed []converge.InstalledSet) (p converge.PreparedUpdate, err error) {
	u.noteStoppers(services)
	err = u.exclusive(ctx, func() (err error) {
		last := &u.prepared
		s := last.original
		if s.Set == nil {
			return errors.New("no transaction is prepared")
		}
		if s.Transaction, err = withoutScriptsOf(s.Transaction, s.Set.Packages, services, misconfigured); err != nil {
			return err
		}
		s.Units, s.Languages = ordered(s.Transaction, services), languagesOf(services)
		if usages := usagesOf(services); len(usages) > 0 {
			s.Usages, s.Restarting = usages, restarting(s.Transaction, services)
		}
		if !reflect.DeepEqual(s, last.arranged) {
			tx, err := u.store.put(s, installed)
			if err != nil {
				return err
			}
			last.arranged, last.Tx = s, tx
		}
		p = converge.PreparedUpdate{Tx: last.Tx, Kernel: newKernel(s.Transaction, running), Nothing: len(s.Changes) == 0}
		p.Plan = u.planOf(s.Transaction, p.Kernel)
		p.Plan.Misconfigured = misconfigured
		for i := range p.Plan.Units {
			p.Plan.Units[i].Serves = slices.ContainsFunc(services, func(x restart.Service) bool { return scripts(s.Part([]int{i}), x) })
		}
		return nil
	})
	return p, err
}

// changesAny reports whether a transaction changes one of some packages.
func changesAny(t pkgmgr.Transaction, names []string) bool {
	return slices.ContainsFunc(t.Changes, func(c pkgmgr.Change) bool { return slices.Contains(names, c.Name) })
}

// scripts reports whether a transaction has a package whose scripts may stop or restart a service.
func scripts(t pkgmgr.Transaction, s restart.Service) bool {
	return changesAny(t, s.Scripted())
}

func withoutScriptsOf(t pkgmgr.Transaction, wanted []packages.Package, services []restart.Service, misconfigured []converge.Misconfigured) (pkgmgr.Transaction, error) {
	return t.Reduce(wanted, func(part pkgmgr.Transaction) error {
		for _, m := range misconfigured {
			for _, s := range services {
				if scripts(part, s) && slices.Contains(restart.WithDependents(services, s.Unit), m.Unit) {
					return pkgmgr.Refuse(reason.ConfigTestFailed, "%s", m)
				}
			}
		}
		return nil
	})
}

// ordered returns the units of a transaction with what decides their steps.
func ordered(t pkgmgr.Transaction, services []restart.Service) []pkgmgr.Unit {
	units := slices.Clone(t.Units)
	for _, s := range services {
		var own, used []int
		for _, c := range t.Changes {
			stops := slices.Contains(s.StoppedBy, c.Name)
			units[c.Unit].Stops = units[c.Unit].Stops || stops
			if stops || slices.Contains(s.Owners, c.Name) {
				own = append(own, c.Unit)
			} else if slices.Contains(s.Uses, c.Name) {
				used = append(used, c.Unit)
			}
		}
		for _, i := range own {
			units[i].Follows = slices.Compact(slices.Sorted(slices.Values(slices.Concat(units[i].Follows, used))))
		}
	}
	return units
}

func languagesOf(services []restart.Service) (languages map[string]restart.Language) {
	for _, s := range services {
		if s.Language == "" {
			continue
		}
		if languages == nil {
			languages = map[string]restart.Language{}
		}
		languages[s.Unit] = s.Language
	}
	return languages
}
