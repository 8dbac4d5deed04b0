package converge

import (
	"fmt"
	"slices"
	"testing"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

var webLinkTest = Test{Kind: verdict.LinkTest, Unit: "web.service", Program: "/usr/bin/web", Stamp: "a"}

// testedWorld has a culprit that also fails a test. passing returns what the open tests give in a healthy trial.
// outages counts how often the host has gone from healthy to broken.
func testedWorld(t *testing.T, n, culprit int, passing func(open []Test) []Test) (w *searchWorld, outages *int) {
	w, outages = loneWorld(t, n), new(0)
	w.unhealthy, w.fault.Tests = Units{culprit}, []Test{webLinkTest}
	w.fault.Owners = []string{fmt.Sprint("p", culprit)}
	down := false
	w.intercept = func(a Action) bool {
		if a.Kind == Probe {
			if w.broken() && !down {
				*outages++
			}
			down, w.o.Update.PassedTests = w.broken(), passing(w.j.Update.OpenTests())
		}
		return false
	}
	return w, outages
}

func TestAHarmlessTestSparesTheSecondOutage(t *testing.T) {
	for _, n := range []int{1, 2, 9} {
		for culprit := range n {
			for _, confirm := range []bool{true, false} {
				w, outages := testedWorld(t, n, culprit, slices.Clone)
				w.confirm = confirm
				name := fmt.Sprint("p", culprit)
				e := w.order(packages.Order{})
				w.expect(e, map[string]reason.Code{name: reason.PackageUnhealthy})
				got := e.evidence(name)
				if got.Verdict() != verdict.AtFault || got.Test != verdict.LinkTest || *outages != 1 {
					t.Errorf("culprit %d of %d, confirm %v: %d outages, %+v", culprit, n, confirm, *outages, got)
				}
			}
		}
	}
}

func TestAHarmlessTestProvesADataStoresFaultInOneRun(t *testing.T) {
	w, outages := testedWorld(t, 3, 1, slices.Clone)
	w.plan.Units[1].Data = true
	if got := w.order(packages.Order{}).evidence("p1"); got.Verdict() != verdict.AtFault || *outages != 1 {
		t.Errorf("%d outages, %+v", *outages, got)
	}
}

func TestAnInconclusiveTestLeavesTheRetest(t *testing.T) {
	edited, otherProgram, unknown := webLinkTest, webLinkTest, webLinkTest
	edited.Stamp, otherProgram.Program, unknown.Stamp = "b", "/usr/bin/helper", ""
	for name, c := range map[string]struct {
		failed             Test
		passed             []Test
		disturbed, stopped bool
	}{
		"it fails without the update too": {failed: webLinkTest},
		"someone has edited its inputs":   {failed: webLinkTest, passed: []Test{edited}},
		"its inputs are unknown":          {failed: unknown, passed: []Test{unknown}},
		"another program passes":          {failed: webLinkTest, passed: []Test{otherProgram}},
		"the failed trial is disturbed":   {failed: webLinkTest, passed: []Test{webLinkTest}, disturbed: true},
		"the healthy trial is disturbed":  {failed: webLinkTest, passed: []Test{webLinkTest}, stopped: true},
	} {
		w, outages := testedWorld(t, 3, 1, func([]Test) []Test { return c.passed })
		w.fault.Tests, w.fault.Disturbed = []Test{c.failed}, c.disturbed
		if c.stopped {
			w.o.Update.Troubles = []Trouble{{Nonce: "n1", Fault: Fault{Symptom: verdict.Symptom{Code: verdict.UnitStopped, Unit: "web.service"}}}}
		}
		if got := w.order(packages.Order{}).evidence("p1"); got.Test != "" || *outages != 2 {
			t.Errorf("%s: %d outages, %+v", name, *outages, got)
		}
	}
}
