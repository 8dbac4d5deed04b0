package main

import (
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestYear(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	total, err := playYears(t.Context(), yearOptions{seed: 1, fleets: 3, weeks: 52}, &out)
	if err != nil || total.installed == 0 || total.faults == 0 || total.shown == 0 || total.quiet == 0 {
		t.Errorf("%v\n%s", err, out.String())
	}
}

func TestASeedGivesOneScript(t *testing.T) {
	first, again, other := generate(1, 52).script(), generate(1, 52).script(), generate(2, 52).script()
	if first != again || first == other {
		t.Errorf("seed 1 repeats: %v; seed 2 differs: %v", first == again, first != other)
	}
}

// violated returns the invariants that a script breaks.
func violated(t *testing.T, script string, tamper func(*host, *wire.Report)) (all []invariant) {
	t.Helper()
	w, err := newWorld(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	w.tamper = tamper
	r := newRunner(w, io.Discard)
	failure := r.play(t.Context(), strings.NewReader("check\njoin web 4\n"+weekly+"publish openssl 1.1\n"+script))
	if err := w.close(); err != nil {
		t.Error(err)
	}
	if len(r.unmet) > 0 || (failure != nil) != (len(r.auditor.violations) > 0) {
		t.Fatalf("the script failed with: %v", failure)
	}
	for _, v := range r.auditor.violations {
		t.Log(v)
		all = append(all, v.invariant)
	}
	return all
}

// Each control is a script that passes, and a sabotage after which it must fail: an operator's
// command in place of the line "#sabotage", or reports that lie.
func TestEachInvariantHasAControl(t *testing.T) {
	for _, c := range []struct {
		name, script, command string
		breaks                invariant
		tamper                func(*host, *wire.Report)
	}{
		{name: "hosts hide that they are drained", breaks: safety, script: "wait 2d", tamper: func(h *host, r *wire.Report) {
			if r.Phase == wire.PhasePerforming || r.Phase == wire.PhaseDraining {
				r.Phase, r.Out, r.Nonce = wire.PhaseApplied, false, h.orders.Desired.Nonce
			}
		}},
		{name: "the policy does not run", breaks: arrives, script: "#sabotage\nwait 11d", command: "afloat policy suspend weekly --reason control"},
		{name: "a host hides its stale lists", breaks: shown, script: "flag web-1 stale\nwait 3d",
			tamper: func(_ *host, r *wire.Report) { r.Updates.Code, r.Updates.Error = "", "" }},
		{name: "hosts invent stale lists", breaks: quiet, script: "wait 3d",
			tamper: func(_ *host, r *wire.Report) { r.Updates.Error = "control" }},
		{name: "hosts hide their failures", breaks: contained, script: "bad openssl 1.1 * 5m\nwait 3d", tamper: func(_ *host, r *wire.Report) {
			if r.Phase == wire.PhaseFailed {
				r.Phase, r.Reason, r.Code, r.UpdateResult = wire.PhaseApplied, "", "", &wire.UpdateResult{Nonce: r.Nonce, Changed: true}
			}
		}},
		{name: "a bad version is allowed again", breaks: contained, script: "bad openssl 1.1\nwait 3d\n#sabotage\nwait 7d",
			command: "for i in 1 2 3 4; do afloat host release web-$i --reason control; done; afloat bundle allow r1 --reason control"},
		{name: "a good rollout is reverted", breaks: kept, script: "wait 5d\n#sabotage\nwait 1d", command: "afloat rollout revert r1 --reason control"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			if got := violated(t, c.script, nil); len(got) > 0 {
				t.Errorf("without the sabotage, the script violates %v", got)
			}
			if got := violated(t, strings.Replace(c.script, "#sabotage", "$ "+c.command+"\nexpect exit 0", 1), c.tamper); !slices.Contains(got, c.breaks) {
				t.Errorf("the sabotage violates %v, want %s", got, c.breaks)
			}
		})
	}
}
