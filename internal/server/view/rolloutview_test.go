package view

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/tally"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

var start = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

func minute(n int) time.Time { return start.Add(time.Duration(n) * time.Minute) }

// members yields web-n down to web-1 in two racks. web-7 has failed, and the others wait.
func members(n int) iter.Seq2[api.RolloutHost, fleet.Labels] {
	return func(yield func(api.RolloutHost, fleet.Labels) bool) {
		for i := n; i > 0; i-- {
			m := api.RolloutHost{ID: fmt.Sprint("id", i), Name: fmt.Sprint("web-", i), Phase: api.HostWaiting}
			if i == 7 {
				m.Phase, m.Wave = api.HostFailed, "canary"
			}
			if !yield(m, fleet.Labels{"rack": fmt.Sprint("r", i%2)}) {
				return
			}
		}
	}
}

func TestTableListsEveryHostOnceWithFailuresFirst(t *testing.T) {
	var got []string
	for q := (RolloutQuery{}); ; {
		page := RolloutSurvey(members(2*PageSize), nil, q)
		for _, row := range page.Rows {
			got = append(got, row.Name)
		}
		if q.After = page.Next; q.After == "" {
			break
		}
	}
	want := []string{"web-7"}
	for i := 1; i <= 2*PageSize; i++ {
		if i != 7 {
			want = append(want, fmt.Sprint("web-", i))
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %v", got)
	}
	if page := RolloutSurvey(members(50), nil, RolloutQuery{Search: " WEB-4", Stage: "waiting"}); page.Matches != 11 || page.Counts.Total() != 50 {
		t.Errorf("a search matches %d of %d", page.Matches, page.Counts.Total())
	}
}

func TestCrashedHostsComeFirst(t *testing.T) {
	page := RolloutSurvey(withFaults(members(10), []explain.Event{{Host: "id3"}, {Host: "id4", Passed: true}}), nil, RolloutQuery{})
	if first := page.Rows[0]; first.Name != "web-3" || first.PhaseLabel != "crashed" || page.Counts[Failed] != 1 || page.Faults != 1 {
		t.Errorf("first row %+v, counts %v", first, page.Counts)
	}
}

func TestMapGroups(t *testing.T) {
	small := RolloutSurvey(members(10), nil, RolloutQuery{})
	if small.By != "rack" || len(small.Groups) != 2 || small.Groups[1].Counts[Failed] != 1 || small.Groups[0].Cells[4].Name != "web-10" {
		t.Errorf("got %+v", small)
	}
	if g := RolloutSurvey(members(10), []policy.Wave{{Name: "canary"}}, RolloutQuery{By: ByWave}).Groups; len(g) != 2 || g[0].Value != "canary" || g[1].Counts[Waiting] != 9 {
		t.Errorf("by wave: %+v", g)
	}
	if large := RolloutSurvey(members(MaxCells+2), nil, RolloutQuery{}); large.Groups[0].Cells != nil || large.Groups[0].Counts.Total() != MaxCells/2+1 {
		t.Errorf("a large rollout has %d cells", len(large.Groups[0].Cells))
	}
}

func crashedAt(at time.Time, score float64) Page {
	return Page{Status: explain.Status{Started: start, Gate: gate.Verdict{E: score}}, Record: Record{Crashes: []gate.Crash{{Host: "h1", At: at, After: time.Second}}}}
}

func TestRiskRisesAtTheCrash(t *testing.T) {
	got := RiskOf(crashedAt(minute(25), 800), []Sample{{minute(1), 1}, {minute(30), 900}}, minute(60))
	want := []Sample{{start, 1}, {minute(1), 1}, {minute(25), 900}, {minute(30), 900}, {minute(60), 800}}
	if !slices.Equal(got.Steps, want) || !got.Estimated.IsZero() {
		t.Errorf("got %+v", got)
	}
}

func TestRiskAfterARestartComesFromTheCrashRecords(t *testing.T) {
	got := RiskOf(crashedAt(minute(25), 800), nil, minute(60))
	if len(got.Steps) != 3 || got.Steps[0] != (Sample{start, 1}) || got.Steps[1].At != minute(25) || got.Steps[1].Score < gate.HoldAt || got.Estimated != minute(60) {
		t.Errorf("got %+v", got)
	}
}

func TestRiskOfARevertedRolloutEndsWithIt(t *testing.T) {
	p := crashedAt(minute(25), 800)
	p.Status.Phase, p.Record.Since = rollout.PhaseReverted, minute(30)
	if steps := RiskOf(p, nil, minute(6000)).Steps; steps[len(steps)-1] != (Sample{minute(36), 800}) {
		t.Errorf("got %+v", steps)
	}
}

func TestProgressCountsHostsThatHadTheTarget(t *testing.T) {
	r := api.Rollout{State: api.RolloutIncomplete, Hosts: 10, Have: 9, Failed: 1, Phases: map[string]int{"done": 1, "failed": 1, "waiting": 8}}
	if got := ChangedBy(r).Stages; got != (Counts{Done: 9, Failed: 1}) {
		t.Errorf("got %v", got)
	}
}

func TestThinningSamplesKeepsASpike(t *testing.T) {
	var all []Sample
	for i := range 100 {
		score := 2 + float64(i)/100
		if i == 31 {
			score = 5000
		}
		all = AddSample(all, Sample{minute(i), score}, 10)
	}
	if len(all) != 10 || !slices.Contains(all, Sample{minute(31), 5000}) {
		t.Errorf("got %v", all)
	}
}

func TestEvents(t *testing.T) {
	p := Page{Status: explain.Status{Started: start, By: "ci", Phase: rollout.PhaseAborted},
		Record:   Record{Since: minute(9), Waves: []rollout.Wave{{Name: "canary", Opened: minute(1)}, {Name: "rest"}}},
		Evidence: explain.Evidence{Events: []explain.Event{{At: minute(3), Name: "web-1", After: time.Minute, Text: "BUG: x\ntrace"}}}}
	entry := audit.Entry{Who: audit.Actor{Name: "admin"}, What: "rollout.abort", When: minute(9), Outcome: audit.Done}
	abort, _ := EventOf(entry)
	for _, logged := range [][]Event{nil, {abort}} {
		var titles []string
		for _, e := range Events(p, logged) {
			titles = append(titles, e.Title+e.Detail)
		}
		if got := strings.Join(titles, "; "); got != "Aborted; crashed 1m after the changeBUG: x; Wave canary started; Started" {
			t.Errorf("got %s", got)
		}
	}
	entry.Outcome = audit.Refused
	if _, shown := EventOf(entry); shown {
		t.Error("a refused command is an event")
	}
}

func TestPreviews(t *testing.T) {
	status := explain.Status{Selected: 20, Tally: tally.Tally{Counts: rollout.Counts{Have: 6, Of: 20}}, Waves: []explain.WaveStatus{
		{Name: "canary", Goal: 8, SoakUntil: minute(10), Hosts: map[rollout.HostPhase]int{rollout.Soaking: 5, rollout.Draining: 1, rollout.Performing: 2}},
		{Name: "empty"}, {Name: "rest", Goal: 11}}}
	for _, tc := range []struct {
		verb   api.RolloutVerb
		target policy.Target
		want   string
	}{
		{api.VerbPause, policy.Target{}, "11 Wait until you resume, 3 Finish their action, 5 Keep it"},
		{api.VerbAbort, policy.Target{}, "11 Never start, 1 Cancel their action, 2 Finish their action, 5 Keep it"},
		{api.VerbPromote, policy.Target{}, "8 End their soak 10m early, 11 Start once the gate passes wave canary"},
		{api.VerbRevert, policy.Target{Action: policy.Live}, "7 Unload the live patch, 1 Cancel their action, 11 Never start"},
		{api.VerbRevert, policy.Target{Action: policy.Restart, Name: "a.service"}, "7 Keep it: this action cannot be reverted"},
		{api.VerbRevert, policy.Target{Action: policy.Module}, "7 Keep it: the policy has no target.from"},
		{api.VerbRevert, policy.Target{Action: policy.Replace, From: "old"}, "7 Return to old"},
	} {
		var effects []string
		for _, e := range PreviewOf(tc.verb, Facts{Status: status, Target: tc.target, Now: start}).Effects {
			effects = append(effects, fmt.Sprint(e.Hosts, " ", e.Result))
		}
		if got := strings.Join(effects, ", "); !strings.HasPrefix(got, tc.want) {
			t.Errorf("%s of %s: %s", tc.verb, tc.target, got)
		}
	}
}
