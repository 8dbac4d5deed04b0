package server

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/server/metrics"
	"github.com/afloat-project/afloat/internal/server/metrics/metricstest"
	"github.com/afloat-project/afloat/internal/server/notify"
)

// The test drives the announcer itself, so that it need not wait for the next repeat.
func TestAlertsFollowTheRollouts(t *testing.T) {
	am := metricstest.Alertmanager(t, "")
	channel, err := notify.Parse("alertmanager:" + am.URL)
	check(t, err)
	notPrometheus, err := metrics.Open(am.URL)
	check(t, err)
	s := start(t, t.TempDir(), func(c *Config) { c.Metrics = notPrometheus })
	s.readyToPatch(t)
	id, err := s.Command(t.Context(), operator, state.Command{Verb: state.Start, Policy: measuredPolicy})
	check(t, err)
	check(t, tell(t.Context(), s.Server, func(o *owner) { // as the next round of queries would find
		o.view.Metrics, o.dirty = map[string][]gate.Metric{id: {{Unknown: "404"}}}, true
	}))

	var a *announcer
	reopen := func() {
		a = &announcer{Server: s.Server, to: channel, name: "notified-test"}
		check(t, a.open())
	}
	// firing returns each alert's name, and in how many hours it ends.
	firing := func(after time.Duration) string {
		check(t, a.syncAlerts(t.Context(), time.Now().Add(after)))
		var all []string
		for _, alert := range am.Firing(t) {
			all = append(all, fmt.Sprintf("%s %s %.0fh", alert.Labels["alertname"], alert.Labels["name"], time.Until(alert.EndsAt).Hours()))
		}
		return strings.Join(all, ", ")
	}
	expect := func(step, got, want string) {
		t.Helper()
		if got != want {
			t.Errorf("%s: got %q, want %q", step, got, want)
		}
	}
	reopen()
	waitFor(t, "the alert of the hold", func() bool { return firing(0) == "AfloatRollout p 168h" })

	am.Restart(t)
	expect("lost by a restart", fmt.Sprint(am.Firing(t)), "[]")
	expect("repeated", firing(alertsRepeat), "AfloatRollout p 168h")

	a.late = map[string]int{id: 2}
	a.lateSeen = time.Now().Add(time.Hour)
	if got := firing(0); !strings.Contains(got, "AfloatRebootsOverdue p") {
		t.Errorf("overdue: got %q", got)
	}
	reopen() // as after a restart of the server, which finds no overdue host
	expect("rebooted", firing(0), "AfloatRollout p 168h")

	am.Fire(t, time.Now().Add(-time.Hour), map[string]string{"alertname": "AfloatRebootsOverdue", "rollout": id, "name": "p", "severity": "warning"})
	a.heard.Late = []string{id}
	expect("overdue under an earlier release", firing(0), "AfloatRollout p 168h")

	_, err = s.Command(t.Context(), operator, state.Command{Verb: state.Revert, Rollout: id, Reason: "test"})
	check(t, err)
	waitFor(t, "an alert that ends an hour after the revert", func() bool { return firing(0) == "AfloatRollout p 1h" })
	expect("an hour later", firing(notify.RevertLasts), "")
}

func TestRetryDelay(t *testing.T) {
	busy := errors.New("busy")
	for _, tc := range []struct {
		last, asked, want time.Duration
	}{{time.Second, 0, 2 * time.Second}, {time.Second, 90 * time.Second, 90 * time.Second}, {time.Hour, 0, time.Minute}} {
		if got := retryDelay(tc.last, errors.Join(&notify.RetryError{Err: busy, After: tc.asked}, nil)); got != tc.want {
			t.Errorf("%+v: got %s", tc, got)
		}
	}
}
