package rollout

import (
	"fmt"
	"slices"
	"testing"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/restart"
)

func TestHostThatTriesAgainCountsOnce(t *testing.T) {
	var r Rollout
	left := []restart.Left{{Unit: "db", Code: reason.RestartNever}}
	r.NoteRestarts([]fleet.HostID{"a"}, restart.Outcome{Restart: []string{"web"}, Left: left}, false)
	before := r.Services
	r.NoteRestarts([]fleet.HostID{"a", "b"}, restart.Outcome{Restart: []string{"cron", "web"}, Left: left}, true)
	r.NoteRestarts([]fleet.HostID{"c"}, restart.Outcome{}, true)
	got := r.Services
	if !slices.Equal(got.Restarted, []UnitHosts{{"cron", 2, ""}, {"web", 2, ""}}) || !slices.Equal(got.Stale, []UnitHosts{{"db", 2, reason.RestartNever}}) || got.NoRestart != 1 {
		t.Errorf("got %+v", got)
	}
	if !slices.Equal(before.Restarted, []UnitHosts{{"web", 1, ""}}) || len(before.Stale) > 0 {
		t.Errorf("the earlier copy is %+v", before)
	}
}

func TestServicesAreBounded(t *testing.T) {
	var s Services
	for i := range maxUnits + 1 {
		s.Add(restart.Outcome{Restart: []string{fmt.Sprint("unit", i)}}, 1)
	}
	if len(s.Restarted) != maxUnits || !s.Truncated {
		t.Errorf("%d units, truncated: %v", len(s.Restarted), s.Truncated)
	}
}
