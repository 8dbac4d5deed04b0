// Package configtest tests the configuration that a running service would load if it were restarted,
// with the service's own program.
//
// A false failure stops patching on the host. So a service whose start cannot be reproduced, such as
// one in a container or with an unknown option, has no built-in test.
//
// A test never has more rights than a user who controls its program, arguments or variables.
package configtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/afloat-project/afloat/internal/base/hook"
	"github.com/afloat-project/afloat/internal/base/ordering"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/model/software"
)

// Hooks is the directory of the administrator's tests, below the agent's configuration directory.
const Hooks = "config-tests.d"

// maxRunning limits the programs that run at the same time.
const maxRunning = 16

// Tester tests the configuration of a host's services.
type Tester struct {
	// Root is where the host's files are: "/".
	Root string
	// Dir is the agent's configuration directory.
	Dir string
	// Ask runs systemctl inside the agent's sandbox. Run starts the tests outside it.
	Ask, Run boot.Runner
	// ReadOnly, if set, takes the place of Run for the built-in tests.
	ReadOnly boot.Runner
}

// Failure is a unit whose configuration fails its test.
type Failure struct {
	Unit string
	// Detail is one line with the command and the program's own complaint.
	Detail string
}

// Test returns the units whose configuration fails its test, sorted. Units without a test pass.
// An administrator's test that is not a valid hook is a failure. The error wraps boot.ErrForNow, and
// is for a test that could not be run or a hook that did not end in time. The other units' failures come with it.
func (t *Tester) Test(ctx context.Context, units []string) (failed []Failure, err error) {
	p, err := t.planFor(ctx, units, nil)
	checks, failed := p.checks, p.invalid
	results, errs := t.runAll(ctx, checks)
	for i, r := range results {
		if r.Failure != "" {
			failed = append(failed, Failure{checks[i].unit, r.Failure})
		}
	}
	ordering.Sort(failed, func(a, b Failure) int { return cmp.Compare(a.Unit, b.Unit) })
	failed = slices.CompactFunc(failed, func(a, b Failure) bool { return a.Unit == b.Unit })
	return failed, boot.ForNow(cmp.Or(err, cmp.Or(errs...)))
}

// plan is what there is to test of some units.
type plan struct {
	checks []check
	// invalid are the units whose test is no valid hook. known are those whose program has a built-in test, even if that cannot run.
	invalid []Failure
	known   []string
}

// planFor returns the tests of some units. A service that does not run has a built-in test only if it is in evenIfDown.
func (t *Tester) planFor(ctx context.Context, units, evenIfDown []string) (plan, error) {
	p, err := t.findTests(ctx, units)
	if err != nil {
		return p, err
	}
	services, err := t.show(ctx, p.known)
	var builtIn []check
	for _, s := range services {
		s.alsoDown = slices.Contains(evenIfDown, s.unit)
		builtIn = append(builtIn, s.checks()...)
	}
	p.checks = append(builtIn, p.checks...)
	return p, err
}

// findTests returns a plan without the checks of the built-in tests.
func (t *Tester) findTests(ctx context.Context, units []string) (p plan, err error) {
	var others []string
	useHook := func(unit, path string) {
		if err := hook.Check(path); err != nil {
			p.invalid = append(p.invalid, Failure{unit, err.Error()})
			return
		}
		p.checks = append(p.checks, check{Check: software.Check{Argv: []string{path}, Env: []string{"AFLOAT_UNIT=" + unit}, Complaint: hookComplaint}, unit: unit, hook: true})
	}
	for _, unit := range slices.Compact(slices.Sorted(slices.Values(units))) {
		if path := t.hookOf(unit); path != "" {
			useHook(unit, path)
		} else {
			others = append(others, unit)
		}
	}
	services, err := t.describe(ctx, others, identity)
	for _, s := range services {
		path := ""
		for alias := range strings.FieldsSeq(s.get("Names")) {
			path = cmp.Or(path, t.hookOf(alias))
		}
		if path != "" {
			useHook(s.unit, path)
		} else if s.hasKnownProgram() {
			p.known = append(p.known, s.unit)
		}
		// The test of a whole, such as postgresql.service, adds to those of its parts.
		for whole := range strings.FieldsSeq(s.get("PartOf")) {
			if path := t.hookOf(whole); path != "" && !slices.Contains(units, whole) {
				useHook(s.unit, path)
			}
		}
	}
	return p, err
}

// hookOf returns the path of the administrator's test for a unit or for its template, or "".
func (t *Tester) hookOf(unit string) string {
	if t.Dir == "" || unit == "" || strings.Contains(unit, "/") {
		return ""
	}
	names := []string{unit, strings.TrimSuffix(unit, ".service")}
	if template, _, ok := strings.Cut(unit, "@"); ok {
		names = append(names, template+"@"+filepath.Ext(unit), template+"@")
	}
	for _, name := range names {
		path := filepath.Join(t.Dir, Hooks, name)
		if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
			return path
		}
	}
	return ""
}

// runAll returns the result and the error of each check.
func (t *Tester) runAll(ctx context.Context, checks []check) ([]Result, []error) {
	results, errs := make([]Result, len(checks)), make([]error, len(checks))
	slots := make(chan struct{}, maxRunning)
	var running sync.WaitGroup
	for i, c := range checks {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			run := t.ReadOnly
			if c.hook || run == nil {
				run = t.Run
			}
			results[i], errs[i] = c.run(ctx, run)
			if errs[i] != nil {
				errs[i] = fmt.Errorf("test the configuration of %s: %w", c.unit, errs[i])
			}
		})
	}
	running.Wait()
	return results, errs
}
