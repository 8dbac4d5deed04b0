package ui

import (
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/view"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

// newRevertingRig returns a server with that default, whose rollout r1 stays in its revert.
func newRevertingRig(t *testing.T, byDefault api.RevertChoice) *rolloutRig {
	g := newRolloutRig(t, "web-1")
	g.check(g.pages.server.SetRevertDefault(t.Context(), audit.ServerActor(), byDefault, ""))
	g.patchHost(0, g.addBundle("fix", patchedKernel), "1h")
	_, err := g.pages.server.Command(t.Context(), audit.ServerActor(), state.Command{Verb: state.Revert, Rollout: "r1"})
	g.check(err)
	return g
}

// answers checks the status of an API request, and returns the rollout in the answer, if there is one.
func (g *rolloutRig) answers(status int, method, path, body string) (r api.Rollout) {
	g.Helper()
	w := callAPI(g.pages, method, path, []byte(body))
	if w.Code != status {
		g.Fatalf("%s %s %s: status %d, want %d: %s", method, path, body, w.Code, status, w.Body)
	}
	g.check(json.Unmarshal(w.Body.Bytes(), &r))
	return r
}

func TestButtonsStopARevertWithEitherDefault(t *testing.T) {
	for _, byDefault := range []api.RevertChoice{api.RevertKeep, api.RevertStop} {
		operator := newRevertingRig(t, byDefault).signIn(httpapi.Operator, "")
		if got := commandsOn(operator.get("/rollouts/r1")); got != "pause-revert abort-revert" {
			t.Errorf("with %s, the commands are %q", byDefault, got)
		}
		operator.get("/rollouts/r1/abort", "its revert continues", "use Abort revert on the page of r1")
		operator.get("/rollouts/r1/pause-revert", "Pause revert of web-1?", `name="verb" value="pause"`, `name="revert" value="stop"`)
		operator.post("/do/rollout", url.Values{"id": {"r1"}, "verb": {"pause"}, "revert": {"keep"}}, http.StatusConflict)
		operator.post("/do/rollout", url.Values{"id": {"r1"}, "verb": {"pause"}, "revert": {"stop"}}, http.StatusSeeOther)
		if got := commandsOn(operator.get("/rollouts/r1", "the revert is paused")); got != "resume abort-revert" {
			t.Errorf("with %s, the commands after a pause are %q", byDefault, got)
		}
	}
}

func TestButtonsDuringTheUndoOfOneUpdate(t *testing.T) {
	for phase, want := range map[rollout.Phase]string{
		rollout.PhaseRunning: "pause pause-revert revert abort abort-revert",
		rollout.PhasePaused:  "resume pause-revert revert abort abort-revert",
		rollout.PhaseAborted: "pause-revert revert abort-revert",
	} {
		var keys []string
		for _, c := range commandsOf(view.RolloutOf(explain.Status{Phase: phase, Current: true, RevertVerbs: []state.Verb{state.Pause, state.Abort}}, time.Now())) {
			keys = append(keys, c.Key())
		}
		if got := strings.Join(keys, " "); got != want {
			t.Errorf("%s: got %q, want %q", phase, got, want)
		}
	}
}

// The statuses and acts with "keep" are those of release 0.3.0, and with "stop" those of 0.3.1.
func TestRequestsWithoutAChoiceGetTheDefault(t *testing.T) {
	const r1 = api.PathRollouts + "/r1"
	both := []api.RolloutVerb{api.VerbPause, api.VerbAbort}
	g := newRevertingRig(t, api.RevertKeep)
	if r := g.answers(http.StatusOK, http.MethodGet, r1, ""); len(r.Acts) > 0 || !slices.Equal(r.RevertActs, both) {
		t.Errorf("with keep, acts are %q and revert_acts %q", r.Acts, r.RevertActs)
	}
	for _, verb := range []string{"pause", "abort"} {
		g.answers(http.StatusConflict, http.MethodPost, r1+"/"+verb, "")
		g.answers(http.StatusForbidden, http.MethodPost, api.PathRolloutDo, `{"id": "r1", "verb": "`+verb+`"}`)
		g.answers(http.StatusBadRequest, http.MethodPost, r1+"/"+verb, `{"revert": "halt"}`)
	}
	g.answers(http.StatusBadRequest, http.MethodPost, api.PathRolloutDo, `{"id": "r1", "verb": "resume", "revert": "keep"}`)
	g.answers(http.StatusOK, http.MethodPost, r1+"/pause", `{"revert": "stop"}`)
	g.answers(http.StatusOK, http.MethodPost, r1+"/resume", "")

	g.answers(http.StatusBadRequest, http.MethodPut, api.PathRevertDefault, `{}`)
	g.check(g.pages.server.SetRevertDefault(t.Context(), audit.ServerActor(), api.RevertStop, ""))
	if r := g.answers(http.StatusOK, http.MethodGet, r1, ""); !slices.Equal(r.Acts, both) {
		t.Errorf("with stop, acts are %q", r.Acts)
	}
	g.answers(http.StatusConflict, http.MethodPost, r1+"/abort", `{"revert": "keep"}`)
	if r := g.answers(http.StatusOK, http.MethodPost, r1+"/abort", ""); r.State != api.RolloutAborted {
		t.Errorf("with stop, an abort leaves the rollout %s", r.State)
	}
}
