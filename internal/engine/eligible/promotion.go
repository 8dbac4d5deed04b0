package eligible

import (
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// NoMajority says why an update that has passed all waves of a policy is not proven.
const NoMajority = "no more than half of its working hosts have the update"

// proofsFor returns the proofs that a policy depends on, or nil if it has no packages.from.
func proofsFor(s *state.State, p *policy.Policy, now time.Time) *state.Proofs {
	if p.Packages.From == "" {
		return nil
	}
	return s.ProvenSets(now).By(p.Packages.From)
}

// promotion applies packages.from while the set of one platform is frozen. A nil promotion allows everything.
type promotion struct {
	proofs  *state.Proofs
	on      packages.Platform
	options policy.PackageOptions
	// by is the latest time at which a version may have been proven.
	by time.Time
	// older are the updates that stand in for a newer offer.
	older map[packages.Release]bool
	// young has, for each source, when versions that hosts could use reach provenFor.
	young map[string][]time.Time
}

func newPromotion(proofs *state.Proofs, on packages.Platform, o policy.PackageOptions, now time.Time) *promotion {
	return &promotion{proofs, on, o, now.Add(-o.ProvenFor), map[packages.Release]bool{}, map[string][]time.Time{}}
}

func (p *promotion) allows(release packages.Release, dependency bool) bool {
	return p == nil || p.proofs.Allows(p.on, release, dependency, p.by)
}

// whyNot says why an update is not allowed.
func (p *promotion) whyNot(release packages.Release) string {
	switch since := p.proofs.Since(p.on, release, false); {
	case since.IsZero() && p.proofs.LacksMajority(release):
		return "not proven by " + p.options.From + ": " + NoMajority
	case since.IsZero() && len(p.young[release.Source()]) > 0:
		return fmt.Sprintf("not proven by %s; an older version is, but for less than %s (packages.provenFor)", p.options.From, humanize.Duration(p.options.ProvenFor))
	case since.IsZero():
		return "not proven by " + p.options.From
	default:
		return fmt.Sprintf("the hosts of %s have run it for less than %s (packages.provenFor)", p.options.From, humanize.Duration(p.options.ProvenFor))
	}
}

// substitute returns the newest allowed update between a host's version and a newer offer that is not allowed, or nil.
func (p *promotion) substitute(format packages.Format, u *packages.Update) (older *packages.Update) {
	if p == nil || u.Installed == "" || p.allows(u.Release(), false) {
		return nil
	}
	for _, x := range ProvenVersions(p.proofs, p.on, format, u) {
		if source, at := x.Release.Source(), x.In.Since.Add(p.options.ProvenFor); x.In.Since.After(p.by) {
			if x.In.Stopped.IsZero() && !slices.Contains(p.young[source], at) {
				p.young[source] = append(p.young[source], at)
			}
			continue
		}
		older = new(*u)
		if older.Package, older.SourceVersion = x.Package, ""; x.Release.Version() != x.Version {
			older.SourceVersion = x.Release.Version()
		}
	}
	if older != nil {
		p.older[older.Release()] = true
	}
	return older
}

// ProvenVersions returns the versions of a pending update's package that are proven,
// above the installed one and up to the offered one. They are in ascending order, each with its first proof.
func ProvenVersions(proofs *state.Proofs, on packages.Platform, format packages.Format, u *packages.Update) (out []state.ProvenPackage) {
	all := proofs.Of(on, u.Release().Source())
	for _, x := range all {
		if x.Dependency || slices.ContainsFunc(out, func(y state.ProvenPackage) bool { return y.Release == x.Release }) {
			continue
		}
		// The proving hosts may have other binaries of the source.
		same := slices.IndexFunc(all, func(y state.ProvenPackage) bool { return y.Release == x.Release && y.Compare(u.Package) == 0 })
		switch {
		case x.Release == u.Release():
			x.Package = u.Package
		case same >= 0:
			x.Package = all[same].Package
		case u.SourceVersion == "":
			x.Package = packages.Package{Name: u.Name, Arch: u.Arch, Version: x.Release.Version()}
		default: // the binary's version cannot be derived from its source's
			continue
		}
		if format.Compare(u.Installed, x.Version) < 0 && format.Compare(x.Version, u.Version) <= 0 {
			out = append(out, x)
		}
	}
	slices.SortStableFunc(out, func(a, b state.ProvenPackage) int { return format.Compare(a.Version, b.Version) })
	return out
}

// dependencies returns what the proven sets behind some entries were allowed to install. Hosts may
// no longer be offered those packages: a kernel's image, for example, has a new name in each version.
func (p *promotion) dependencies(entries []packages.Entry) (out []packages.Entry) {
	if p == nil {
		return nil
	}
	seen := map[*state.ProvenSet]bool{}
	for _, e := range entries {
		all := p.proofs.Of(p.on, e.Release.Source())
		at := slices.IndexFunc(all, func(x state.ProvenPackage) bool { return x.Release == e.Release && !x.Dependency })
		if e.Dependency || at < 0 || seen[all[at].In] {
			continue
		}
		seen[all[at].In] = true
		for _, x := range all[at].In.Set.Entries() {
			if x.Dependency = true; p.allows(x.Release, true) {
				out = append(out, x)
			}
		}
	}
	return out
}

// ripening returns when versions of some sources reach provenFor.
func (p *promotion) ripening(sources []string) (times []time.Time) {
	for _, source := range slices.Compact(sources) {
		times = append(times, p.young[source]...)
	}
	return times
}

// superseded returns the updates of a set that stand in for a newer offer.
func (p *promotion) superseded(set *packages.Set) (out []packages.Release) {
	if p == nil {
		return nil
	}
	for _, e := range set.Entries() {
		if !e.Dependency && p.older[e.Release] && !slices.Contains(out, e.Release) {
			out = append(out, e.Release)
		}
	}
	return out
}
