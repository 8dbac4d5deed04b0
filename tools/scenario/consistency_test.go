package main

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const operatedWeeks = 6

// firstSeed returns AFLOAT_CONSISTENCY_FROM, or 1.
func firstSeed() uint64 {
	seed, _ := strconv.ParseUint(os.Getenv("AFLOAT_CONSISTENCY_FROM"), 10, 64)
	return max(seed, 1)
}

// TestConsistency plays random fleets with an operator. AFLOAT_CONSISTENCY sets their number.
func TestConsistency(t *testing.T) {
	t.Parallel()
	fleets, _ := strconv.Atoi(os.Getenv("AFLOAT_CONSISTENCY"))
	played := make([]*comparer, max(fleets, 3))
	t.Run("seed", func(t *testing.T) {
		for i := range played {
			seed := firstSeed() + uint64(i)
			t.Run(fmt.Sprint(seed), func(t *testing.T) {
				t.Parallel()
				r, err := play(t.Context(), strings.NewReader(generateOperated(seed, operatedWeeks).script()), io.Discard)
				if err != nil {
					t.Errorf("%v\nreplay: scenario -print -operated -seed %d -weeks %d | scenario", err, seed, operatedWeeks)
				}
				if r != nil {
					played[i] = r.comparer
				}
			})
		}
	})
	if slices.Contains(played, nil) { // -run has chosen some seeds
		return
	}
	total := map[string]int{}
	for _, k := range played {
		for what, n := range map[string]int{"comparisons": k.points, "values": k.readings, "explained hosts": k.explained, "next steps": len(k.followed), "finished rollouts": len(k.results),
			"package reverts": k.seen.packageReverts, "live patch reverts": k.seen.liveReverts, "reboots after a live patch": k.seen.reloads,
			"superseded rollouts": k.superseded(), "offline hosts": k.compared[coverage{factOffline, fromTruth}]} {
			total[what] += n
		}
	}
	for _, what := range sortedKeys(total) {
		if t.Logf("consistency: %d %s", total[what], what); total[what] == 0 {
			t.Errorf("the fleets had no %s", what)
		}
	}
}

// superseded counts the aborted rollouts of live patches. The generator aborts none in another way.
func (k *comparer) superseded() (n int) {
	for _, r := range k.results {
		if r.State == api.RolloutAborted && strings.HasPrefix(r.Target, "live ") {
			n++
		}
	}
	return n
}

// control makes a surface state something false, which the check of a fact must find.
type control struct {
	fact                 fact
	source               source
	pattern, replacement string
	line                 string // "" for "compare"
}

// runControls plays a script, and then each control. Without a control, the check of its fact must pass.
func runControls(t *testing.T, script string, tamper func(*host, *wire.Report), controls ...control) {
	t.Helper()
	w, err := newWorld(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	w.tamper = tamper
	r := newRunner(w, io.Discard)
	defer func() {
		if err := w.close(); err != nil {
			t.Error(err)
		}
	}()
	fails := func(c control) bool {
		r.unmet, r.comparer.found, r.comparer.followed = nil, nil, map[string]bool{}
		if err := r.dispatch(t.Context(), statements, "", c.line); err != nil {
			t.Fatalf("%s on the %s: %v", c.fact, c.source, err)
		}
		return slices.ContainsFunc(r.comparer.found, func(d disagreement) bool { return d.fact == c.fact })
	}
	if err := r.play(t.Context(), strings.NewReader(script)); err != nil {
		t.Errorf("without a control: %v", err)
	}
	for _, c := range controls {
		if c.line == "" {
			c.line = "compare"
		}
		w.distort = func(from source, output string) string {
			if from != c.source {
				return output
			}
			return regexp.MustCompile(c.pattern).ReplaceAllString(output, c.replacement)
		}
		if !fails(c) {
			t.Errorf("the check of %q misses that the %s has %q in place of %s", c.fact, c.source, c.replacement, c.pattern)
		}
	}
}

const troubledFleet = `track
join web 4
apply {name: weekly, target: {packages: security}, schedule: "Tue 09:00", unavailable: 50%}
publish openssl 1.1
cve CVE-2099-1001
live-patch fixes-1
apply {name: fixes-1, target: {live: fixes-1}}
wait 3d
cve CVE-2099-1002 exploited
off web-4
wait 8d
publish curl 1.1
wait 1h
`

func TestEachComparisonHasAControl(t *testing.T) {
	t.Parallel()
	const number = `(": ?)\d+`
	t.Run("troubled fleet", func(t *testing.T) {
		t.Parallel()
		runControls(t, troubledFleet+"compare\nexplain 2\n", nil,
			control{factCondition, fromAPI, `"in-need"`, `"up-to-date"`, ""},
			control{factCondition, fromMetrics, `(afloat_hosts_updates_unknown) 1`, "$1 0", ""},
			control{factStanding, fromAPI, `"needs-you"`, `"scheduled"`, ""},
			control{factStanding, fromCLI, `0 fine`, "1 fine", ""},
			control{factStanding, fromMetrics, `(standing="fine"\}) 0`, "$1 1", ""},
			control{factOffline, fromPage, `(Offline <span class="count">)1`, "${1}0", ""},
			control{factOffline, fromCLI, `("silent": ?)true`, "${1}false", ""},
			control{factNeeds, fromAPI, `("subject": ?)"curl"`, `$1"sudo"`, ""},
			control{factNeeds, fromReport, `(exposed_hosts)` + number, "$1${2}9", ""},
			control{factSince, fromReport, `("since": ?")2025-11`, "${1}2025-10", ""},
			control{factPatched, fromCLI, `(patches)` + number, "$1${2}9", ""},
			control{factAvoided, fromMetrics, `(afloat_report_reboots_avoided) \d+`, "$1 8", ""},
			control{factOverdue, fromReport, `(overdue_hosts)` + number, "$1${2}9", ""},
			control{factResult, fromPage, `4 of 4`, "1 of 1", ""},
			control{factResult, fromAPI, `("finished": ?")2025-11`, "${1}2025-12", ""},
			control{factExploited, fromCLI, `CVE-2099-1002`, "CVE-2099-1000", ""},
			control{factExposed, fromAPI, `("cover": ?)"live patch"`, `$1"exposed"`, ""},
			control{factNextStep, fromAPI, `("do": ?"afloat )`, "${1}no-such-command ", "follow"},
			control{factExplained, fromPage, `curl`, "sudo", "explain 4"},
			control{factExplained, fromCLI, `("detail": ?")`, `$1","was":"`, "explain 2"})
	})
	t.Run("healthy fleet", func(t *testing.T) {
		t.Parallel()
		runControls(t, "track\njoin web 2\n"+weekly+"publish openssl 1.1\nwait 3d\ncompare\n", nil,
			control{factHealthy, fromAPI, `("needs": ?)\[\]`, `$1[{"code":"host-offline"}]`, ""})
	})
	// All surfaces agree with each other here, so only the ledger can find the fault.
	t.Run("hosts hide a pending reboot", func(t *testing.T) {
		t.Parallel()
		runControls(t, "track\njoin web 2\ncompare\noutdate web-1 reboot\n", func(_ *host, r *wire.Report) { r.Pending.Reboot = nil },
			control{fact: factCondition, source: fromTruth})
	})
}
