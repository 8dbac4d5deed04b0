package update

import (
	"context"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// Unloaded is an update that a service had not loaded before its last start.
type Unloaded struct {
	Package string
	// Command takes it back, or is the best try at that.
	Command string
	// Earlier is nil unless a search can undo the update and install it again.
	Earlier *converge.Earlier
}

// keptUnit is one unit of an installed set.
type keptUnit struct {
	of      converge.InstalledSet
	index   int
	changes []pkgmgr.Change
	// reversible is set if the host can undo it. searchable is set if a search may, and can install it again.
	reversible, searchable bool
}

func (k keptUnit) has(name string) bool {
	return changesAny(pkgmgr.Transaction{Changes: k.changes}, []string{name})
}

// Unloaded describes the updates of some packages that have come since a service started. current is the update
// in progress, and may be zero.
func (u *Updater) Unloaded(ctx context.Context, installed []converge.InstalledSet, current converge.InstalledSet, since restart.Unloaded) (all []Unloaded) {
	ctx, cancel := context.WithTimeout(ctx, faultLimit)
	defer cancel()
	later, during := u.unitsSince(installed, current, since.Since)
	own, _ := u.store.get(current.Tx) // there may be none
	replaced := u.replacedAmong(ctx, slices.Concat(later, during), since.Packages)
	for _, name := range since.Packages {
		lacksPackage := func(k keptUnit) bool { return !k.has(name) }
		versions := slices.DeleteFunc(slices.Clone(later), lacksPackage)
		if len(versions) == 0 {
			versions = slices.DeleteFunc(slices.Clone(during), lacksPackage)
		}
		if byOthers := slices.Contains(replaced, name) && !changesAny(own.Transaction, []string{name}); byOthers {
			versions = nil
		}
		all = append(all, u.unloaded(name, versions))
	}
	return all
}

// unloaded describes the updates of one package, the newest first.
func (u *Updater) unloaded(name string, versions []keptUnit) Unloaded {
	x := Unloaded{Package: name, Command: "afloat-agent undo " + name}
	if len(versions) == 0 || !versions[0].reversible {
		x.Command = u.downgradeCommand(name, versions)
	}
	if len(versions) == 0 || slices.ContainsFunc(versions, func(k keptUnit) bool { return !k.searchable }) {
		return x
	}
	newest := BlockOf(versions[0].changes)
	x.Earlier = &converge.Earlier{Packages: newest.Packages, Sources: newest.Sources}
	for _, k := range versions {
		x.Earlier.Undo = append(x.Earlier.Undo, converge.Work{Of: k.of, Undo: true, Units: converge.Units{k.index}})
	}
	return x
}

// downgradeCommand returns the package manager's own way back from some updates.
func (u *Updater) downgradeCommand(name string, versions []keptUnit) string {
	if database, _ := u.Database(); database.Format == packages.RPM {
		return "dnf downgrade " + name
	}
	old := "OLD_VERSION"
	for _, k := range versions {
		if i := slices.IndexFunc(k.changes, func(c pkgmgr.Change) bool { return c.Name == name && c.Old != "" }); i >= 0 {
			old = k.changes[i].Old
		}
	}
	return "apt-get install " + name + "=" + old
}

// unitsSince returns the units of the sets that began after a time, the newest first. during are those of the set
// before them, which may have been under way at that time.
func (u *Updater) unitsSince(installed []converge.InstalledSet, current converge.InstalledSet, since time.Time) (later, during []keptUnit) {
	for _, set := range slices.Backward(installed) {
		if set.Nonce == current.Nonce {
			continue
		}
		if !u.store.prepared(set.Tx).After(since) {
			return later, u.unitsOf(set)
		}
		later = append(later, u.unitsOf(set)...)
	}
	return later, nil
}

// unitsOf returns the units that the host still has of a set. A search leaves alone what is costly or risky to undo,
// and what another update needs.
func (u *Updater) unitsOf(set converge.InstalledSet) (kept []keptUnit) {
	s, err := u.store.get(set.Tx)
	if err != nil {
		return nil
	}
	plan := u.planOf(s.Transaction, set.Kernel)
	markIrreversible(plan, s.Transaction, u.evicted)
	isKept := func(unit int) bool { return !slices.Contains(set.Without, unit) }
	for i, unit := range plan.Units {
		if !isKept(i) {
			continue
		}
		k := keptUnit{of: converge.InstalledSet{Nonce: set.Nonce, Set: set.Set, Tx: set.Tx}, index: i, reversible: !unit.Irreversible}
		k.changes = slices.DeleteFunc(slices.Clone(s.Changes), func(c pkgmgr.Change) bool { return c.Unit != i })
		needed := slices.ContainsFunc(plan.WithDependents(converge.Units{i}), func(other int) bool { return other != i && isKept(other) })
		risky := unit.Data || slices.ContainsFunc(k.changes, u.keepsFromSearch)
		k.searchable = k.reversible && !needed && !risky
		kept = append(kept, k)
	}
	return kept
}

func (u *Updater) keepsFromSearch(c pkgmgr.Change) bool {
	lacksFile := u.Cache != nil && !u.Cache.Has(c.File)
	ofKernel := c.Kernel() != "" || packages.BringsKernel(c.Name)
	return lacksFile || ofKernel || c.Name+".service" == agentService
}

// replacedAmong returns those of some packages that no longer have the version of their newest unit.
func (u *Updater) replacedAmong(ctx context.Context, units []keptUnit, names []string) (replaced []string) {
	inspector, able := u.Manager.(pkgmgr.Inspector)
	if !able {
		return nil
	}
	var newest pkgmgr.Transaction
	for _, k := range units {
		for _, c := range k.changes {
			if slices.Contains(names, c.Name) && !changesAny(newest, []string{c.Name}) {
				newest.Changes = append(newest.Changes, c)
			}
		}
	}
	found, _ := inspector.Replaced(ctx, newest) // an undo leaves a replaced package alone
	for _, p := range found {
		replaced = append(replaced, p.Name)
	}
	return replaced
}

// EarlierBlocks returns the blocks of the earlier updates that the newest update has failed with and taken back.
// The host keeps them itself, also if it has a server, because the order did not have those updates.
func EarlierBlocks(j *converge.Journal, now time.Time) (blocks []Block) {
	for _, e := range j.UndoneEarlier() {
		if e.Why.Evidence.Failures == 0 || e.Why.Evidence.Verdict() == verdict.NotInvolved {
			continue
		}
		b := Block{Sources: e.Sources, Packages: e.Packages, Since: now.UTC(), Code: e.Why.Code, Detail: e.Why.Detail, Order: j.Update.Nonce}
		b.Judge(e.Why.Evidence)
		// The next run would install it without a restart, and so prove nothing.
		if b.Verdict == verdict.Suspected && b.Evidence.Isolated && b.Evidence.Cures > 0 {
			b.NextTry = verdict.Operator
		}
		blocks = append(blocks, b)
	}
	return blocks
}

// AddBlocks stores some blocks in a state directory, in place of those of the same updates.
func AddBlocks(state string, added []Block) error {
	if len(added) == 0 {
		return nil
	}
	blocks, err := ReadBlocks(state)
	if err != nil {
		return err
	}
	blocks = slices.DeleteFunc(blocks, func(b Block) bool { return slices.ContainsFunc(added, b.Same) })
	return WriteBlocks(state, append(blocks, added...))
}
