package eligible

import (
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/advisory"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// Match is how an update relates to a policy's target. Of the binaries of one source, the highest counts.
type Match uint8

// The matches, in ascending order.
const (
	// NoMatch means that the target does not ask for the update.
	NoMatch Match = iota
	// BelowSeverity means that all fixes of the update are rated below packages.minSeverity.
	BelowSeverity
	// Unrated means that the update is selected because it may reach packages.minSeverity.
	Unrated
	// Matched means that the target asks for the update.
	Matched
)

// Selected reports whether the policy wants the update.
func (m Match) Selected() bool { return m >= Unrated }

// Filter decides which updates a policy asks for. Freezing, needs and plans all use it.
// Exclusions, blocks and proofs apply afterwards. It is not safe for concurrent use.
type Filter struct {
	policy *policy.Policy
	data   *advisory.Data
	cves   *cve.Lookup
	named  map[string]string
	ids    []string
	// matches and known cache lookups in data.
	matches map[lookupKey]Match
	known   map[string]bool
}

type lookupKey struct {
	platform                                          packages.Platform
	offered                                           packages.Package
	installed, source, sourceInstalled, sourceVersion string
	security                                          bool
}

// NewFilter returns the filter of a package policy. data and cves may be nil.
func NewFilter(p *policy.Policy, data *advisory.Data, cves *cve.Lookup) *Filter {
	return &Filter{p, data, cves, named(p.Target), p.Target.Advisories(), map[lookupKey]Match{}, map[string]bool{}}
}

// FilterOf is NewFilter with the server's data.
func FilterOf(v *inventory.Inventory, p *policy.Policy) *Filter {
	return NewFilter(p, v.Updates.Advisories, v.CVEs)
}

// readsAdvisories reports whether the policy selects some security updates by their advisories.
func (f *Filter) readsAdvisories() bool { return len(f.ids) > 0 || f.policy.Packages.MinSeverity != "" }

// Match judges an update by all fixes between the installed and the offered version. security says whether it has any.
func (f *Filter) Match(on packages.Platform, u *packages.Update, security bool) Match {
	_, named := f.named[u.Name]
	switch target := f.policy.Target.Name; {
	case u.Installed == "", f.policy.Packages.Exploited == policy.ExploitedOnly && !f.Hastens(on, u):
		return NoMatch
	case named, target == policy.AllUpdates, f.policy.Packages.Takes(u.Origin), security && target == policy.SecurityUpdates && !f.readsAdvisories():
		return Matched
	case !security || !f.readsAdvisories():
		return NoMatch
	case len(u.Advisories) > 0: // they are not part of the key
		return f.lookUp(on, u)
	}
	key := lookupKey{on, u.Package, u.Installed, u.Source, u.SourceInstalled, u.SourceVersion, u.Security}
	m, cached := f.matches[key]
	if !cached {
		m = f.lookUp(on, u)
		f.matches[key] = m
	}
	return m
}

// Hastens reports whether an update skips packages.minAge, because it fixes a known-exploited CVE.
func (f *Filter) Hastens(on packages.Platform, u *packages.Update) bool {
	return f.policy.Packages.Exploited.Hastens() && f.data.FixesExploited(on, u)
}

func (f *Filter) lookUp(on packages.Platform, u *packages.Update) Match {
	switch resolved := f.data.Resolved(on, u); {
	case slices.ContainsFunc(resolved, f.wants):
		return Matched
	case len(f.ids) > 0:
		return NoMatch
	case f.data.Ceiling(on, u, resolved) == "":
		return Unrated
	}
	return BelowSeverity
}

// wants reports whether an advisory is named or severe enough. A known-exploited CVE is critical.
func (f *Filter) wants(a packages.Advisory) bool {
	if len(f.ids) > 0 {
		return slices.ContainsFunc(f.ids, a.Matches)
	}
	return advisory.Rank(a.Severity) >= advisory.Rank(f.policy.Packages.MinSeverity) ||
		slices.ContainsFunc(a.CVEs, func(id string) bool { return f.cves.Exploited(cve.ID(id)) })
}

// WantedSince returns since when the policy has wanted an update of a package that a host has needed
// since a given time. Versions that the filter passed over do not count: after months of minor
// fixes, a severe one would otherwise skip packages.minAge.
func (f *Filter) WantedSince(l *packages.List, u *packages.Update, needed time.Time, seen []inventory.Sighting) time.Time {
	if !f.readsAdvisories() {
		return needed
	}
	passed := ""
	for _, s := range seen {
		if (passed == "" || l.Format.Compare(passed, s.Version) < 0) && f.passedOver(l, u, s) {
			passed = s.Version
		}
	}
	for _, s := range seen {
		if passed != "" && l.Format.Compare(passed, s.Version) < 0 {
			return state.Later(needed, s.At)
		}
	}
	return needed
}

// passedOver reports whether a sighting is an earlier offer for an update, and is known not to be selected.
func (f *Filter) passedOver(l *packages.List, u *packages.Update, s inventory.Sighting) bool {
	lacksSource := u.SourceVersion != "" && s.SourceVersion == ""
	lacksAdvisories := len(u.Advisories) > 0 && len(s.Advisories) == 0
	earlierOffer := l.Format.Compare(u.Installed, s.Version) < 0 && l.Format.Compare(s.Version, u.Version) < 0
	if lacksSource || lacksAdvisories || !earlierOffer {
		return false
	}
	earlier := *u
	earlier.Version, earlier.SourceVersion = s.Version, s.SourceVersion
	earlier.Advisories = slices.DeleteFunc(slices.Clone(u.Advisories), func(a packages.Advisory) bool {
		return !slices.ContainsFunc(s.Advisories, func(b packages.Advisory) bool { return a.ID == b.ID })
	})
	return !f.Match(l.Platform, &earlier, true).Selected()
}

// RipeAt returns when an update reaches packages.minAge.
func (f *Filter) RipeAt(updates *inventory.Updates, l *packages.List, u *packages.Update) time.Time {
	if f.Hastens(l.Platform, u) {
		return time.Time{}
	}
	since := f.WantedSince(l, u, updates.NeededSince(l, u), updates.Sightings(l.Platform, u.Name))
	return updates.RipeAt(l, u, since, f.policy.Packages.MinAge)
}

// issuers has the distribution of each kind of advisory for apt hosts.
var issuers = map[string]string{"DSA": "debian", "DLA": "debian", "USN": "ubuntu"}

// Undecided returns the target's advisories for which the data cannot tell whether a host needs an update.
func (f *Filter) Undecided(l *packages.List) (ids []string) {
	for _, id := range f.ids {
		kind, _, _ := strings.Cut(id, "-")
		var undecided bool
		if l.Format == packages.Deb {
			mayConcernHost := kind == "CVE" || issuers[kind] == l.Platform.OS
			undecided = mayConcernHost && (f.data.Lacks(l) || !f.knows(id))
		} else {
			undecided = issuers[kind] == "" && lacksDetails(l, kind == "CVE")
		}
		if undecided && !slices.ContainsFunc(l.Updates, func(u packages.Update) bool { return hasAdvisory(u.Advisories, id) }) {
			ids = append(ids, id)
		}
	}
	return ids
}

func (f *Filter) knows(id string) bool {
	if _, cached := f.known[id]; !cached {
		f.known[id] = f.data.Knows(id)
	}
	return f.known[id]
}

// lacksDetails reports whether a dnf host has security updates, but names no advisory, or no CVE, for any of them.
// Some repositories omit the CVEs, and agents drop both from a list that is too large.
func lacksDetails(l *packages.List, cves bool) (lacks bool) {
	for i := range l.Updates {
		if slices.ContainsFunc(l.Updates[i].Advisories, func(a packages.Advisory) bool { return !cves || len(a.CVEs) > 0 }) {
			return false
		}
		lacks = lacks || l.Updates[i].Security
	}
	return lacks
}

func hasAdvisory(all []packages.Advisory, id string) bool {
	return slices.ContainsFunc(all, func(a packages.Advisory) bool { return a.Matches(id) })
}

// sources returns the source packages of a list's updates that have a given match.
func (f *Filter) sources(l *packages.List, m Match) (names []string) {
	for i := range l.Updates {
		if u := &l.Updates[i]; f.Match(l.Platform, u, f.data.IsSecurity(l.Platform, u)) == m {
			names = append(names, u.Release().Source())
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
