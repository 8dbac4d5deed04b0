package needs

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/history"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// updateNeeds returns a need for each source package with a security update, an update of a third
// party, or an update that a policy installs. It takes those out of open.
func (s *Situation) updateNeeds(open lacking) (all []Need, causes []Cause) {
	intents := s.intents()
	causes = s.causes(intents)
	places := map[string]int{}
	for i := range s.List.Updates {
		u := &s.List.Updates[i]
		if u.Installed == "" {
			continue
		}
		name := sourceOf(u)
		at, known := places[name]
		if !known {
			at, places[name] = len(all), len(all)
			all = append(all, Need{Fix: Update, Subject: name, Severity: history.Unrated, Wait: -1})
		}
		all[at].Updates, all[at].Security = append(all[at].Updates, i), all[at].Security || s.Security[i]
		all[at].Origin = cmp.Or(all[at].Origin, u.Origin)
	}
	all = slices.DeleteFunc(all, func(n Need) bool {
		return !n.Security && n.Origin == packages.Origin{} && !intents[n.Subject].scheduled
	})
	for i := range all {
		n := &all[i]
		lead := s.leading(n, causes)
		n.Version, n.Since = s.List.Updates[lead].Version, state.Later(s.List.NeededSince[lead], s.Joined)
		key := subject{n.Subject, true}
		if recorded := open.needs[key]; recorded != nil && n.Security {
			n.Severity, n.Since, n.Due, n.Wait, open.needs[key] = recorded.Severity, recorded.Since, recorded.Due, recorded.Wait, nil
		}
		n.markExploited(s.exploitedIn(n))
		n.Course = s.updateCourse(lead, intents[n.Subject], causes[lead])
	}
	return all, causes
}

// exploitedIn returns the known-exploited CVEs that the updates of a need fix.
func (s *Situation) exploitedIn(n *Need) []string {
	if !n.Security || s.Advisories.ExploitedFeed() == nil {
		return nil
	}
	var resolved []packages.Advisory
	for _, i := range n.Updates {
		resolved = append(resolved, s.Advisories.Resolved(s.List.Platform, &s.List.Updates[i])...)
	}
	return s.Advisories.Exploited(resolved)
}

// leading returns the package of a need that decides its course: a security update with a cause, if there is one.
func (s *Situation) leading(n *Need, causes []Cause) int {
	rank := func(i int) (rank int) {
		for _, counts := range [...]bool{s.Security[i], causes[i].Code != "", causes[i].Attention} {
			if rank *= 2; counts {
				rank++
			}
		}
		return rank
	}
	return slices.MaxFunc(n.Updates, func(a, b int) int { return rank(a) - rank(b) })
}

func (s *Situation) updateCourse(i int, want intent, cause Cause) Course {
	switch kind := KindOf(cause.Code); {
	case cause.Code == "":
	case kind == Held || kind == Excluded:
		return Course{State: Accepted, Cause: cause}
	default:
		return stuck(cause)
	}
	u := &s.List.Updates[i]
	course := uncovered("no scheduled policy installs it")
	if u.Origin != (packages.Origin{}) && !s.Security[i] {
		course.Detail = "an unrated update from " + u.Origin.Name + ", which no scheduled policy installs (packages.origins)"
	}
	if p := want.below; p != nil {
		course.Cause = Cause{Code: reason.PackageBelowSeverity, Detail: "rated below " + p.Packages.MinSeverity + ", the packages.minSeverity of policy " + p.Name}
	}
	for _, r := range s.Rollouts {
		if r.Action == policy.Packages && r.has(u.Package) {
			course = course.better(s.underRollout(r))
		}
	}
	if course.State == Stuck {
		return course // it keeps later runs from starting
	}
	for _, p := range want.by {
		if s.hastens(p, u) {
			course = course.better(Course{State: Scheduled, Cause: Cause{Detail: "policy " + p.Name + " will take it at once (packages.exploited)", Policy: p.Name}})
		} else if p.proofs != nil {
			course = course.better(s.promoted(i, p))
		} else {
			course = course.better(p.course(s.ripe(i, p), s.Now.Add(s.Ahead)))
		}
	}
	return course
}

// hastens reports whether a policy is about to start a run for an update, outside its schedule.
func (s *Situation) hastens(p *Policy, u *packages.Update) bool {
	on := s.List.Platform
	if p.frozen == nil || p.Halt.Code != "" || p.frozen.Has(on, u.Release()) || !s.filter(p).Hastens(on, u) {
		return false
	}
	return p.proofs == nil || p.proofs.Allows(on, u.Release(), false, s.Now.Add(-p.Packages.ProvenFor))
}

func uncovered(detail string) Course {
	return Course{State: Uncovered, Cause: Cause{Code: reason.NoPolicy, Detail: detail}}
}

// ripe returns when an update is old enough for a policy, on the wall clock.
func (s *Situation) ripe(i int, p *Policy) time.Time {
	minAge := p.Packages.MinAge
	if minAge == 0 || s.List.FirstSeen == nil || s.filter(p).Hastens(s.List.Platform, &s.List.Updates[i]) {
		return time.Time{}
	}
	published := s.Advisories.Published(s.List.Platform, &s.List.Updates[i])
	wanted := s.List.NeededSince[i]
	if s.List.Sightings != nil {
		wanted = s.filter(p).WantedSince(s.List.List, &s.List.Updates[i], wanted, s.List.Sightings[i])
	}
	return inventory.Ripe(published, s.List.FirstSeen[i].Add(s.Ahead), wanted.Add(s.Ahead), minAge)
}

// markCauses gives the packages of a need what only the need knows: that it is accepted, or overdue.
func (s *Situation) markCauses(n *Need, causes []Cause) {
	for _, i := range n.Updates {
		switch c := &causes[i]; {
		case KindOf(n.Code) == Tolerated:
			*c = n.Cause
		case n.Overdue && c.Code == "" && s.Security[i] && !s.Offline:
			*c = Cause{Code: reason.SecurityUpdateOverdue, Detail: n.Detail}
		}
	}
}

// Names reports whether a name identifies one of the host's needs: its subject, or a package, advisory or CVE of its update.
func (s *Situation) Names(n *Need, name string) bool {
	switch {
	case strings.EqualFold(name, n.Subject):
		return true
	case n.Fix != Update:
		return false
	case slices.ContainsFunc(n.Unoffered, func(a packages.Advisory) bool { return a.Matches(name) }):
		return true
	case s.List.List == nil, s.AwaitsInstalled && len(n.Updates) == 0: // only the history knows its advisories
		return slices.ContainsFunc(s.Waits, func(w history.Wait) bool {
			return slices.ContainsFunc(w.Fixes.Fixes(), func(f history.Fix) bool { return f.Subject == n.Subject && strings.EqualFold(f.Advisory, name) })
		})
	}
	return slices.ContainsFunc(n.Updates, func(i int) bool { return s.List.Updates[i].Name == name }) || s.fixesCVE(n, strings.ToUpper(name))
}

// fixesCVE reports whether the update of a need is known to fix a CVE.
func (s *Situation) fixesCVE(n *Need, id string) bool {
	return slices.ContainsFunc(n.Updates, func(i int) bool {
		return slices.ContainsFunc(s.Advisories.Resolved(s.List.Platform, &s.List.Updates[i]), func(a packages.Advisory) bool {
			return a.Matches(id)
		})
	})
}
