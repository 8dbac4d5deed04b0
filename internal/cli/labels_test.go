package cli

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/forecast"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/preview"
)

func TestRestartIsNotShownAsReboot(t *testing.T) {
	for target, want := range map[string]string{"restart nginx.service": "restarting", "kernel 6.1.192-2": "rebooting"} {
		counts := map[string]int{"rebooting": 1}
		d := api.RolloutDetail{
			Rollout: api.Rollout{ID: "r1", Target: target, State: "running", Phases: counts, Waves: []api.Wave{{Name: "all", Hosts: 1, Phases: counts}}},
			Members: []api.RolloutHost{{Name: "h1", Phase: "rebooting"}},
		}
		action, _, _ := strings.Cut(target, " ")
		host := api.Host{Action: wire.Action(action), Report: &wire.Report{Phase: wire.PhaseRebooting}}
		var out strings.Builder
		newView(&out).show(d)
		list := rolloutTable([]api.Rollout{d.Rollout})
		if err := list.write(&out); err != nil {
			t.Fatal(err)
		}
		text := out.String() + strings.Join(summary(d.Rollout), "\n") + explanation(api.Explanation{Host: host, Rollout: "r1", Phase: "rebooting"}, time.Now())
		if n := strings.Count(text, want); n != 5 {
			t.Errorf("%s: %q appears %d times, want 5:\n%s", target, want, n, text)
		}
	}
}

func TestPlanExitCodes(t *testing.T) {
	some := preview.Foreseen{Forecast: forecast.Forecast{Hosts: 2}}
	for name, tt := range map[string]struct {
		plan preview.Plan
		want int
	}{
		"fine":         {preview.Plan{Foreseen: some}, 0},
		"cannot start": {preview.Plan{Foreseen: some, Blocked: 1, Refused: &api.Error{Error: "no"}}, 1},
		"late":         {preview.Plan{Foreseen: some, Against: &preview.Against{Exposed: 1, Deadline: time.Unix(1, 0)}}, 2},
		"exposed":      {preview.Plan{Foreseen: some, Against: &preview.Against{Exposed: 1}}, 3},
		"blocked":      {preview.Plan{Foreseen: some, Blocked: 1}, 3},
		"all offline":  {preview.Plan{}, 3},
		"stuck":        {preview.Plan{Foreseen: preview.Foreseen{Forecast: forecast.Forecast{Hosts: 2, Left: 2, Stuck: "budget"}}}, 3},
	} {
		got, err := 0, planVerdict(tt.plan)
		if exit, ok := errors.AsType[*exitError](err); ok {
			got = exit.code
		} else if err != nil {
			got = 1
		}
		if got != tt.want {
			t.Errorf("%s: exit code %d (%v), want %d", name, got, err, tt.want)
		}
	}
}
