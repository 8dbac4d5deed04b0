package eligible

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// fleetVersions are what other shards have frozen for the current run of a policy, on one platform.
// They replace newer offers. The zero value replaces nothing.
type fleetVersions struct {
	bySource     map[string][]packages.Entry
	dependencies []packages.Entry
	// replaced are the offers that wait for the next run.
	replaced map[packages.Release]bool
}

func fleetVersionsOf(s *state.State, v *inventory.Inventory, p *policy.Policy, l *packages.List, now time.Time) (f fleetVersions) {
	var sets []packages.Set
	for e := range v.Board.Sharing() {
		for _, run := range e.Packages.Runs {
			samePolicy := run.Policy == p.Name && run.Target == p.Target.Name
			if samePolicy && run.MinAge >= p.Packages.MinAge && v.Wall(now).Before(run.Until) {
				sets = append(sets, run.Sets...)
			}
		}
	}
	if len(sets) == 0 {
		return f
	}
	f.bySource, f.replaced = map[string][]packages.Entry{}, map[packages.Release]bool{}
	seen, spent, blocks := map[packages.Entry]bool{}, spentVersions(s, p, l), s.Blocks()
	for _, e := range packages.CatalogOf(sets, l.Platform).Entries {
		switch _, blocked := blocks.Of(e.Release, e.Package); {
		case seen[e] || blocked:
		case e.Dependency:
			f.dependencies = append(f.dependencies, e)
		case !spent(e.Release):
			f.bySource[e.Release.Source()] = append(f.bySource[e.Release.Source()], e)
		}
		seen[e] = true
	}
	return f
}

// spentVersions returns a test for the versions that must not hold this shard back: those that its
// earlier runs have reached, and those of sources that its canaries could not install. Otherwise a
// shard with a stale mirror, or with other repositories, would keep fixes from the rest for ever.
func spentVersions(s *state.State, p *policy.Policy, l *packages.List) func(packages.Release) bool {
	reached, missed := map[string][]string{}, map[string]bool{}
	for _, r := range s.Rollouts() {
		if !r.Continues(&rollout.Rollout{Policy: p}) {
			continue
		}
		for _, e := range packages.CatalogOf(r.Sets, l.Platform).Entries {
			if !e.Dependency {
				reached[e.Release.Source()] = append(reached[e.Release.Source()], e.Release.Version())
			}
		}
		for release := range r.Missed {
			missed[release.Source()] = true
		}
	}
	return func(release packages.Release) bool {
		return missed[release.Source()] || slices.ContainsFunc(reached[release.Source()], func(version string) bool { return l.Format.Compare(release.Version(), version) <= 0 })
	}
}

// has reports whether another shard has frozen an update.
func (f *fleetVersions) has(release packages.Release) bool {
	return slices.ContainsFunc(f.bySource[release.Source()], func(e packages.Entry) bool { return e.Release == release })
}

// substitute returns the newest frozen update between a host's version and an offer that is not frozen, or nil.
func (f *fleetVersions) substitute(format packages.Format, u *packages.Update) (older *packages.Update) {
	if len(f.bySource) == 0 || !upgradable(u) || f.has(u.Release()) {
		return nil
	}
	floor := u.Installed
	for _, e := range f.bySource[u.Release().Source()] {
		version := e.Version
		if e.Compare(u.Package) != 0 { // the other shard's hosts may have other binaries of the source
			if version = e.Release.Version(); u.SourceVersion != "" {
				continue
			}
		}
		if format.Compare(floor, version) < 0 && format.Compare(version, u.Version) < 0 {
			older, floor = new(*u), version
			if older.Version, older.SourceVersion = version, ""; e.Release.Version() != version {
				older.SourceVersion = e.Release.Version()
			}
		}
	}
	return older
}

// fleetDependencies returns what the substitutes may need, and hosts are no longer offered: a
// kernel's image, for example, has a new name in each version.
func (b *ballot) fleetDependencies() []packages.Entry {
	if len(b.fleet.replaced) == 0 {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(b.fleet.dependencies), func(e packages.Entry) bool {
		return b.fleet.replaced[e.Release] || !b.promotion.allows(e.Release, true)
	})
}
