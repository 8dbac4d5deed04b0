package simcmd

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/server/view"
)

func TestPlanExitCodes(t *testing.T) {
	some := view.Foreseen{Forecast: explain.Forecast{Hosts: 2}}
	for name, tt := range map[string]struct {
		plan view.Plan
		want int
	}{
		"fine":         {view.Plan{Foreseen: some}, 0},
		"cannot start": {view.Plan{Foreseen: some, Blocked: 1, Refused: &api.ErrorResponse{Error: "no"}}, 1},
		"late":         {view.Plan{Foreseen: some, Against: &view.Against{Exposed: 1, Deadline: time.Unix(1, 0)}}, 2},
		"exposed":      {view.Plan{Foreseen: some, Against: &view.Against{Exposed: 1}}, 3},
		"blocked":      {view.Plan{Foreseen: some, Blocked: 1}, 3},
		"all offline":  {view.Plan{}, 3},
		"stuck":        {view.Plan{Foreseen: view.Foreseen{Forecast: explain.Forecast{Hosts: 2, Left: 2, Stuck: "budget"}}}, 3},
	} {
		got, err := 0, planVerdict(tt.plan)
		if err != nil {
			got = cmdutil.ExitCode(err)
		}
		if got != tt.want {
			t.Errorf("%s: exit code %d (%v), want %d", name, got, err, tt.want)
		}
	}
}

func TestPlanSaysWhyNoHostCanStart(t *testing.T) {
	var hosts []api.Host
	remedies := map[string]api.Remedy{}
	for i := range 10 {
		id := fmt.Sprint("h", i)
		hosts = append(hosts, api.Host{ID: id, Name: id, Mode: api.ModeAct, Report: &api.Report{Mode: api.ModeAct}, Silent: i < 2})
		if i < 2 {
			remedies[id] = api.Remedy{Not: "offline", Code: string(reason.HostOffline), Offline: true}
		}
	}
	printed := func(unavailable int, budget *api.ErrorBudget) string {
		p, err := policy.Parse(fmt.Appendf(nil, "name: a\ntarget: {reboot: always}\nunavailable: %d\nwaves: [{size: 1}, {size: 100%%}]\n", unavailable))
		if err != nil {
			t.Fatal(err)
		}
		f := view.PlanOf(p, hosts, remedies, 0, nil, time.Unix(0, 0))
		if f.ErrorBudget = budget; budget != nil {
			f.Hot = []string{"warning: " + budget.Reason}
		}
		var out strings.Builder
		if err := printPlan(&out, p, f); err != nil {
			t.Fatal(err)
		}
		return fmt.Sprint(&out, planVerdict(f))
	}
	offline := printed(2, nil)
	if !strings.Contains(offline, "none of the 8 hosts can start: 2 of 10 hosts out of service") || !strings.Contains(offline, "2 offline hosts count") || strings.Contains(offline, "0s") {
		t.Errorf("with offline hosts:\n%s", offline)
	}
	spent := printed(5, &api.ErrorBudget{Waiting: true, Reason: "disruptive actions wait, because the error budget is spent"})
	if before, _, _ := strings.Cut(spent, "wave "); !strings.Contains(before, "error budget is spent") || strings.Count(spent, "is spent") != 1 {
		t.Errorf("the error budget is not named once, before the waves:\n%s", spent)
	}
}
