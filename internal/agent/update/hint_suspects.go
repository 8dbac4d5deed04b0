package update

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/signals"
)

// Suspect is one package that stands for the update of its source.
type Suspect struct {
	packages.Package
	Source string
}

// HintSuspects returns the updates of some sets that may have caused a hint, the likeliest first. logged are the files
// that its errors name. It rules none out: the service that logs a failure is often not the one that has failed.
func (u *Updater) HintSuspects(ctx context.Context, sets []converge.InstalledSet, of signals.Subject, logged []string) (all []Suspect) {
	ctx, cancel := context.WithTimeout(ctx, faultLimit)
	defer cancel()
	var changes []pkgmgr.Change
	var modules, inServices []string
	for _, set := range slices.Backward(sets) {
		t, _ := u.store.get(set.Tx) // one that has expired has no suspects
		languages := slices.Collect(maps.Values(t.Languages))
		for _, c := range t.Changes {
			if language := restart.LanguageOf(c.Name); language != "" && slices.Contains(languages, language) {
				modules = append(modules, c.Name)
			}
		}
		changes, inServices = append(changes, t.Changes...), append(inServices, t.Restarting...)
	}
	if len(changes) == 0 {
		return nil
	}
	f := u.ServiceFault(ctx, sets[len(sets)-1], of.Unit)
	leads := [][]string{u.PackagesOf(ctx, logged), f.Owners, f.Libraries}
	if dependencies, able := u.Origins.(Dependencies); of.Kind == signals.Requests {
		leads = [][]string{leads[0], f.Owners, modules, inServices}
	} else if able {
		needed, _ := dependencies.Needs(ctx, of.Unit, f.Owners, f.Libraries) // it only orders the suspects
		leads = append(leads, needed, inServices)
	}
	rank := func(c pkgmgr.Change) int {
		return slices.IndexFunc(append(leads, []string{c.Name}), func(names []string) bool { return slices.Contains(names, c.Name) })
	}
	kept := converge.Suspects(sets, u.PlanOf, converge.Fault{})
	changes = slices.DeleteFunc(changes, func(c pkgmgr.Change) bool { return !slices.Contains(kept, c.Package) })
	slices.SortStableFunc(changes, func(a, b pkgmgr.Change) int { return rank(a) - rank(b) })
	for _, c := range changes {
		source := cmp.Or(c.Source, c.Name)
		if len(all) < signals.MaxSuspects && !slices.ContainsFunc(all, func(s Suspect) bool { return s.Source == source }) {
			all = append(all, Suspect{c.Package, source})
		}
	}
	return all
}
