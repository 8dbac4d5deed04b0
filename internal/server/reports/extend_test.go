package reports

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/state"
)

func TestRolloutForACVEKeepsItsEarlierHistory(t *testing.T) {
	day := func(n int) time.Time { return time.Date(2026, 1, n, 0, 0, 0, 0, time.UTC) }
	exposed := state.Period{Cover: state.Exposed, Since: day(1)}
	live := func(n int) state.Period { return state.Period{Cover: state.ByLive, Since: day(n)} }
	journal := explain.Exposure{Since: day(1), Hosts: []explain.HostExposure{
		{ID: "before", Periods: []state.Period{exposed, live(3)}},
		{ID: "after", Periods: []state.Period{exposed, live(8)}},
		{ID: "never", Periods: []state.Period{exposed}},
	}}
	got := Extend(explain.Exposure{Since: day(5), Deadline: day(6), Hosts: []explain.HostExposure{
		{ID: "before", Until: day(5), Periods: []state.Period{live(5)}},
		{ID: "after", Until: day(7), Late: true, Periods: []state.Period{live(7)}},
		{ID: "never", Late: true},
	}}, journal)
	for i, until := range []time.Time{day(3), day(7), {}} {
		if h := got.Hosts[i]; !h.Until.Equal(until) || h.Late != (i > 0) || !got.Since.Equal(day(1)) {
			t.Errorf("since %v: %+v, want it exposed until %v", got.Since, h, until)
		}
	}
}
