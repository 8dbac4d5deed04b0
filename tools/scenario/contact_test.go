package main

import (
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestContactYear(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	total, err := playYears(t.Context(), yearOptions{seed: 2, fleets: 1, weeks: 20, contact: true}, &out)
	if c := total.contact; err != nil || min(c.restores, c.returned, c.cutOff, c.cloned, c.installed, c.quiet) == 0 {
		t.Errorf("%v\n%s", err, out.String())
	}
}

// Each control is a script that passes, and a sabotage after which it must fail.
func TestEachContactInvariantHasAControl(t *testing.T) {
	const fleet = "check-contact\njoin web 2\njoin-ephemeral pool 2 30m\napply {name: main, target: {packages: all}, schedule: continuous, unavailable: 50%}\n"
	neverRenew := func(w *world) { w.neverRenew = true }
	hide := func(code reason.Code) func(*world) { return func(w *world) { w.hideItem = code } }
	for _, c := range []struct {
		name, script string
		breaks       invariant
		sabotage     func(*world)
	}{
		{"hosts do not return after an outage", "cut-off pool-*\nwait 2h\ncut-off pool-* off\nwait 1d", returns, neverRenew},
		{"hosts do not return after a restore", "backup\njoin late 1\nwait 1d\nrestore no-suspend\nwait 1d", returns, neverRenew},
		{"status hides an outage", "cut-off pool-*\nwait 1d", noticed, hide(reason.HostsCutOff)},
		{"status hides a clone", "clone web-1\nwait 1d", noticed, hide(reason.IdentityShared)},
		{"hosts hide their updates", "publish openssl 1.1\nwait 2d", patched, func(w *world) {
			var first wire.Updates
			w.tamper = func(_ *host, r *wire.Report) {
				if first.Digest == "" {
					first = r.Updates
				}
				r.Updates.Digest, r.Updates.List = first.Digest, first.List
			}
		}},
		{"hosts invent stale lists", "wait 4d", recovers, func(w *world) { w.tamper = func(_ *host, r *wire.Report) { r.Updates.Error = "control" } }},
		{"a clone's report counts", "clone web-1\nwait 1d", cloneAlone, func(w *world) {
			w.tamper = func(_ *host, r *wire.Report) { r.Crashes = []wire.Crash{{ID: "boot-0", Kind: wire.CrashUnorderedBoot}} }
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			violations := func(sabotage func(*world)) []violation {
				w, err := newWorld(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				sabotage(w)
				r := newRunner(w, io.Discard)
				failure := r.play(t.Context(), strings.NewReader(fleet+c.script))
				if err := w.close(); err != nil || (failure != nil) != (len(r.contacts.violations) > 0) {
					t.Fatalf("the script failed with %v, %v", failure, err)
				}
				return r.contacts.violations
			}
			if got := violations(func(*world) {}); len(got) > 0 {
				t.Errorf("without the sabotage, the script violates %v", got)
			}
			if got := violations(c.sabotage); !slices.ContainsFunc(got, func(v violation) bool { return v.invariant == c.breaks }) {
				t.Errorf("the sabotage violates %v, want %s", got, c.breaks)
			}
		})
	}
}
