package needs

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/history"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// Condition says whether a host is patched. Its values are those of the API, like those of Fix and State.
type Condition string

// The conditions.
const (
	UpToDate Condition = "up-to-date"
	InNeed   Condition = "in-need"
	Unseen   Condition = "unknown"
)

// ConditionOf returns the condition of a host. One that afloat cannot see into is never up to date.
func ConditionOf(u Unknown, all []Need) Condition {
	switch {
	case u.Code != "":
		return Unseen
	case len(all) > 0:
		return InNeed
	}
	return UpToDate
}

// Fix is the kind of a need.
type Fix string

// The kinds of need.
const (
	Update    Fix = "update"
	LivePatch Fix = "live-patch"
	Reboot    Fix = "reboot"
	Restart   Fix = "restart"
)

// State says what becomes of a need if nobody acts.
type State string

// The states.
const (
	Scheduled  State = "scheduled"
	InProgress State = "in-progress"
	Stuck      State = "blocked"
	Uncovered  State = "uncovered"
	Accepted   State = "accepted"
)

// Moving reports whether a need ends without a person.
func (s State) Moving() bool { return s == Scheduled || s == InProgress }

// Course is the state of a need with its reason. Code is "" exactly if the need is moving.
type Course struct {
	State State
	Cause
	// Next is when a policy takes the need, or when its acceptance ends, on the wall clock.
	Next time.Time
}

// better returns the course that is closer to a fix.
func (c Course) better(other Course) Course {
	rank := func(c Course) int { return slices.Index([]State{Uncovered, Stuck, Scheduled, InProgress}, c.State) }
	if rank(other) > rank(c) || c.State == Scheduled && other.State == Scheduled && other.Next.Before(c.Next) {
		return other
	}
	return c
}

func stuck(c Cause) Course { return Course{State: Stuck, Cause: c} }

// Need is one fix that one host lacks.
type Need struct {
	Fix              Fix
	Subject, Version string
	// Security is unset for an update that fixes no vulnerability. It has no severity and no deadline.
	Security, Exploited bool
	// ExploitedCVEs are those that an update fixes.
	ExploitedCVEs []string
	// Origin is the third party that offers an update, and Listener a listening service that has loaded it.
	Origin   packages.Origin
	Listener string
	// Unoffered are the advisories of a fix that no source offers.
	Unoffered []packages.Advisory
	// AwaitsRefresh is set if newer package lists may offer it.
	AwaitsRefresh bool
	// Vendor is set if Subject is the vendor of a live patch.
	Vendor   bool
	Severity history.Severity
	Course
	// Since and Due are times of the server's clock. Due is zero until the history has the need.
	Since, Due time.Time
	Overdue    bool
	// Wait is the index of the oldest of the host's waits that has the need, or -1.
	Wait int
	// Updates are the indexes of its packages in the host's list.
	Updates []int
}

// date adds a wait to the need. Waits come oldest first.
func (n *Need) date(i int, w history.Wait) {
	if n.Wait < 0 {
		n.Wait, n.Since, n.Due = i, w.Since, w.Due()
	}
	if n.Severity = min(n.Severity, w.Severity); w.Due().Before(n.Due) {
		n.Due = w.Due()
	}
}

// subject identifies the fixes in the history that make one need.
type subject struct {
	name      string
	inPackage bool
}

// subjectCache reads each set of fixes once, as one package may have hundreds of advisories. It may be nil.
type subjectCache map[history.Needs][]subject

func (c subjectCache) of(set history.Needs) []subject {
	all, known := c[set]
	if known {
		return all
	}
	for _, f := range set.Fixes() {
		all = append(all, subject{f.Subject, f.Package})
	}
	if all = slices.Clone(slices.Compact(all)); c != nil {
		c[set] = all
	}
	return all
}

// lacking is the needs that the history has for a host, without their courses.
type lacking struct {
	order []subject
	needs map[subject]*Need
}

func (s *Situation) lacking() lacking {
	l := lacking{needs: map[subject]*Need{}}
	for i, w := range s.Waits {
		for _, key := range s.subjects.of(w.Fixes) {
			if l.needs[key] == nil {
				l.needs[key], l.order = &Need{Subject: key.name, Security: true, Severity: history.Unrated, Wait: -1}, append(l.order, key)
			}
			l.needs[key].date(i, w)
		}
	}
	return l
}

// Assess returns the needs of a host, and the cause for each update of its list.
func Assess(s Situation) (all []Need, causes []Cause) {
	open := s.lacking()
	if s.List.List != nil {
		all, causes = s.updateNeeds(open)
	}
	updates := all
	all = append(slices.Clip(all), s.unofferedNeeds(open, updates)...)
	var installed []*Need // their updates have left the list, but have not taken effect or cannot be seen
	for _, key := range open.order {
		switch n := open.needs[key]; {
		case n == nil, !key.inPackage && s.retracted(key.name):
		case !key.inPackage:
			all = append(all, s.liveNeed(*n, updates))
		case s.List.List == nil, s.AwaitsInstalled:
			n.Fix, n.Course = Update, stuck(Cause{Code: cmp.Or(s.Unknown.Code, reason.NoUpdateList), Detail: "the host's pending updates are unknown"})
			n.markExploited(s.recordedExploited(n.Subject))
			all = append(all, *n)
		default:
			installed = append(installed, n)
		}
	}
	all = append(all, s.pendingNeeds(installed, updates)...)
	for i := range all {
		n := &all[i]
		if n.Fix == Update && n.Security {
			n.Listener = s.listenerOf(n)
		}
		s.applyChecks(n, causes)
		s.postpone(n)
		s.settle(n)
		s.markCauses(n, causes)
	}
	return all, causes
}

// settle applies the rules that hold for every kind of need.
func (s *Situation) settle(n *Need) {
	at := s.acceptanceOf(n)
	switch {
	case s.Pause != nil && at < 0 && s.Acting == "":
		n.Course = Course{Accepted, s.pauseCause(), s.Pause.Until}
	case n.State == Accepted && (at < 0 || !n.Exploited) || n.State == InProgress && !s.Offline && !s.Stopped:
	case at >= 0:
		a := s.Acceptances[at]
		n.Course = Course{Accepted, Cause{Code: reason.NeedAccepted, Detail: "accepted by " + a.By + " (" + a.ID + "): " + a.Reason}, a.Until.Add(s.Ahead)}
	case n.State == Stuck && !s.Offline:
	case s.Offline && (n.State != InProgress || s.Acting == ""): // a rollout may be rebooting it
		n.Course = stuck(Cause{Code: reason.HostOffline, Detail: "the host is offline"})
	case s.Stopped && n.State.Moving():
		n.Course = stuck(Cause{Code: reason.Stopped, Detail: "the emergency stop is on"})
	}
	n.Overdue = n.State != Accepted && !n.Due.IsZero() && s.Now.After(n.Due)
}

// acceptanceOf returns the index of the acceptance that covers a need, or -1. An update for known-exploited
// CVEs is covered only if each of them is accepted, because its package may have been accepted long before.
func (s *Situation) acceptanceOf(n *Need) (at int) {
	subjects := n.CVEs()
	if len(subjects) == 0 {
		subjects = []string{n.Subject}
	}
	for _, subject := range subjects {
		if at = slices.IndexFunc(s.Acceptances, func(a *Acceptance) bool { return strings.EqualFold(a.Subject, subject) }); at < 0 {
			break
		}
	}
	return at
}

// CVEs returns the known-exploited CVEs of a need.
func (n *Need) CVEs() []string {
	if n.Exploited && n.Fix != Update {
		return []string{n.Subject}
	}
	return n.ExploitedCVEs
}

// Urgent reports whether a need requires an operator at once, because its CVE is being exploited.
func (n *Need) Urgent() bool {
	return n.Exploited && !n.State.Moving() && n.Code != reason.NeedAccepted
}
