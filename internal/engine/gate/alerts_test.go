package gate

import (
	"fmt"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// What metrics show is said with the hosts that show it and those compared with, never as what the patch does.
func TestMetricsNameWhatWasCompared(t *testing.T) {
	rises := func(patched int) (b Batch) {
		for i := range 400 {
			s := Sample{fleet.HostID(fmt.Sprint("h", i)), 1, 1 + float64(i)/10_000}
			if i < patched {
				s.After = 9
				b.Patched = append(b.Patched, s)
			} else {
				b.Control = append(b.Control, s)
			}
		}
		return b
	}
	ratio, limit := policy.Metric{Query: "latency", Ratio: 1.1}, policy.Metric{Query: "latency", Max: 8}
	const itself = "the host itself may be the cause"
	for _, tc := range []struct {
		asked policy.Metric
		seen  Metric
		want  string
		alone bool
	}{
		{ratio, Metric{Batches: []Batch{rises(20)}}, "rose by more than 10 % on hosts with the patch (20), compared with others over the same minutes (380)", false},
		{ratio, Metric{Batches: []Batch{rises(1)}}, "on hosts with the patch (1)", true},
		{limit, Metric{Above: []fleet.HostID{"a"}, Worst: 9}, "is above 8 on 1 host with the patch (a): 9", true},
		{limit, Metric{Above: []fleet.HostID{"a", "b"}, Worst: 9}, "is above 8 on 2 hosts with the patch (a, b): 9", false},
	} {
		g := policy.Gate{Metrics: []policy.Metric{tc.asked}, Crashes: policy.Crashes{FalseRevert: 0.5}}
		got := judgeMetric(g, tc.asked, tc.seen, nil)
		if got == nil || !strings.Contains(got.Text, tc.want) || strings.HasSuffix(got.Text, itself) != tc.alone {
			t.Errorf("got %+v, want %s, and %t that it may be the host", got, tc.want, tc.alone)
		}
	}
}

func TestAlertsAreNamed(t *testing.T) {
	asked := policy.Metric{Alerts: []string{`service="shop"`}}
	for _, tc := range []struct {
		seen  Metric
		level Level
		want  string
	}{
		{Metric{}, "", ""},
		{Metric{Whole: true, Worst: 1, Alerts: "Latency"}, LevelHold, `1 alert with service="shop" fires, and at most 0 may: Latency`},
		{Metric{Above: []fleet.HostID{"a"}, Worst: 2}, LevelHold, `2 alerts with service="shop" fire on 1 host with the patch (a), and did not before`},
		{Metric{Above: []fleet.HostID{"a", "b"}, Worst: 1}, LevelHold, `on 2 hosts with the patch`},
	} {
		got := judgeMetric(policy.Gate{}, asked, tc.seen, nil)
		if tc.want == "" && got == nil {
			continue
		}
		if got == nil || got.Level != tc.level || !strings.Contains(got.Text, tc.want) {
			t.Errorf("%+v: got %+v, want %s: %s", tc.seen, got, tc.level, tc.want)
		}
	}
}
