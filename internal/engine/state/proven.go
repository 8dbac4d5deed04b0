package state

import (
	"iter"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// ProvenSet is what one rollout has taken through all its waves on one platform. It outlives the
// rollout, its hosts and its policy, because packages.from reads it.
type ProvenSet struct {
	// Policy is Rollout.ProvesFor.
	Policy  string `json:"policy"`
	Rollout string `json:"rollout"`
	// Direct is set if no stored policy started the rollout. It proves nothing for one that is stored later.
	Direct bool `json:"direct,omitempty"`
	// Pending is why the set is no proof yet, or "".
	Pending ProofWait `json:"pending,omitempty"`
	// Ended is when its waves ended.
	Ended time.Time `json:"ended,omitzero"`
	// Since is that time, plus the time in which none of its hosts was online.
	Since time.Time `json:"since"`
	// Stopped is since when none has been online, or the zero time.
	Stopped time.Time `json:"stopped,omitzero"`
	// Set has the updates that passed, and the dependencies that they were allowed to install.
	Set packages.Set `json:"set"`
}

const (
	// maxProvenPackages bounds the packages of all proven sets.
	maxProvenPackages = 20_000
	// keptWhole is how many of the newest sets keep their dependencies in any case.
	keptWhole = 8
)

// noteProven records the updates of a rollout that have passed on a platform.
func (s *State) noteProven(r *rollout.Rollout, on packages.Platform, passed func(packages.Release) bool, at time.Time) {
	undone := s.undoneUpdates(r)
	entries := slices.DeleteFunc(packages.CatalogOf(r.AllSets(), on).Entries, func(e packages.Entry) bool {
		takenBack := slices.Contains(r.Withdrawn, e.Release) || slices.Contains(undone, e.Release)
		untested := !e.Dependency && !passed(e.Release)
		return takenBack || untested
	})
	set := packages.SetOf(on, entries)
	if len(set.Packages) == 0 {
		return
	}
	p := ProvenSet{Policy: r.ProvesFor(), Rollout: r.ID, Direct: r.Origin == rollout.OriginDirect, Ended: at, Since: at, Set: set}
	if r.Origin != "" {
		p.Pending = Uncounted
	}
	kept := without(s.provenSets, func(p ProvenSet) bool { return p.Pending != "" && s.rollouts[p.Rollout] == nil })
	s.provenSets = trimProven(append(kept, p))
}

// trimProven keeps the sets within their limit. The oldest lose their dependencies first, which
// are most of a set and recur in later ones. Only then are whole sets dropped.
func trimProven(all []ProvenSet) []ProvenSet {
	excess := -maxProvenPackages
	for i := range all {
		excess += len(all[i].Set.Packages) + len(all[i].Set.Dependencies)
	}
	for i := 0; excess > 0 && i < len(all)-keptWhole; i++ {
		set := &all[i].Set
		excess -= len(set.Dependencies)
		*set = packages.SetOf(set.Platform, set.Entries()[:len(set.Packages)])
	}
	for excess > 0 && len(all) > 1 {
		excess, all = excess-len(all[0].Set.Packages)-len(all[0].Set.Dependencies), all[1:]
	}
	return all
}

// ProofClocks returns the proven sets whose rollouts have not retired. The clocks of the others stay as they are.
func (s *State) ProofClocks() iter.Seq[*ProvenSet] {
	return func(yield func(*ProvenSet) bool) {
		for i := range s.provenSets {
			if p := &s.provenSets[i]; s.rollouts[p.Rollout] != nil && !yield(p) {
				return
			}
		}
	}
}

func (s *State) setProofClock(e UpdateEvent, at time.Time) {
	s.provenSets = slices.Clone(s.provenSets)
	for i := range s.provenSets {
		if p := &s.provenSets[i]; p.Rollout == e.Rollout && p.Set.Platform == e.Platform {
			if p.Since, p.Stopped = p.sinceAt(at), (time.Time{}); e.Kind == ProofStopped {
				p.Stopped = at
			}
		}
	}
}

// sinceAt returns Since as it would be if a host came online now.
func (p *ProvenSet) sinceAt(now time.Time) time.Time {
	if p.Stopped.IsZero() || now.Before(p.Stopped) {
		return p.Since
	}
	return p.Since.Add(now.Sub(p.Stopped))
}

// disprove takes packages out of the proven sets.
func (s *State) disprove(drop func(*ProvenSet, packages.Entry) bool) {
	var kept []ProvenSet
	for _, p := range s.provenSets {
		all := p.Set.Entries()
		if rest := slices.DeleteFunc(all, func(e packages.Entry) bool { return drop(&p, e) }); len(rest) < len(all) {
			p.Set = packages.SetOf(p.Set.Platform, rest)
		}
		if len(p.Set.Packages) > 0 {
			kept = append(kept, p)
		}
	}
	s.provenSets = kept
	s.invalidatePlans()
}

// disproveFor ends the proof of updates that a rollout's policy has reverted. A block would not be
// enough: the revert of an operator who is limited to some hosts makes none.
func (s *State) disproveFor(r *rollout.Rollout, releases []packages.Release) {
	s.disprove(func(p *ProvenSet, e packages.Entry) bool {
		samePolicy := p.Policy != "" && p.Policy == r.ProvesFor()
		return (samePolicy || p.Rollout == r.ID) && slices.Contains(releases, e.Release)
	})
}

// undoneUpdates returns the updates that enough hosts have failed with to block them, in no order. It also
// counts failures after the watch period: those block nothing, but such an update must not be promoted.
func (s *State) undoneUpdates(r *rollout.Rollout) (out []packages.Release) {
	failed, own := map[packages.Release]int{}, map[packages.Release]int{}
	for _, h := range s.hosts {
		for _, x := range h.Rejected {
			if !x.Local {
				failed[x.Release]++
			}
			if x.Tester == r.Tester() {
				own[x.Release]++
			}
		}
	}
	for release, n := range failed {
		if t := s.Updates.Of(release); t != nil && n >= gate.RevertHosts && n*claimWeight >= t.Healthy {
			out = append(out, release)
		}
	}
	for release, n := range own {
		if t := s.Updates.Of(release).Own(r); t != nil && n >= gate.RevertHosts && n*claimWeight >= t.Healthy {
			out = append(out, release)
		}
	}
	return out
}

// KnowsSource reports whether the value of packages.from names anything, now or in the past.
func (s *State) KnowsSource(from string) bool {
	if s.Standing[from] != nil || s.rollouts[from] != nil {
		return true
	}
	return slices.ContainsFunc(s.Rollouts(), func(r *rollout.Rollout) bool { return r.ProvesFor() == from }) ||
		slices.ContainsFunc(s.provenSets, func(p ProvenSet) bool { return p.Policy == from || p.Rollout == from })
}

// ProvenSets is a copy of all that was proven. It may be read outside of the event loop.
type ProvenSets struct {
	sets   []ProvenSet
	blocks Blocks
	// names are those of the stored policies.
	names map[string]bool
}

// ProvenSets returns what is proven now.
func (s *State) ProvenSets(now time.Time) ProvenSets {
	if len(s.provenSets) == 0 {
		return ProvenSets{}
	}
	all := ProvenSets{slices.Clone(s.provenSets), s.Blocks(), map[string]bool{}}
	for i := range all.sets {
		all.sets[i].Since = all.sets[i].sinceAt(now)
	}
	slices.SortStableFunc(all.sets, func(a, b ProvenSet) int { return a.Since.Compare(b.Since) })
	for name := range s.Standing {
		all.names[name] = true
	}
	return all
}

// OfPolicy returns the sets of one policy, oldest first.
func (all ProvenSets) OfPolicy(name string) []ProvenSet {
	return without(all.sets, func(p ProvenSet) bool { return !all.belongs(&p, name) || p.Pending != "" })
}

// belongs reports whether a set counts for a policy's name.
func (all ProvenSets) belongs(p *ProvenSet, name string) bool {
	return p.Policy == name && (!p.Direct || !all.names[name])
}

// Proofs are the versions that one policy or rollout has proven, and that are not blocked.
type Proofs struct {
	bySource map[provenSource][]ProvenPackage
	minority map[packages.Release]bool
}

type provenSource struct {
	on   packages.Platform
	name string
}

// ProvenPackage is one package of a proven set.
type ProvenPackage struct {
	packages.Entry
	In *ProvenSet
}

// By returns the proofs of the policy or rollout that packages.from names.
func (all ProvenSets) By(from string) *Proofs {
	out := &Proofs{map[provenSource][]ProvenPackage{}, map[packages.Release]bool{}}
	wanted := func(p *ProvenSet) bool { return all.belongs(p, from) }
	if IsID(from) && !all.names[from] {
		wanted = func(p *ProvenSet) bool { return p.Rollout == from }
	}
	for i := range all.sets {
		p := &all.sets[i]
		if !wanted(p) {
			continue
		}
		for _, e := range p.Set.Entries() {
			if p.Pending != "" {
				out.minority[e.Release] = out.minority[e.Release] || !e.Dependency
			} else if _, blocked := all.blocks.Of(e.Release, e.Package); !blocked {
				key := provenSource{p.Set.Platform.Major(), e.Release.Source()}
				out.bySource[key] = append(out.bySource[key], ProvenPackage{e, p})
			}
		}
	}
	return out
}

// Of returns the proven packages of a source, oldest proof first.
func (p *Proofs) Of(on packages.Platform, source string) []ProvenPackage {
	return p.bySource[provenSource{on.Major(), source}]
}

// Since returns when an update was first proven, or the zero time. If dependency is set, it is
// enough that proven updates were allowed to install it.
func (p *Proofs) Since(on packages.Platform, release packages.Release, dependency bool) time.Time {
	for _, x := range p.Of(on, release.Source()) {
		if x.Release == release && (dependency || !x.Dependency) {
			return x.In.Since
		}
	}
	return time.Time{}
}

// Allows reports whether an update was proven by a time.
func (p *Proofs) Allows(on packages.Platform, release packages.Release, dependency bool, by time.Time) bool {
	since := p.Since(on, release, dependency)
	return !since.IsZero() && !since.After(by)
}

// LacksMajority reports whether an update has passed all waves, but on too few hosts.
func (p *Proofs) LacksMajority(release packages.Release) bool { return p.minority[release] }

// Dropped reports whether a finding says that a host's archives no longer have a proven version, or lack that of another shard.
// A lagging mirror cannot be the cause, because no host is ordered more than it is offered.
func Dropped(r *rollout.Rollout, f rollout.Finding) bool {
	return (r.Policy.Packages.From != "" || r.Substituted) && f.Code == reason.PackageNotOffered
}

func (h *Host) noteDropped(id string, f rollout.Finding) {
	h.Dropped = without(h.Dropped, func(old Rejection) bool {
		return hasSource(f.Releases, old.Release.Source()) && (old.Rollout != id || slices.Contains(f.Releases, old.Release))
	})
	for _, release := range f.Releases {
		h.Dropped = append(h.Dropped, Rejection{Release: release, Rollout: id, Code: f.Code})
	}
	h.Dropped = h.Dropped[max(0, len(h.Dropped)-packages.MaxPackages):]
}

// DroppedVersion returns the entry of Dropped for an update, or nil. The host may be nil.
func (h *Host) DroppedVersion(release packages.Release) *Rejection {
	if h == nil {
		return nil
	}
	if at := slices.IndexFunc(h.Dropped, func(x Rejection) bool { return x.Release == release }); at >= 0 {
		return &h.Dropped[at]
	}
	return nil
}
