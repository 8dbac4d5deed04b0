package executor

import (
	"context"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/host/configtest"
	"github.com/afloat-project/afloat/internal/host/linktest"
	"github.com/afloat-project/afloat/internal/host/probe"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// HarmlessTests are Checks that can test a service without disturbing it.
type HarmlessTests interface {
	ExamineConfiguration(ctx context.Context, config, unit string) configtest.Result
	// Unresolved returns the libraries and symbols that a program lacks, or an error if that is unknown.
	Unresolved(ctx context.Context, program string) ([]string, error)
}

var _ HarmlessTests = (*probe.Host)(nil)

const (
	// testsLimit is the time for the harmless tests of one trial, while the host is drained.
	testsLimit = 30 * time.Second
	// maxNamedFiles is how many of the files in a test's complaint count as its inputs.
	maxNamedFiles = 8
)

var namedFile = lazy.Regexp(`/[\w+@.-]+/[\w+@/.-]*\w`)

// failedTests returns the harmless tests that a service with a symptom fails. down is set if the next trial will start it.
// It may run beside Step, given a copy of the journal.
func (h *Executor) failedTests(ctx context.Context, j *converge.Journal, symptom verdict.Symptom, down bool) (failed []converge.Test) {
	tests, able := h.hands.checks.(HarmlessTests)
	if !able || !isOfService(symptom) || j.Update.Undo {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, testsLimit)
	defer cancel()
	var all []converge.Test
	for _, program := range h.hands.Packages.Programs(j.Update.Of, symptom.Unit) {
		all = append(all, converge.Test{Kind: verdict.LinkTest, Unit: symptom.Unit, Program: program, Inputs: append(linktest.Inputs(), program)})
	}
	// A configuration test may run as root on another user's files, which is safe only if the service's start does the same.
	if _, scope := h.scopeOf(j); down || slices.Contains(scope.Touched, symptom.Unit) {
		all = append(all, converge.Test{Kind: verdict.ConfigTest, Unit: symptom.Unit, Inputs: []string{"/etc"}})
	}
	for _, t := range all {
		failure := h.runTest(ctx, tests, t).Failure
		if failure == "" {
			continue
		}
		t.Inputs = append(t.Inputs, namedFile().FindAllString(failure, maxNamedFiles)...)
		t.Stamp = h.hands.Packages.Stamp(ctx, j.Update.Of, t.Inputs)
		// The stamp must be of the files that fail, and someone may have repaired them since the first run.
		if t.Stamp != "" && h.runTest(ctx, tests, t).Failure != "" {
			failed = append(failed, t)
		}
	}
	return failed
}

// passedTests returns the tests that have failed in earlier trials and pass now, each with its present stamp.
func (h *Executor) passedTests(ctx context.Context, u *converge.Update) (passed []converge.Test) {
	tests, able := h.hands.checks.(HarmlessTests)
	if !able {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, testsLimit)
	defer cancel()
	for _, t := range u.OpenTests() {
		if h.runTest(ctx, tests, t).Passed {
			t.Stamp = h.hands.Packages.Stamp(ctx, u.Of, t.Inputs)
			passed = append(passed, t)
		}
	}
	return passed
}

func (h *Executor) runTest(ctx context.Context, tests HarmlessTests, t converge.Test) configtest.Result {
	if t.Kind == verdict.ConfigTest {
		return tests.ExamineConfiguration(ctx, h.config, t.Unit)
	}
	lacks, err := tests.Unresolved(ctx, t.Program)
	if err != nil || len(lacks) == 0 {
		return configtest.Result{Passed: err == nil}
	}
	return configtest.Result{Failure: lacks[0]}
}
