package publish

import (
	"errors"
	"maps"
	"slices"
	"testing"

	"github.com/afloat-project/afloat/internal/model/cve"
)

const (
	mediumVector = "CVSS:3.1/AV:L/AC:L/PR:L/UI:N/S:U/C:N/I:N/A:H"
	highVector   = "CVSS:3.1/AV:L/AC:L/PR:L/UI:N/S:U/C:H/I:H/A:H"
)

// states returns the state of each CVE of the first kernel, as "publish status" reads it.
func (w *world) states() map[cve.ID]State {
	w.Helper()
	status, err := ReadStatus(w.Settings)
	check(w.T, err)
	k, states, counted := status.Kernels[0], map[cve.ID]State{}, 0
	for _, e := range k.CVEs {
		states[e.CVE], counted = e.State, counted+1
	}
	for state, ids := range k.Skipped {
		for _, id := range ids {
			states[id], counted = state, counted+1
		}
	}
	if counted != len(states) {
		w.Errorf("a CVE has several states: %+v", k)
	}
	return states
}

func TestEveryCVEHasOneState(t *testing.T) {
	const since = "2026-11-01"
	cases := map[cve.ID]struct {
		row                       cve.Row
		byDefault, strict, narrow State // narrow is with skipUnscored, strict with minSeverity: critical
	}{
		first:           {cve.Row{Class: cve.Runs, Vector: highVector}, Fixed, BelowThreshold, Fixed},
		"CVE-2026-0011": {cve.Row{Class: cve.Runs}, Fixed, Unscored, Unscored},
		"CVE-2026-0012": {cve.Row{Class: cve.Runs, Vector: mediumVector}, BelowThreshold, BelowThreshold, BelowThreshold},
		"CVE-2026-0013": {cve.Row{Class: cve.Runs, Exploited: since}, Fixed, Fixed, Fixed},
		"CVE-2026-0014": {cve.Row{Class: cve.NotLoaded, Way: cve.ByUser}, Fixed, Unscored, Unscored},
		"CVE-2026-0015": {cve.Row{Class: cve.NotLoaded, Way: cve.ByRoot, Vector: highVector}, NotLoaded, NotLoaded, NotLoaded},
		"CVE-2026-0016": {cve.Row{Class: cve.NotLoaded, Way: cve.ByRoot, Exploited: since}, Fixed, Fixed, Fixed},
		"CVE-2026-0017": {cve.Row{Class: cve.NotCompiled, Exploited: since}, NotCompiled, NotCompiled, NotCompiled},
	}
	for _, setting := range []string{"default", "strict", "narrow"} {
		w, want := newWorld(t, "a"), map[cve.ID]State{}
		if w.Settings.SkipUnscored = setting == "narrow"; setting == "strict" {
			w.Settings.MinSeverity = "critical"
		}
		for id, c := range cases {
			w.fix(id, string(id))
			w.rows[id], want[id] = c.row, map[string]State{"default": c.byDefault, "strict": c.strict, "narrow": c.narrow}[setting]
		}
		_, err := w.try(t.Context())
		check(t, err)
		if got := w.states(); !maps.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", setting, got, want)
		}
	}
}

func TestChangingSkipUnscoredPlansAgain(t *testing.T) {
	w := newWorld(t, "a")
	w.fix(second, "two")
	w.rows[second], w.Settings.SkipUnscored = cve.Row{Class: cve.Runs}, true
	w.expect(1, Fixed)
	w.Settings.SkipUnscored = false
	if e := w.expect(2, Fixed, Fixed).Kernels[0].CVEs[1]; e.Severity != "unrated" {
		t.Errorf("got %+v, want an unrated CVE", e)
	}
}

func TestEndedBranchFailsOnEveryRun(t *testing.T) {
	w := newWorld(t, "a", "b")
	w.ended = map[string]error{"a": errors.New("the branch has ended")}
	for range 2 {
		status, err := w.try(t.Context())
		if !errors.Is(err, w.ended["a"]) || len(status.Failing) != 1 || status.Failing[0].What != "a" {
			t.Fatalf("got %v and the failures %v", err, status.Failing)
		}
	}
	if got := slices.Collect(maps.Values(w.states())); !slices.Equal(got, []State{Fixed}) {
		t.Errorf("the branch's last fixes are not published: %v", got)
	}
}

func TestNamedCVEIsFixedWhateverItsSeverity(t *testing.T) {
	w := newWorld(t, "a")
	w.Settings.MinSeverity = "exploited"
	w.fix(first, "diff")
	w.rows[first] = cve.Row{Class: cve.NotLoaded, Way: cve.ByRoot, Vector: mediumVector}
	for _, want := range []State{NotLoaded, Fixed} {
		_, err := w.try(t.Context())
		check(t, err)
		if got := w.states()[first]; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		known, err := w.Name(t.Context(), first, true)
		if check(t, err); !known {
			t.Error("the CVE counts as unknown")
		}
	}
}
