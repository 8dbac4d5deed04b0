package configtest

import (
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

// Examine tests one unit. Unlike Test, it tells a pass from a test that is missing or has no result, and also
// tests a service that is down. The caller must be about to start that service, or have done so.
func (t *Tester) Examine(ctx context.Context, unit string) Result {
	checks, invalid, err := t.checksOf(ctx, []string{unit}, true)
	if err != nil || len(invalid) > 0 || len(checks) == 0 {
		return Result{}
	}
	results, _ := t.runAll(ctx, checks) // a test that could not run has the zero result
	for _, r := range results {
		if r.Failure != "" && !outsideCause().MatchString(r.Failure) {
			return r
		}
	}
	return Result{Passed: !slices.ContainsFunc(results, func(r Result) bool { return !r.Passed })}
}
