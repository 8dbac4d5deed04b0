package metrics

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/server/metrics/metricstest"
)

func TestWhichAlertsHold(t *testing.T) {
	am := metricstest.Alertmanager(t, `inhibit_rules: [{source_matchers: ['alertname="NodeDown"'], target_matchers: ['alertname="Inhibited"']}]`)
	alerts, err := OpenAlerts(am.URL)
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	hosts := []Host{{ID: "h1", Name: "web1", Since: now.Add(-time.Hour)}, {ID: "h2", Name: "web2"}}
	m := Meter{Alerts: alerts}
	m.SetFleet(append([]Host{{ID: "h3", Name: "db1"}}, hosts...))
	if m.Unmanaged, err = ParseUnmanaged([]string{"switch-*"}); err != nil {
		t.Fatal(err)
	}
	look := func(name string, limit float64) gate.Metric {
		return m.Look(t.Context(), "r1", policy.Metric{Alerts: []string{fmt.Sprintf("case=%q", name)}, By: "instance", Max: limit}, hosts, time.Now())
	}
	outcome := func(got gate.Metric) string {
		switch {
		case strings.Contains(got.Unknown, "matches no host"):
			return "unmatched"
		case got.Whole:
			return "whole"
		case len(got.Above) > 0:
			return string(got.Above[0])
		}
		return got.Unknown
	}
	am.Fire(t, now, map[string]string{"alertname": "NodeDown"})
	for _, tc := range []struct {
		name, alert, label, value string
		age                       time.Duration
		want                      string
	}{
		{"short name", "Slow", "instance", "web1:9100", 0, "h1"},
		{"full name", "Slow", "instance", "web1.example.org:9100", 0, "h1"},
		{"URL", "Slow", "instance", "https://web1/health", 0, "h1"},
		{"IP address", "Slow", "instance", "192.0.2.7:9100", 0, "unmatched"},
		{"old unmatched", "Slow", "instance", "192.0.2.7:9100", 72 * time.Hour, ""},
		{"unpatched host", "Slow", "instance", "web2.example.org:9100", 0, ""},
		{"host outside the rollout", "Slow", "instance", "db1:9100", 0, ""},
		{"unmanaged", "Slow", "instance", "switch-7:161", 0, ""},
		{"no host", "Slow", "service", "shop", 0, "whole"},
		{"old without host", "Slow", "service", "shop", 72 * time.Hour, ""},
		{"own", "AfloatRollout", "rollout", "r1", 0, ""},
		{"own by a contrib rule", "AfloatStopped", "job", "afloat", 0, ""},
		{"a user's with a like name", "AfloatAgentDown", "instance", "web1:9100", 0, "h1"},
		{"inhibited", "Inhibited", "instance", "web1:9100", 0, "h1"},
	} {
		am.Fire(t, now.Add(-tc.age), map[string]string{"alertname": tc.alert, "case": tc.name, tc.label: tc.value})
		if got := look(tc.name, 0); outcome(got) != tc.want {
			t.Errorf("%s: got %+v, want %q", tc.name, got, tc.want)
		}
	}

	// The inhibitor works in the background: wait until it has taken effect, and look again.
	for !strings.Contains(string(am.Call(t, http.MethodGet, "/api/v2/alerts?active=false&unprocessed=false", "")), `"suppressed"`) {
		time.Sleep(50 * time.Millisecond)
	}
	if got := look("inhibited", 0); outcome(got) != "h1" {
		t.Errorf("inhibited: got %+v", got)
	}
	am.Call(t, http.MethodPost, "/api/v2/silences", fmt.Sprintf(`{"matchers": [{"name": "case", "value": "inhibited", "isRegex": false}],
		"startsAt": %q, "endsAt": %q, "createdBy": "test", "comment": "known"}`, now.Format(time.RFC3339), now.Add(time.Hour).Format(time.RFC3339)))
	if got := look("inhibited", 0); outcome(got) != "" {
		t.Errorf("inhibited and silenced: got %+v", got)
	}

	// With max 1, one alert passes. An unmatched one may be a second alert on the same host.
	var got []string
	for _, instance := range []string{"web1:9100", "192.0.2.7:9100"} {
		am.Fire(t, now, map[string]string{"alertname": "Slow", "case": "max", "instance": instance})
		got = append(got, outcome(look("max", 1)))
	}
	if !slices.Equal(got, []string{"", "unmatched"}) {
		t.Errorf("max 1: got %q", got)
	}
}
