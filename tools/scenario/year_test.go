package main

import (
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestYear(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	total, err := playYears(t.Context(), yearOptions{seed: 1, fleets: 2, weeks: 52}, &out)
	if err != nil || total.installed == 0 || total.faults == 0 || total.shown == 0 || total.quiet == 0 || total.doubts == 0 || total.fixes == 0 {
		t.Errorf("%v\n%s", err, out.String())
	}
	if total.lone.installed == 0 || total.lone.undone == 0 {
		t.Errorf("the lone hosts had nothing to do:\n%s", out.String())
	}
}

func TestMixedYear(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	total, err := playYears(t.Context(), yearOptions{seed: 9, fleets: 1, weeks: 30, mixed: true}, &out)
	if err != nil || total.guarded == 0 || total.emergencies == 0 || total.reverts == 0 || total.outbreaks == 0 || total.pauses == 0 {
		t.Errorf("%v\n%s", err, out.String())
	}
}

func TestRHELYear(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	total, err := playYears(t.Context(), yearOptions{seed: 1, fleets: 1, weeks: 26, rhel: true}, &out)
	const stagingAlone = 2 * 3
	if err != nil || total.minorReleases <= stagingAlone || total.quiet == 0 {
		t.Errorf("%v\n%s", err, out.String())
	}
}

func TestHalfOfTheSeedsAreNew(t *testing.T) {
	o := yearOptions{seed: 1, fleets: 4, fresh: true}
	if a, b := o.seeds(), o.seeds(); len(a) != 4 || !slices.Equal(a[:2], []uint64{1, 2}) || a[2] == b[2] || a[3] == b[3] {
		t.Errorf("two runs have the seeds %v and %v", a, b)
	}
}

func TestEachExcuseIsDocumented(t *testing.T) {
	page, err := os.ReadFile("../../docs/contributing/testing.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range excuses {
		if !strings.Contains(string(page), "\n| `"+string(e)+"` |") {
			t.Errorf("testing.md does not define the excuse %s", e)
		}
	}
}

func TestASeedGivesOneScript(t *testing.T) {
	for _, generate := range []func(uint64, int) *life{generate, generateMixed, generateRHEL, generateContact} {
		first, again, other := generate(1, 52).script(), generate(1, 52).script(), generate(2, 52).script()
		if first != again || first == other {
			t.Errorf("seed 1 repeats: %v; seed 2 differs: %v", first == again, first != other)
		}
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

func hideFailures(_ *host, r *wire.Report) {
	if r.Troubles = nil; r.Phase == wire.PhaseFailed {
		r.Phase, r.Reason, r.Code, r.UpdateResult = wire.PhaseApplied, "", "", &wire.UpdateResult{Nonce: r.Nonce, Changed: true}
	}
}

// Each control is a script that passes, and a sabotage after which it must fail: an operator's
// command in place of the line "#sabotage", or reports that lie.
func TestEachInvariantHasAControl(t *testing.T) {
	const kernel = "apply {name: kernel, target: {kernel: 6.1.70}}\n"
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
		{name: "hosts hide their failures", breaks: contained, script: "bad openssl 1.1 * 5m\nwait 3d", tamper: hideFailures},
		{name: "hosts hide a late failure", breaks: reported, script: "bad openssl 1.1 * 9h\nwait 3d", tamper: hideFailures},
		{name: "hosts that an update broke get no other", breaks: arrives, script: "bad openssl 1.1 * 9h\nwait 3d\npublish curl 1.1\nwait 15d", tamper: hideFailures},
		{name: "a good update stays blocked after a coincidence", breaks: restored, command: "afloat rollout revert r1 --reason control",
			script: "until 2025-11-04T09:05\nservice-fails web-* 30m\nwait 2m\n#sabotage\nwait 18d"},
		{name: "a bad version is allowed again", breaks: contained, script: "bad openssl 1.1\nwait 3d\n#sabotage\nwait 7d",
			command: "for i in 1 2 3 4; do afloat host release web-$i --reason control; done; afloat bundle allow r1 --reason control"},
		{name: "a good rollout is reverted", breaks: kept, script: "wait 5d\n#sabotage\nwait 1d", command: "afloat rollout revert r1 --reason control"},
		{name: "the quorum is deleted", breaks: quorum, command: "afloat policy delete db --reason control",
			script: "join db 3 role=db\napply {name: db, target: {restart: needed}, select: role=db, schedule: Fri 09:00, unavailable: quorum}\n" +
				"off db-1\nwait 1h\n#sabotage\noperator start {name: all, target: {reboot: always}, unavailable: 50%}\nwait 8h"},
		{name: "an emergency is paused", breaks: urgent, command: "afloat rollout pause r1 --reason control",
			script: "operator start {name: now, target: {packages: [openssl]}, urgency: emergency, reason: test, waves: [{size: 1}, {size: 100%}]}\n#sabotage\nwait 3h"},
		{name: "hosts may not carry out a revert", breaks: reversible, command: "afloat stop --all --reason control",
			script: kernel + "wait 13d\noperator revert kernel\n#sabotage\nwait 2d"},
		{name: "hosts hide their crashes", breaks: stopped, script: "crashes kernel 6.1.70\n" + kernel + "wait 5h", tamper: func(_ *host, r *wire.Report) { r.Crashes = nil }},
		{name: "an innocent change is blamed", breaks: stopped, script: "join lab 1 env=lab\ncrashes kernel 6.1.70\n" +
			"apply {name: kernel, target: {kernel: 6.1.70}, select: env=lab}\napply {name: nic, target: {module: nic-2, from: nic-1}, select: env!=lab, waves: [{size: 100%, soak: 1d}]}\nwait 1h\npublish curl 1.1\nwait 5d",
			tamper: func(h *host, r *wire.Report) {
				if h.name == "web-1" && r.UptimeS > (90*time.Minute).Seconds() {
					r.Crashes = []wire.Crash{{ID: "invented", Kind: wire.CrashOops, Boot: r.Boot}}
				}
			}},
		{name: "a revert skips its canary", breaks: gentle, command: "afloat undo openssl --urgent --yes --no-wait",
			script: `apply {name: weekly, target: {packages: security}, schedule: "Tue 09:00", unavailable: 100%}` +
				"\nwait 3d\nneeds * openssl\n#sabotage\noperator undo openssl\nwait 3h"},
		{name: "a revert gets another rate", breaks: paced,
			command: `echo '{name: weekly, target: {packages: security}, schedule: "Tue 09:00", rate: 9 per 1h}' >$STATE/p; afloat apply --update-running $STATE/p`,
			script: `apply {name: weekly, target: {packages: security}, schedule: "Tue 09:00", rate: 1 per 1h}` +
				"\nwait 3d\noperator undo openssl\nwait 10m\nrestart\n#sabotage\nwait 6h"},
		{name: "a broken host gets no orders", breaks: rescued, command: "afloat host revoke web-4 --reason control",
			script: "bad openssl 1.1 * 9h\nuntil 2025-11-04T19:15\n#sabotage\nwait 3h"},
		{name: "the reboots do not run", breaks: arrives, command: "afloat policy suspend reboots --reason control",
			script: "apply {name: reboots, target: {reboot: needed}, schedule: Wed 09:00}\noutdate * reboot\n#sabotage\nwait 12d"},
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
