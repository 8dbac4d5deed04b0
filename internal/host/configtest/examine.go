package configtest

import (
	"context"
	"slices"
	"strings"
)

// Result is what the tests of one unit have shown. It is zero if they have not judged its configuration.
type Result struct {
	// Passed is set if the unit has tests, and each has ended without an error.
	Passed bool
	// Failure is Failure.Detail.
	Failure string
}

// Examine tests one unit. Unlike Test, it tells a pass from a test that is missing or has no result, and also
// tests a service that is down. The caller must be about to start that service, or have done so.
func (t *Tester) Examine(ctx context.Context, unit string) Result {
	checks, invalid, err := t.checksOf(ctx, []string{unit}, true)
	if err != nil || len(invalid) > 0 || len(checks) == 0 {
		return Result{}
	}
	results, _ := t.runAll(ctx, checks) // a test that could not run has the zero result
	for _, r := range results {
		if lacksRuntimeFile := strings.Contains(r.Failure, "/run/"); r.Failure != "" && !lacksRuntimeFile {
			return r
		}
	}
	return Result{Passed: !slices.ContainsFunc(results, func(r Result) bool { return !r.Passed })}
}
