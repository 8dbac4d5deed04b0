package ui

import (
	"encoding/json"
	"math"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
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
	"github.com/afloat-project/afloat/internal/server/view"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

var commandLink = regexp.MustCompile(`data-verb="([\w-]+)"`)

func commandsOn(page string) string {
	var verbs []string
	for _, m := range commandLink.FindAllStringSubmatch(page, -1) {
		verbs = append(verbs, m[1])
	}
	return strings.Join(verbs, " ")
}

func TestCommandsArePreviewedAndCarriedOut(t *testing.T) {
	g := newRolloutRig(t, "web-1", "web-2", "web-3")
	operator, viewer, limited := g.signIn(httpapi.Operator, ""), g.signIn(httpapi.Viewer, ""), g.signIn(httpapi.Operator, "service=db")
	command := func(verb, reason string) url.Values {
		return url.Values{"id": {"r1"}, "verb": {verb}, "reason": {reason}}
	}
	operator.post("/new", url.Values{"policy": {"name: app\ntarget: {restart: app.service}\nreason: <blink>\nwaves: [{name: <blink>, size: 1}, {name: rest, size: 100%}]\n"}}, http.StatusSeeOther)
	g.settle()
	page := operator.get("/rollouts/r1", "by operator", "1 of 3", "data-countdown", `aria-label="Legend"`, ">web-3</a>", "Wave <blink> started", "restart: app.service", "No host faults")
	if got := commandsOn(page); got != "promote pause revert abort" || strings.Contains(page, "data-chart") {
		t.Errorf("commands %q, chart: %v", got, strings.Contains(page, "data-chart"))
	}
	if got := commandsOn(viewer.get("/rollouts/r1?q=%3Cblink%3E&by=%3Cblink%3E", "No matching hosts")); got != "" {
		t.Errorf("a viewer is offered %q", got)
	}
	viewer.request(http.MethodGet, "/rollouts/r1/abort", nil, http.StatusForbidden)
	viewer.post("/do/rollout", command("abort", "x"), http.StatusForbidden)
	limited.request(http.MethodGet, "/rollouts/r1/abort", nil, http.StatusNotFound)
	limited.post("/do/rollout", command("abort", "x"), http.StatusConflict, "limited to hosts")
	operator.request(http.MethodGet, "/rollouts/r1/start", nil, http.StatusNotFound)
	operator.request(http.MethodGet, "/rollouts/r9/abort", nil, http.StatusNotFound)

	operator.get("/rollouts/r1/promote", "Promote app?", "Waiting in wave rest")
	operator.get("/rollouts/r1/revert", "this action cannot be reverted", "autofocus required")
	operator.get("/rollouts/r1/abort", `figure">2</td><td class="soft">Not started</td><td>Never start`)
	if page := operator.get("/rollouts/r1/resume", "is already running"); strings.Contains(page, `id="confirm"`) {
		t.Error("a command that would be refused can be confirmed")
	}
	operator.post("/do/rollout", command("pause", strings.Repeat("x", 5000)), http.StatusBadRequest, "too long", strings.Repeat("x", 5000))
	operator.post("/do/rollout", command("pause", "<blink>latency"), http.StatusSeeOther, "/rollouts/r1")
	if page := operator.get("/rollouts/r1", "Paused by operator"); strings.Count(page, "latency") != 1 || commandsOn(page) != "resume revert abort" {
		t.Errorf("the reason appears %d times, commands %q", strings.Count(page, "latency"), commandsOn(page))
	}
	operator.post("/do/rollout", command("resume", ""), http.StatusSeeOther)
	operator.post("/do/rollout", command("promote", ""), http.StatusSeeOther)
	operator.post("/do/rollout", command("abort", "enough"), http.StatusSeeOther)
	viewer.get("/rollouts/r1", "Promoted by operator", "Resumed by operator", "Aborted by operator", "<blink>latency", "Skipped <strong>2</strong>")
	viewer.get("/rollouts", "Finished", "Aborted")
}

func TestCommandsOfARollout(t *testing.T) {
	soaking := []explain.WaveStatus{{State: "soaking"}}
	for want, st := range map[string]explain.Status{
		"resume pause revert abort":  {Phase: rollout.PhaseComplete, Hold: "a crash", Current: true},
		"resume revert abort":        {Phase: rollout.PhasePaused, Current: true, Waves: soaking},
		"promote pause revert abort": {Phase: rollout.PhaseRunning, Current: true, Waves: soaking},
		"pause revert abort":         {Phase: rollout.PhaseRunning, Current: true},
		"":                           {Phase: rollout.PhaseComplete},
	} {
		var verbs []string
		for _, c := range commandsOf(view.RolloutOf(st, time.Now())) {
			verbs = append(verbs, string(c.Verb))
		}
		if got := strings.Join(verbs, " "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

const heldBecause = "1 of 4 patched hosts crashed (limit: 0.1%)"

var heldStart = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// heldRollout returns the view of a rollout that a crash after 20 minutes holds.
func heldRollout(score float64) rolloutView {
	crash := heldStart.Add(20 * time.Minute)
	verdict := gate.Verdict{E: score, Findings: []gate.Finding{{Level: gate.LevelHold, Text: heldBecause}, {Level: gate.LevelHold, Text: "a second finding"}}}
	page := view.Page{
		Status: explain.Status{ID: "r1", Started: heldStart, Phase: rollout.PhaseRunning, Hold: heldBecause, Gate: verdict, Waves: []explain.WaveStatus{{State: "held", Why: heldBecause}},
			Tally: tally.Tally{Lacks: []tally.Lack{{N: 2, Reason: "rollout r1 is held: " + heldBecause}}}},
		Record:   view.Record{Policy: &policy.Policy{}, Crashes: []gate.Crash{{At: crash}}},
		Evidence: explain.Evidence{Gate: verdict, Levels: gate.Levels{Hold: 20, Revert: 182}, Events: []explain.Event{{At: crash, Name: "web-2", Text: "BUG: <blink>"}}},
		Hosts:    view.Hosts{Rows: []api.RolloutHost{{Name: "web-3", Reason: "rollout r1 is held: " + heldBecause}}},
	}
	v := newRolloutView(view.RolloutOf(page.Status, crash), page, []view.Event{{At: crash, Title: "Held by the gate", Detail: heldBecause}})
	v.Gate.draw(view.RiskOf(page, []view.Sample{{At: heldStart.Add(time.Minute), Score: 1}}, crash.Add(time.Hour)), v.Events)
	v.At = addressOf(httptest.NewRequest(http.MethodGet, "/rollouts/r1", nil))
	return v
}

func TestEveryTemplateParses(t *testing.T) {
	p, err := New(nil, &httpapi.API{}, nil, nil)
	if err != nil || len(p.drawn) == 0 {
		t.Fatalf("no templates: %v", err)
	}
	for name, parse := range p.drawn {
		if _, err := parse(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func renderFor(t *testing.T, name string, role httpapi.Role, data any) string {
	t.Helper()
	p, err := New(nil, &httpapi.API{}, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	if err := p.drawn[name].ExecuteTemplate(&out, "page", page{Name: role.String(), role: role, Data: data}); err != nil {
		t.Fatal(err)
	}
	if strings.Contains(out.String(), "<blink") {
		t.Errorf("page %s has the user's text as markup", name)
	}
	return out.String()
}

func TestRolloutPageGivesEachReasonOnce(t *testing.T) {
	text := renderFor(t, "rollout", httpapi.Operator, heldRollout(500))
	for _, want := range []string{heldBecause, "second finding", "BUG: &lt;blink&gt;"} {
		if n := strings.Count(text, want); n != 1 {
			t.Errorf("%q appears %d times in:\n%s", want, n, text)
		}
	}
}

func TestFaultsCloseTogetherShareAMark(t *testing.T) {
	fault := func(host string, after time.Duration) view.Event {
		return view.Event{At: heldStart.Add(after), Host: host, Mark: host + " crashed"}
	}
	marks := eventMarks([]view.Event{fault("c", time.Hour), fault("b", time.Second), fault("a", 0)}, time.Minute)
	if len(marks) != 2 || marks[0].Label != "2 host faults" || marks[1].Label != "c crashed" {
		t.Errorf("got %v", marks)
	}
}

func TestGateChartDrawsACrashAsAStep(t *testing.T) {
	for score, drawn := range map[float64]chartValue{500: 500, math.MaxFloat64: maxScore} {
		c, crash := heldRollout(score).Gate.Chart, heldStart.Add(20*time.Minute)
		if !c.Series[0].Step || !slices.Equal(c.Series[0].Values, []chartValue{1, 1, drawn, drawn}) || !c.Times[2].Equal(crash) {
			t.Errorf("times %v, series %+v", c.Times, c.Series)
		}
		if len(c.Thresholds) != 2 || c.Thresholds[0].Value != 20 || c.Thresholds[1].Value != 182 || !slices.Equal(c.Marks, []chartMark{{crash, "web-2 crashed", toneBad}}) {
			t.Errorf("thresholds %v, marks %v", c.Thresholds, c.Marks)
		}
		if text, err := c.JSON(); err != nil || !json.Valid([]byte(text)) {
			t.Errorf("%s: %v", text, err)
		}
	}
}
