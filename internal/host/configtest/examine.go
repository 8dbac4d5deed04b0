package configtest

import (
	"cmp"
	"context"
	"slices"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// Result is what the tests of one unit have shown. It is zero if they have not judged its configuration.
type Result struct {
	// Passed is set if the unit has tests, and each has ended without an error.
	Passed bool
	// Failure is Failure.Detail.
	Failure string
}

// outsideCause matches the complaints about something that can end by itself: a name, the network, a resource, the rights
// to a file, or a file that only exists at run time. The test and its service then fail for one reason, so it proves nothing.
var outsideCause = lazy.Regexp(`(?i)/run/|/var/log/|resol[uv]|host not found|unknown host|not known|getaddrinfo|connect|bind\b|address|unreachable|` +
	`timed out|temporar|no space|quota|read-only|memory|too many open|permission denied|expired`)

// Testable returns those of some units that have a test, and for each whether it is the administrator's.
func (t *Tester) Testable(ctx context.Context, units []string) (map[string]bool, error) {
	p, err := t.findTests(ctx, units)
	byHook := map[string]bool{}
	for _, unit := range p.known {
		byHook[unit] = false
	}
	for _, c := range p.checks {
		byHook[c.unit] = true
	}
	return byHook, err
}

// Examine tests some units. Unlike Test, it tells a pass from a test that is missing or has no result.
// due are those among them that the caller is about to start, or has started. They are tested even if they are down,
// and only their tests run as root.
func (t *Tester) Examine(ctx context.Context, units, due []string) map[string]Result {
	p, err := t.planFor(ctx, units, due)
	if err != nil {
		return nil
	}
	var checks []check
	for _, c := range p.checks {
		if slices.Contains(due, c.unit) {
			checks = append(checks, c)
		} else if c.user != nil || !c.private {
			checks = append(checks, c.demote())
		}
	}
	results, _ := t.runAll(ctx, checks) // a test that could not run has the zero result
	byUnit := map[string]Result{}
	for i, r := range results {
		if outsideCause().MatchString(r.Failure) {
			r = Result{}
		}
		if earlier, several := byUnit[checks[i].unit]; several {
			r = Result{Passed: r.Passed && earlier.Passed, Failure: cmp.Or(earlier.Failure, r.Failure)}
		}
		byUnit[checks[i].unit] = r
	}
	for _, f := range p.invalid {
		delete(byUnit, f.Unit)
	}
	return byUnit
}
