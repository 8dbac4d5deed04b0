package full

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/lab"
)

// The regressions suite gives a real package a symptom that leaves processes and ports alone, and offers it beside
// a good update. The packaged agent has its default settings. Only the watch and the soak are shortened.
//
// Each kind of signal has a file regressions_KIND_test.go with one test, which passes its cases to playRegressions:
//
//	func TestRegressionsExample(t *testing.T) {
//		playRegressions(t, regression{
//			name:     "front-page",
//			packages: []string{"lighttpd"},
//			setup:    "echo shop >/var/www/html/index.html",
//			units:    []string{"lighttpd"},
//			bad:      repack{"lighttpd", `echo 'url.access-deny = ("")' >>etc/lighttpd/lighttpd.conf`},
//			works:    "curl -fsS http://127.0.0.1/",
//			want:     undoneAndBlocked,
//		})
//	}
//
// "make lab SUITE=regressions" runs all, and SUITE=regressions-example one test. This runs one case, after "make packages":
//
//	AFLOAT_SUITE=regressions go -C test/full test -v -timeout 30m -run 'TestRegressions/^front-page$/alone'   # or /fleet
//
// Cases mostly wait, so they run side by side, up to -parallel. AFLOAT_KEEP=DIR keeps the lab of a failed case.
// AFLOAT_NOISE_BIN=DIR tests the agent and the server of another build, as a control. bin/afloat still runs the lab.

// regression is one case. Its scripts run as root with "sh -e", on each host.
type regression struct {
	name string
	// debian is the release: 12 by default, or 13.
	debian string
	// packages are the Debian packages that it needs. Prefer those of sharedImages: any other costs an image of its own.
	// Every host runs nginx, whose default site is on port 8000, and has curl and busybox.
	packages []string
	// setup runs after the boot, when no other service of the packages runs yet. The agent is installed.
	setup string
	// units are then enabled and restarted, in this order. They include sockets and timers.
	units []string
	// clients, if set, runs once a second from the time that the host works. It may fail. The host's address is 10.0.2.15.
	clients string
	// history is how long the clients and timers run before the update.
	history time.Duration

	// bad is the update with the symptom. If the case wants allKept, it is harmless, or unset.
	bad repack
	// good is the harmless update beside it. The default is zlib1g, which restarts most services.
	good repack
	// works succeeds if and only if the host works. It does not use the agent.
	works string

	want expectation
	// names are texts that the result must contain, such as the failing path or unit. A hint's notification must too.
	names []string
	// hintNames are further names for a case that may end with a hint.
	hintNames []string
	// after, if set, must succeed at the end.
	after string

	// watch is a lone host's watch and a wave's soak. The default is 10 s, or 75 s for a hint.
	watch time.Duration
	// hosts, if set, adds a run as a fleet of that size: 3 for a check, and 4 for a hint.
	hosts int
	// fleetOnly omits the run on a lone host.
	fleetOnly bool
	// play, if set, replaces the steps after the set-up, which are offer(bad, good), update and judge.
	play func(*regressionRun)
}

// expectation is how a case must end. In each, every host has the good update, unless a hint holds it.
type expectation string

const (
	// undoneAndBlocked: the bad update is undone and blocked, and the host works. In a fleet, only the canary and
	// the host that confirms its failure have had it.
	undoneAndBlocked expectation = "undone"
	// namedByHint: nothing is undone or blocked, and the host does not work. The result and the notification have the
	// case's names, the bad package and the undo command. A fleet is held before its last host.
	namedByHint expectation = "named"
	// allKept: all updates stay, there is no hint, and the host works.
	allKept expectation = "kept"
	// noneUndone is allKept, but allows a hint.
	noneUndone expectation = "not undone"
	// missed is allKept with a host that does not work.
	missed expectation = "missed"
	// undoneOrNamed needs a play that replaces it with the reaction.
	undoneOrNamed expectation = "undone or named"
)

var defaultGoodUpdate = repack{name: "zlib1g"}

func (c regression) withDefaults() regression {
	c.debian, c.good = cmp.Or(c.debian, "12"), cmp.Or(c.good, defaultGoodUpdate)
	if c.want == namedByHint {
		c.watch = cmp.Or(c.watch, 75*time.Second)
	}
	c.watch = cmp.Or(c.watch, 10*time.Second)
	return c
}

// playRegressions runs each case as the subtest NAME/alone, and as NAME/fleet if it has hosts.
func playRegressions(t *testing.T, cases ...regression) {
	onlyInASuite(t)
	t.Parallel()
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			if !c.fleetOnly {
				t.Run("alone", func(t *testing.T) { c.withDefaults().run(t, 1) })
			}
			if c.hosts > 0 {
				t.Run("fleet", func(t *testing.T) { c.withDefaults().run(t, c.hosts) })
			}
		})
	}
}

func (c regression) run(t *testing.T, hosts int) {
	t.Parallel()
	began := time.Now()
	defer func() {
		verdict := map[bool]string{false: "ok", true: "FAILED"}[t.Failed()]
		fmt.Printf("regressions: %s: want %s: %s in %s\n", t.Name()[len("TestRegressions"):], c.want, verdict, time.Since(began).Round(time.Second))
	}()
	r := newRegressionRun(t, c, hosts)
	if c.play != nil {
		c.play(r)
		return
	}
	r.offer(c.bad, c.good)
	r.update()
	r.judge()
}

// judge compares the hosts and the last update's result with what the case wants.
func (r *regressionRun) judge() {
	r.Helper()
	switch r.c.want {
	case undoneAndBlocked:
		r.wantUndone()
	case namedByHint:
		r.wantNamed()
	case allKept:
		r.wantNoHint()
		r.wantKept()
		r.wantWorking()
	case noneUndone:
		r.wantKept()
		r.wantWorking()
	case missed:
		r.wantKept()
		r.wantBroken()
	default:
		r.Fatalf("unknown expectation %q", r.c.want)
	}
	r.wantTexts("the result", r.result.text, r.c.names...)
	r.everywhere(r.c.after)
}

func (r *regressionRun) wantUndone() {
	r.Helper()
	r.wantExitCode(2)
	if kept := r.hostsWith(r.c.bad); len(kept) > 0 {
		r.Errorf("%v still have the bad %s", kept, r.c.bad.name)
	}
	reached := namesWhere(r.Hosts(), func(h *lab.Host) bool { return r.everHad(h, r.c.bad) })
	if len(reached) == 0 || len(reached) > 2 {
		r.Errorf("the bad %s reached %v, want the canary and at most one more host", r.c.bad.name, reached)
	}
	blocks := r.blocks()
	if len(blocks) != 1 || blocks[0].Package != r.sourceOf(r.c.bad) || !blocks[0].final() {
		r.Errorf("the blocks are %+v, want a final one of %s alone", blocks, r.sourceOf(r.c.bad))
	}
	r.wantEverywhere(r.c.good)
	r.wantWorking()
}

func (r *regressionRun) wantNamed() {
	r.Helper()
	r.wantNothingUndone()
	r.wantBroken()
	changed := r.hostsWith(r.c.bad)
	if r.alone() {
		r.wantEverywhere(r.c.bad)
		r.wantEverywhere(r.c.good)
	} else if !r.result.held || len(changed) == len(r.Hosts()) {
		r.Errorf("the bad %s reached %v (held: %t), want a hold before the last host", r.c.bad.name, changed, r.result.held)
	}
	if r.alone() && len(r.result.hints) == 0 {
		r.Error("the run's record has no hint")
	}
	r.wantUndoCommand("the result", r.result.text)
	notification := r.notification()
	r.wantTexts("the result", r.result.text, r.c.hintNames...)
	r.wantTexts("the notification", notification, slices.Concat(r.c.names, r.c.hintNames)...)
	r.wantUndoCommand("the notification", notification)
}

func (r *regressionRun) wantKept() {
	r.Helper()
	r.wantNothingUndone()
	r.wantEverywhere(r.c.bad)
	r.wantEverywhere(r.c.good)
}

func (r *regressionRun) wantNoHint() {
	r.Helper()
	if len(r.result.hints) > 0 || r.result.held {
		r.Errorf("want no hint and no hold; the hints are %+v (held: %t)", r.result.hints, r.result.held)
	}
}

// wantBroken checks that the hosts with the bad update have its symptom.
func (r *regressionRun) wantBroken() {
	r.Helper()
	changed := r.hostsWith(r.c.bad)
	for _, h := range r.Hosts() {
		if _, err := h.Script(r.Context(), r.c.works); err == nil && slices.Contains(changed, h.Name) {
			r.Errorf("%s works with the bad %s, so the case shows nothing", h.Name, r.c.bad.name)
		}
	}
}

// TestRegressionsFrame has the cases that any build passes, so that a fault of the suite itself shows here.
func TestRegressionsFrame(t *testing.T) {
	site := regression{
		packages: []string{"lighttpd"},
		setup:    "echo shop >/var/www/html/index.html",
		units:    []string{"nginx", "lighttpd"},
		works:    "curl -fsS http://127.0.0.1/ http://127.0.0.1:8000/",
	}
	harmless, badDirective := site, site
	harmless.name, harmless.want, harmless.bad = "harmless", allKept, repack{name: "lighttpd"}
	badDirective.name, badDirective.want, badDirective.hosts = "bad-directive", undoneAndBlocked, 3
	badDirective.bad = repack{"lighttpd", `echo 'bogus(' >>etc/lighttpd/lighttpd.conf`}
	playRegressions(t, harmless, badDirective)
}
