package full

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// noiseFault is a way in which a run can fail.
type noiseFault string

const (
	blockedGood    noiseFault = "blocked a good update"
	lackedGood     noiseFault = "lacked a good update at the end"
	startedStopped noiseFault = "started what a job had stopped"
	keptBad        noiseFault = "did not stop the bad update"
	leftBroken     noiseFault = "left a service down"
	missedMoment   noiseFault = "had a disturbance that hit nothing"
)

var noiseFaults = []noiseFault{blockedGood, lackedGood, startedStopped, keptBad, leftBroken, missedMoment}

// noiseReport is the record of one plan. Any goroutine may add to it.
type noiseReport struct {
	t *testing.T

	mu     sync.Mutex
	events []string
	faults []noiseFault
}

// newNoiseReport returns a report whose events are logged if the test fails.
func newNoiseReport(t *testing.T) *noiseReport {
	r := &noiseReport{t: t}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log("\n" + strings.Join(r.events, "\n"))
		}
	})
	return r
}

func (r *noiseReport) note(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events = append(r.events, time.Now().UTC().Format(time.TimeOnly)+" test: "+fmt.Sprintf(format, args...))
}

func (r *noiseReport) fault(kind noiseFault, format string, args ...any) {
	r.t.Helper()
	r.t.Errorf(format, args...)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.faults = append(r.faults, kind)
}

// noiseResult is how the run of one seed ended.
type noiseResult struct {
	plan   noisePlan
	passed bool
	runs   int
	faults []noiseFault
}

// printNoiseFigures prints the totals, which make lab repeats at its end.
func printNoiseFigures(results []noiseResult) {
	count := func(results []noiseResult, counts func(noiseResult) bool) int {
		return len(slices.DeleteFunc(slices.Clone(results), func(r noiseResult) bool { return !counts(r) }))
	}
	for i, title := range []string{"only good updates", "one bad update"} {
		group := slices.DeleteFunc(slices.Clone(results), func(r noiseResult) bool { return (r.plan.bad == nil) != (i == 0) })
		if len(group) == 0 {
			continue
		}
		fmt.Printf("noise: %s: %d of %d passed; %d in a fleet; %d needed more than one run\n", title,
			count(group, func(r noiseResult) bool { return r.passed }), len(group),
			count(group, func(r noiseResult) bool { return r.plan.fleet }), count(group, func(r noiseResult) bool { return r.runs > 1 }))
		for _, fault := range noiseFaults {
			fmt.Printf("noise: %s: %d %s\n", title, count(group, func(r noiseResult) bool { return slices.Contains(r.faults, fault) }), fault)
		}
	}
	for _, r := range results {
		if !r.passed {
			fmt.Printf("noise: failed (%s): AFLOAT_SEED=%d make lab SUITE=noise-random\n", r.plan, r.plan.seed)
		}
	}
}
