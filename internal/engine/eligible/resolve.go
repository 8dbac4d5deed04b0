package eligible

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// serverPackage contains afloat's server, whose restart would interrupt the rollout's own supervision.
const serverPackage = "afloat"

// resolver makes the set of one platform.
type resolver struct {
	*ballot
	policy  *policy.Policy
	blocks  state.Blocks
	now     time.Time
	named   map[string]string // the target's packages, with their versions or ""
	entries []packages.Entry
	omitted []Omitted
	// awaited are the sources with a wanted update that is not proven.
	awaited []string
}

func (r *resolver) resolve() packages.Set {
	r.named = named(r.policy.Target)
	for _, name := range slices.Sorted(maps.Keys(r.sources)) {
		for _, o := range r.offers(r.sources[name]) {
			r.addOffer(o)
		}
	}
	for _, e := range append(r.promotion.dependencies(r.entries), r.fleetDependencies()...) {
		if _, named := r.named[e.Name]; (named || e.Name != serverPackage) && !r.policy.Packages.Excludes(e.Name) {
			r.entries = append(r.entries, e)
		}
	}
	// Hosts may disagree about the source of a package. It is a dependency only if none wants it.
	rank := map[bool]int{true: 1}
	slices.SortStableFunc(r.entries, func(a, b packages.Entry) int {
		return cmp.Or(a.Compare(b.Package), r.format.Compare(a.Version, b.Version), cmp.Compare(a.Version, b.Version), rank[a.Dependency]-rank[b.Dependency])
	})
	return packages.SetOf(r.platform, slices.CompactFunc(r.entries, func(a, b packages.Entry) bool { return a.Package == b.Package }))
}

// named returns the packages that a target names, each with its version or "".
func named(t policy.Target) map[string]string {
	versions := map[string]string{}
	if t.Name != policy.SecurityUpdates && t.Name != policy.AllUpdates {
		for _, item := range t.Names() {
			if name, version, _ := strings.Cut(item, "="); !packages.IsAdvisoryID(item) {
				versions[name] = version
			}
		}
	}
	return versions
}

// addOffer decides for all binaries of an update together, because they often require each other's exact version.
func (r *resolver) addOffer(o *offer) {
	binaries := o.candidates()
	release, pinned := r.pin(o.release, binaries)
	match := slices.MaxFunc(binaries, func(a, b candidate) int { return cmp.Compare(a.match, b.match) }).match
	excluded := slices.ContainsFunc(binaries, func(c candidate) bool { return c.excluded != NoMatch })
	upgradable := slices.ContainsFunc(binaries, func(c candidate) bool { return c.upgradable })
	for _, c := range binaries {
		_, named := r.named[c.Name]
		bad, blocked := r.blocks.Of(release, c.Package)
		allowed := !r.policy.Packages.Excludes(c.Name) && (named || c.Name != serverPackage)
		switch {
		case excluded && !c.installed && !c.added:
			r.omit(c.Package, reason.PackageExcluded, "excluded by the policy")
		case match == NoMatch || !c.installed:
		case match == BelowSeverity:
			r.omit(c.Package, reason.PackageBelowSeverity, "rated below "+r.policy.Packages.MinSeverity+" (packages.minSeverity)")
		case !allowed:
			r.omit(c.Package, reason.PackageExcluded, "afloat's server is updated only if the policy names it")
		case blocked:
			r.omit(c.Package, reason.PackageBlocked, fmt.Sprintf("blocked %s (to unblock: %s)", bad.Origin(), r.blocks.AllowCommand(bad.Rollout, release)))
		case !upgradable:
			r.omit(c.Package, reason.PackageHeld, "excluded, or blocked by its own agent, on every host")
		case !r.promotion.allows(release, false):
			r.omit(c.Package, reason.PackageUnproven, r.promotion.whyNot(release))
			r.awaited = append(r.awaited, release.Source())
		case !pinned && r.fleet.replaced[release]:
			r.omit(c.Package, reason.PackageTooNew, "another shard has frozen an older version for this rollout")
		case !pinned && o.ripe.After(r.now) && !r.fleet.has(release):
			r.omit(c.Package, reason.PackageTooNew, "first seen less than "+humanize.Duration(r.policy.Packages.MinAge)+" ago")
		default:
			r.entries = append(r.entries, packages.Entry{Package: c.Package, Release: release})
			continue
		}
		permitted := allowed && !blocked && !r.fleet.replaced[release]
		if permitted && c.installable() && r.promotion.allows(release, true) { // other updates may need it
			r.entries = append(r.entries, packages.Entry{Package: c.Package, Release: release, Dependency: true})
		}
	}
}

// pin gives a binary the version that the target names, and with it the other binaries that had the
// same version. It returns the update that they then are, and whether there was such a version:
// one that a person chose has no minimum age.
func (r *resolver) pin(release packages.Release, binaries []candidate) (packages.Release, bool) {
	instead := map[string]string{}
	for _, c := range binaries {
		if version := r.named[c.Name]; version != "" {
			instead[c.Version] = version
		}
	}
	for i := range binaries {
		if c := &binaries[i]; r.named[c.Name] != "" {
			c.Version = r.named[c.Name]
		} else if version := instead[c.Version]; version != "" {
			c.Version = version
		}
	}
	if len(instead) == 0 {
		return release, false
	}
	version := cmp.Or(instead[release.Version()], slices.Min(slices.Collect(maps.Values(instead))))
	return packages.ReleaseOf(release.Source(), version), true
}

func (r *resolver) omit(p packages.Package, code reason.Code, why string) {
	i := slices.IndexFunc(r.omitted, func(o Omitted) bool { return o.Reason == why })
	if i < 0 {
		i, r.omitted = len(r.omitted), append(r.omitted, Omitted{Platform: r.platform, Code: code, Reason: why})
	}
	if !slices.Contains(r.omitted[i].Packages, p) {
		r.omitted[i].Packages = append(r.omitted[i].Packages, p)
	}
}
