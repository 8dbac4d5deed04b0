package web

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
)

func TestNeeds(t *testing.T) {
	now := time.Unix(1e9, 0)
	n := api.Now{At: now, Fleet: api.Fleet{Hosts: 30, Silent: 12, Unheard: []string{"db1", "db2"}, Harmed: 1, HarmedNames: []string{"db9"}, Quarantined: []api.Quarantined{{Name: "web3", Why: "it failed 3 times in a row"}}}}
	n.Stopped, n.Held = "stopped by ann: latency", "the store is away"
	n.Shortfalls = []api.Shortfall{{Rollout: "r1", Target: "live fix", Hosts: 1, Reason: "2 of 3 patched"}}
	rollouts := []api.Rollout{{ID: "r2", Name: "ext4", State: "held", Reason: "2 crashes"}, {ID: "r3", Name: "tcp", State: "running"}, {ID: "r4", State: "complete", Ended: true}, {ID: "r5", Name: "x", State: "paused"},
		{ID: "r6", Name: "udp", State: "reverted", Rule: "cap", Reason: "2 crashes", Ended: true, Started: now.Add(-time.Hour)}, {ID: "r7", State: "reverted", Ended: true, Started: now.Add(-30 * time.Hour)}}
	debts := []api.Debt{{RebootDebt: explain.RebootDebt{Due: now.Add(-time.Hour)}}, {RebootDebt: explain.RebootDebt{Due: now.Add(time.Hour)}}, {}}
	got, running := needs(n, rollouts, debts)
	if len(running) != 1 || running[0].ID != "r3" {
		t.Errorf("running are %+v", running)
	}
	var text strings.Builder
	for _, x := range got {
		text.WriteString(x.Text + " | " + x.Do + "\n")
	}
	const want = `stopped by ann: latency | afloat resume --all
nothing is decided now: the store is away | journalctl -u afloat
rollout r2 (ext4) is held: 2 crashes | afloat rollout status r2
rollout r5 (x) is paused | afloat rollout status r5
rollout r6 (udp) is reverted: 2 crashes | afloat rollout evidence r6
1 host without live fix: 2 of 3 patched | afloat rollout status r1
web3 is kept from everything: it failed 3 times in a row | afloat hosts release web3 --reason ...
12 hosts are not heard: db1, db2 and 10 more | afloat explain host db1
1 host is to be rebooted soon, and is no canary until then, as the kernel has had a fault since it booted: db9 | afloat explain host db9
1 host is overdue for a reboot | afloat debt
`
	if text.String() != want {
		t.Errorf("got\n%s\nwant\n%s", text.String(), want)
	}
	if got, running := needs(api.Now{}, nil, nil); len(got)+len(running) != 0 || got == nil || running == nil {
		t.Errorf("of nothing: %v, %v", got, running)
	}
}

func TestReadable(t *testing.T) {
	now := time.Date(2026, 12, 20, 12, 0, 0, 0, time.UTC)
	got := readable("done about 2026-12-20T19:48:03Z, over about 2026-12-24T20:48:03Z; 2 hosts", now)
	if want := "done about 19:48 UTC, over about 24 December 20:48 UTC; 2 hosts"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestBarOf(t *testing.T) {
	b := barOf(map[string]int{"done": 1, "soaking": 1, "waiting": 2}, 4)
	if b.Text != "1 done, 1 soaking of 4" || len(b.Parts) != 2 || b.Parts[1] != (barPart{"soaking", 25, 25}) {
		t.Errorf("got %+v", b)
	}
	if b := barOf(nil, 0); b.Text != "none yet of 0" {
		t.Errorf("of nothing: %+v", b)
	}
}

// TestHeldHasButtons: whoever may do something about a rollout that waits for a word can do it where he reads of it.
func TestHeldHasButtons(t *testing.T) {
	p, err := newPages(&operators{}, newCurves(), nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		name  string
		st    explain.Status
		role  Role
		offer string // the buttons that can be pressed
	}{
		{"held", explain.Status{ID: "r1", Phase: rollout.PhaseRunning, Hold: "a crash", Current: true}, Operator, "pause resume revert abort"},
		{"paused", explain.Status{ID: "r1", Phase: rollout.PhasePaused, Current: true}, Operator, "resume revert abort"},
		{"through, and then a crash", explain.Status{ID: "r1", Phase: rollout.PhaseComplete, Hold: "a crash", Current: true}, Operator, "pause resume revert abort"},
		{"a viewer", explain.Status{ID: "r1", Phase: rollout.PhasePaused, Current: true}, Viewer, ""},
	} {
		n := api.Now{}
		n.Needs, _ = needs(n, []api.Rollout{rolloutOf(tc.st, time.Now())}, nil)
		var now, own strings.Builder
		for out, draw := range map[*strings.Builder]struct {
			page string
			data any
		}{&now: {"now", n}, &own: {"rollout", rolloutView{Rollout: rolloutOf(tc.st, time.Now())}}} {
			if err := p.drawn[draw.page].ExecuteTemplate(out, "page", page{Name: "ann", role: tc.role, Data: draw.data}); err != nil {
				t.Fatal(err)
			}
		}
		for where, text := range map[string]string{"Now": now.String(), "its own page": own.String()} {
			var offered []string
			for _, b := range regexp.MustCompile(`name="verb" value="(\w+)"( formnovalidate)?[^>]*?( disabled)?>`).FindAllStringSubmatch(text, -1) {
				if asks := b[2] == ""; asks != command.NeedsReason(state.Verb(b[1])) {
					t.Errorf("%s for a reason: %v", b[1], asks)
				}
				if b[3] == "" {
					offered = append(offered, b[1])
				}
			}
			if got := strings.Join(offered, " "); got != tc.offer {
				t.Errorf("%s, on %s: %q can be pressed, want %q", tc.name, where, got, tc.offer)
			}
		}
	}
	if acts := rolloutOf(explain.Status{ID: "r1", Phase: rollout.PhaseComplete}, time.Now()).Acts; acts != nil {
		t.Errorf("of one that has retired, %v can be done", acts)
	}
}

func TestNewestEndedFirst(t *testing.T) {
	var ids []string
	for _, r := range newestEnded([]api.Rollout{{ID: "r1", Ended: true}, {ID: "r2"}, {ID: "r3", Ended: true}, {ID: "r4"}, {ID: "r5", Ended: true}}) {
		ids = append(ids, r.ID)
	}
	if got := strings.Join(ids, " "); got != "r2 r4 r5 r3 r1" {
		t.Errorf("they are listed as %s", got)
	}
}
