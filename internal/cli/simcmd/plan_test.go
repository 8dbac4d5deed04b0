package simcmd

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/engine/forecast"
	"github.com/afloat-project/afloat/internal/server/preview"
)

func TestPlanExitCodes(t *testing.T) {
	some := preview.Foreseen{Forecast: forecast.Forecast{Hosts: 2}}
	for name, tt := range map[string]struct {
		plan preview.Plan
		want int
	}{
		"fine":         {preview.Plan{Foreseen: some}, 0},
		"cannot start": {preview.Plan{Foreseen: some, Blocked: 1, Refused: &api.ErrorResponse{Error: "no"}}, 1},
		"late":         {preview.Plan{Foreseen: some, Against: &preview.Against{Exposed: 1, Deadline: time.Unix(1, 0)}}, 2},
		"exposed":      {preview.Plan{Foreseen: some, Against: &preview.Against{Exposed: 1}}, 3},
		"blocked":      {preview.Plan{Foreseen: some, Blocked: 1}, 3},
		"all offline":  {preview.Plan{}, 3},
		"stuck":        {preview.Plan{Foreseen: preview.Foreseen{Forecast: forecast.Forecast{Hosts: 2, Left: 2, Stuck: "budget"}}}, 3},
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
