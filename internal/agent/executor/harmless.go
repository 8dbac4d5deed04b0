package executor

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/host/configtest"
	"github.com/afloat-project/afloat/internal/host/linktest"
	"github.com/afloat-project/afloat/internal/host/probe"
	"github.com/afloat-project/afloat/internal/model/signals"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// HarmlessTests are Checks that can test the configuration of a service whose start is due, even if it is down.
type HarmlessTests interface {
	ExamineConfiguration(ctx context.Context, config, unit string) configtest.Result
}

var _ HarmlessTests = (*probe.Host)(nil)

const (
	// testsLimit is the time for the harmless tests of one trial, while the host is drained.
	testsLimit = 30 * time.Second
	// maxNamedFiles is how many of the files in a test's complaint count as its inputs.
	maxNamedFiles = 8
)

var namedFile = lazy.Regexp(`/[\w+@.-]+/[\w+@/.-]*\w`)

// failedTests returns a harmless test that a service with a symptom fails, if any. starts is set if afloat is about to start it.
// It may run beside Step, given a copy of the journal.
func (h *Executor) failedTests(ctx context.Context, j *converge.Journal, symptom verdict.Symptom, starts bool) []converge.Test {
	if !isOfService(symptom) || j.Update.Undo {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, testsLimit)
	defer cancel()
	t := converge.Test{Kind: verdict.ConfigTest, Unit: symptom.Unit, Inputs: []string{"/etc"}}
	links := h.startableBefore(j).Where(func(r signals.Reading) bool { return r.Unit == symptom.Unit && !r.OfConfiguration() })
	var failure string
	if broken := h.readSignals(ctx, h.queryAfter(j), links).In(signals.Fails); len(broken) > 0 {
		t.Kind, t.Program, t.Inputs, failure = verdict.LinkTest, broken[0].Name, append(linktest.Inputs(), broken[0].Name), broken[0].Detail
	} else if failure = h.runTest(ctx, j, t, starts).Failure; failure == "" {
		return nil
	}
	t.Inputs = append(t.Inputs, namedFile().FindAllString(failure, maxNamedFiles)...)
	t.Stamp = h.hands.Packages.Stamp(ctx, j.Update.Of, t.Inputs)
	// The stamp must be of the files that fail, and someone may have repaired them since the first run.
	if t.Stamp == "" || h.runTest(ctx, j, t, starts).Failure == "" {
		return nil
	}
	return []converge.Test{t}
}

// passedTests returns the tests that have failed in earlier trials and pass now, each with its present stamp.
func (h *Executor) passedTests(ctx context.Context, u *converge.Update) (passed []converge.Test) {
	ctx, cancel := context.WithTimeout(ctx, testsLimit)
	defer cancel()
	for _, t := range u.OpenTests() {
		if h.runTest(ctx, &h.Journal.State, t, false).Passed {
			t.Stamp = h.hands.Packages.Stamp(ctx, u.Of, t.Inputs)
			passed = append(passed, t)
		}
	}
	return passed
}

// runTest takes the test's reading of the signal next-start again. Only a service that afloat starts has a
// configuration test without one: that may run as root on another user's files, as the service's start does.
func (h *Executor) runTest(ctx context.Context, j *converge.Journal, t converge.Test, starts bool) configtest.Result {
	q := h.queryAfter(j)
	tests, able := h.hands.checks.(HarmlessTests)
	if due := starts || slices.Contains(q.Touched, t.Unit); able && due && t.Kind == verdict.ConfigTest {
		return tests.ExamineConfiguration(ctx, h.config, t.Unit)
	}
	subject := signals.Subject{Kind: signals.NextStart, Unit: t.Unit, Name: cmp.Or(t.Program, signals.Configuration)}
	before := h.startableBefore(j).Where(func(r signals.Reading) bool { return r.Subject == subject })
	r := h.readSignals(ctx, q, before).Of(subject)
	if r.State == signals.Fails {
		return configtest.Result{Failure: r.Detail}
	}
	return configtest.Result{Passed: r.State == signals.Works}
}
