package main

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

var (
	makeEntry = regexp.MustCompile(`(?m)^([a-z0-9-]+):.*## `)
	labSuite  = regexp.MustCompile(`(?m)^func Test([A-Z][a-z0-9]*)`)
	// lab needs an argument. test-system, compat, bench-reboot and bench-packages run the others.
	notSuites = []string{"lab", "lab-smoke", "lab-released", "lab-drain", "lab-bench"}
)

// suiteScript runs a make target. Packing takes half a minute, so the suites of one source share the packages.
// Generated pages go to out/, so that a run does not change the checkout.
const suiteScript = `reuse=
! sha256sum --check --status "$RESULTS/packages.sha256" 2>/dev/null || reuse=--old-file=packages
make --no-print-directory %s $reuse DOCS_OUT="$RESULTS"
! grep -aqF "created package: $PWD/bin/afloat.deb" "$RESULTS/%s.log" || sha256sum bin/afloat* >"$RESULTS/packages.sha256"`

// longSuites returns a step for each entry of test/suites.mk, and lab-NAME for the tests in test/full
// whose names start with TestName. A selection may also name a single lab case, or a target of the Makefile.
func longSuites(selected []string) (table, error) {
	suites, suitesErr := captures("test/suites.mk", makeEntry)
	labs, labsErr := captures("test/full/*_test.go", labSuite)
	targets, targetsErr := captures("Makefile", makeEntry)
	if err := errors.Join(suitesErr, labsErr, targetsErr); err != nil {
		return table{}, err
	}
	slices.Sort(labs)
	for _, name := range slices.Compact(labs) {
		suites = append(suites, "lab-"+strings.ToLower(name))
	}
	suites = slices.DeleteFunc(suites, func(name string) bool { return slices.Contains(notSuites, name) })
	for _, name := range selected {
		isLabCase := strings.HasPrefix(name, "lab-") && stepName.MatchString(name)
		if isLabCase || slices.Contains(targets, name) {
			suites = append(suites, name)
		}
	}
	var steps []step
	for _, name := range suites {
		target := name
		if suite, ok := strings.CutPrefix(name, "lab-"); ok {
			target = "lab SUITE=" + suite
		}
		// Suites run alone, because they rebuild bin/, and many are benchmarks.
		steps = append(steps, step{Name: name, Alone: true, Limit: 8 * time.Hour, Run: fmt.Sprintf(suiteScript, target, name), maySkip: true})
	}
	steps, err := choose(steps, selected)
	return table{Steps: steps}, err
}
