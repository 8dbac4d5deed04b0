package control

import (
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
)

// A metrics hold names its present cause, but a changed figure alone makes no new record and notification.
func TestMetricsHoldFollowsItsCause(t *testing.T) {
	l := newLab(t, 3)
	id := l.start("good", "waves: [{size: 100%, soak: 10m}]\ngate: {metrics: [{query: errors, max: 1}]}\n")
	for _, step := range []struct {
		metric gate.Metric
		want   string
	}{
		{gate.Metric{Unknown: "no answer"}, "no answer"},
		{gate.Metric{Unknown: "partial"}, "partial"},
		{gate.Metric{Whole: true, Worst: 7}, "errors is 7"},
		{gate.Metric{Whole: true, Worst: 12.5}, "errors is 7"},
	} {
		l.v.Metrics = map[string][]gate.Metric{id: {step.metric}}
		l.tick(10 * time.Second)
		if got := l.s.Rollout(id).Hold.Text; !strings.Contains(got, step.want) {
			t.Errorf("%+v: the hold is %q, want %q", step.metric, got, step.want)
		}
	}
}
