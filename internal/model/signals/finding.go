package signals

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
)

// Finding is a subject that worked before a change, and has only failed since. It is a hint if an update lies between the two.
type Finding struct {
	Subject
	Detail string
	// Worked is when it last passed, and Failed when it first failed.
	Worked, Failed time.Time
	failures       int
	tallies        Tallies
}

// Requests and logins must fail so often and for so long. A job runs too rarely to wait for a second failure.
const (
	minFailures = 3
	minSpan     = 20 * time.Second
	// minShare divides a subject's users, or the responses of a shared path, into the smallest part whose failure counts.
	minShare = 10
)

// works reports whether the subject has passed since the change.
func (t Tally) works() bool { return t.After.Passed > 0 && !t.lostSite() }

// IsOpen reports whether the tally may still lead to a finding, or has one.
func (t Tally) IsOpen() bool { return !t.works() || len(t.Before.Sizes) > 1 }

// lostSite reports whether one of the sites that share a path only fails: errors have begun, and the responses of one size have stopped.
func (t Tally) lostSite() bool {
	if t.Before.Failed > 0 || t.After.Failed*minShare < t.After.Passed {
		return false
	}
	for class, n := range t.Before.Sizes {
		wasCommon := n >= minFailures && n*minShare >= t.Before.Passed
		if wasCommon && t.After.Sizes[class-1]+t.After.Sizes[class]+t.After.Sizes[class+1] == 0 {
			return true
		}
	}
	return false
}

// Findings compares the two periods. Jobs and logins come first, so that the many paths of one site do not displace them.
func (all Tallies) Findings() (found []Finding) {
	var subjects []Subject
	bySubject := map[Subject]Tallies{}
	for _, t := range all {
		if bySubject[t.Subject] == nil {
			subjects = append(subjects, t.Subject)
		}
		bySubject[t.Subject] = append(bySubject[t.Subject], t)
	}
	for _, s := range subjects {
		if f, fails := bySubject[s].finding(); fails {
			found = append(found, f)
		}
	}
	slices.SortStableFunc(found, func(a, b Finding) int {
		return cmp.Or(slices.Index(Kinds(), b.Kind)-slices.Index(Kinds(), a.Kind), b.failures-a.failures)
	})
	return found
}

// ofFindings returns the tallies of which the findings consist.
func (all Tallies) ofFindings() (failing Tallies) {
	for _, f := range all.Findings() {
		failing = append(failing, f.tallies...)
	}
	return failing
}

// finding compares the tallies of one subject. A job has one, with the user "", and so do most paths.
func (all Tallies) finding() (Finding, bool) {
	passing, failing := map[string]bool{}, map[string]bool{}
	for _, t := range all.Where(Tally.works) {
		passing[t.User] = true
	}
	failed := all.Where(func(t Tally) bool { return t.After.Failed > 0 && !passing[t.User] })
	if len(failed) == 0 {
		return Finding{}, false
	}
	sum := Tally{Subject: failed[0].Subject, First: failed[0].First}
	for _, t := range failed {
		failing[t.User] = true
		sum.Before.Passed, sum.After.Passed, sum.After.Failed = sum.Before.Passed+t.Before.Passed, sum.After.Passed+t.After.Passed, sum.After.Failed+t.After.Failed
		if t.Worked.After(sum.Worked) {
			sum.Worked = t.Worked
		}
		if t.First.Before(sum.First) {
			sum.First = t.First
		}
		if t.Last.After(sum.Last) {
			sum.Last, sum.Cause = t.Last, t.Cause
		}
	}
	lasts := sum.After.Failed >= minFailures && sum.Last.Sub(sum.First) >= minSpan
	isWidespread := len(failing)*minShare >= len(failing)+len(passing)
	f := Finding{sum.Subject, sum.describe(len(failing), len(passing)), sum.Worked, sum.First, sum.After.Failed, failed}
	return f, sum.Kind == Jobs || lasts && isWidespread
}

func (t Tally) describe(failingUsers, passingUsers int) string {
	text := humanize.Count(t.After.Failed, map[Kind]string{Requests: "request", Logins: "login", Jobs: "run"}[t.Kind])
	if t.Kind == Logins {
		text += " of " + humanize.Count(failingUsers, "user")
	}
	text += " failed"
	if t.Cause != "" {
		text += " (" + t.Cause + ")"
	}
	if t.After.Passed > 0 {
		return text + fmt.Sprintf(", and one of the sites with this path no longer answers; all %d passed before", t.Before.Passed)
	}
	text += fmt.Sprintf(" and none passed; %d passed before", t.Before.Passed)
	if t.Kind == Logins && passingUsers > 0 {
		text += "; " + humanize.Count(passingUsers, "other user") + " can log in"
	}
	return text
}
