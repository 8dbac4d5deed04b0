package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/wire"
)

// historyFindings plays a script, and compares the history and the closed reports after each wait.
// It does without the ledger, so it takes every kind of change.
func historyFindings(t *testing.T, script string, prepare func(*world)) (found []disagreement) {
	t.Helper()
	w, err := newWorld(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := w.close(); err != nil {
			t.Error(err)
		}
	}()
	prepare(w)
	r, p := newRunner(w, io.Discard), &past{}
	for line := range strings.Lines(script) {
		line = strings.TrimSpace(line)
		verb, _, _ := strings.Cut(line, " ")
		if verb == "" || verb[0] == '#' || verb == "expect" {
			continue
		}
		if err := r.dispatch(t.Context(), statements, "", line); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		if verb == "restore" { // what came after the backup is recorded anew, or is unknown
			p = &past{}
		}
		if verb != "wait" && verb != "until" {
			continue
		}
		if err := w.waitUntil(t.Context(), w.now().Add(2*time.Second)); err != nil { // reports are on their way
			t.Fatal(err)
		}
		c := &comparison{surfaces: openSurfaces(t.Context(), w), sheet: sheet{}}
		c.compareHistory(p)
		c.compareClosedReports(p)
		if err := c.close(); err != nil {
			t.Fatal(err)
		}
		found = append(found, c.disagreements(w.now())...)
	}
	return found
}

// TestConsistencyOfHistory plays scripts with each kind of change and fault. AFLOAT_CONSISTENCY adds all that revert something.
func TestConsistencyOfHistory(t *testing.T) {
	t.Parallel()
	patterns := []string{"each-kind-alone", "name-the-culprit", "revert-breaks-a-host"}
	if os.Getenv("AFLOAT_CONSISTENCY") != "" {
		patterns = append(patterns, "*revert*", "kernel-crashes-*", "power-loss-*", "short-reboots", "auto-shield-until-*", "emergency-in-soak-*", "server-restart")
	}
	for _, pattern := range patterns {
		files, err := filepath.Glob("testdata/" + pattern + ".txt")
		if err != nil || len(files) == 0 {
			t.Fatalf("no script matches %s: %v", pattern, err)
		}
		for _, file := range files {
			t.Run(filepath.Base(file), func(t *testing.T) {
				t.Parallel()
				script, err := os.ReadFile(file)
				if err != nil {
					t.Fatal(err)
				}
				if found := historyFindings(t, string(script), func(*world) {}); len(found) > 0 {
					t.Errorf("%d disagreements, the first: %v", len(found), found[:min(len(found), 3)])
				}
			})
		}
	}
}

func TestHistoryChecksHaveControls(t *testing.T) {
	t.Parallel()
	const script = "join web 1\npublish curl 1.1\napply {name: now, target: {packages: security}}\nwait 3h\ncrash web-1\nwait 1h\n"
	found := historyFindings(t, script, func(w *world) {
		w.tamper = func(_ *host, r *wire.Report) {
			r.History.Changes = slices.Clone(r.History.Changes)
			for i := range r.History.Changes {
				c := &r.History.Changes[i]
				c.Items, c.Restarted, c.Reboots = nil, nil, 0
			}
		}
		w.distort = func(_ source, output string) string {
			return strings.ReplaceAll(output, "web-1", fmt.Sprint("web-", w.now().Hour()))
		}
	})
	for _, want := range []topic{{factHistory, "packages"}, {factHistory, "restarts"}, {factHistory, "reboots"}, {factPast, ""}, {factClosed, ""}} {
		if !slices.ContainsFunc(found, func(d disagreement) bool { return d.fact == want.fact && strings.HasPrefix(d.of, want.of) }) {
			t.Errorf("the check of %v misses its control; found %v", want, found)
		}
	}
}

func TestHistoryOfOlderAgents(t *testing.T) {
	t.Parallel()
	const script = `join web 2
publish curl 1.1
apply {name: now, target: {packages: security}}
wait 6h
restart
cve CVE-2099-1001
live-patch fixes-1
apply {name: live, target: {live: fixes-1}}
wait 6h
apply {name: kernel, target: {kernel: 6.1.70}}
wait 6h
`
	found := historyFindings(t, script, func(w *world) {
		w.tamper = func(_ *host, r *wire.Report) { r.History, r.Kinds = nil, r.Abilities }
	})
	if len(found) > 0 {
		t.Error(found)
	}
}
