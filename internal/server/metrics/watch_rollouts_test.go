package metrics

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/policy"
)

// Prometheus and Alertmanager go by the wall clock, which differs from the server's once it was set.
func TestMetricsFollowTheWallClock(t *testing.T) {
	s := NewWatcher(WatcherConfig{Log: slog.Default()})
	wall := time.Date(2026, 11, 21, 12, 0, 0, 0, time.UTC)
	asked := make(chan string, 10)
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			asked <- r.FormValue("time")
			http.Error(w, "down", http.StatusBadGateway)
			return
		}
		fmt.Fprintf(w, `[{"labels": {"alertname": "Down", "instance": "web1"}, "startsAt": %q}]`, wall.Add(-time.Minute).Format(time.RFC3339))
	}))
	defer service.Close()
	store, err := Open(service.URL)
	if err != nil {
		t.Fatal(err)
	}
	alerts, err := OpenAlerts(service.URL)
	if err != nil {
		t.Fatal(err)
	}
	for _, ahead := range []time.Duration{0, -2 * time.Hour, 2 * time.Hour} {
		meter, now := &Meter{Store: store, Alerts: alerts}, wall.Add(-ahead)
		m := Measured{id: "r1", ahead: ahead, Hosts: []Host{{ID: "a", Name: "web1", Since: now.Add(-10 * time.Minute)}}}
		if got := s.measureOne(t.Context(), meter, m, policy.Metric{Alerts: []string{`alertname="Down"`}, By: "instance"}, now); len(got.Above) != 1 {
			t.Errorf("wall clock set by %s: an alert that began after the patch gives %+v", ahead, got)
		}
		s.measureOne(t.Context(), meter, m, policy.Metric{Query: "up", By: "instance", Window: time.Minute}, now)
		if got, want := <-asked, fmt.Sprintf("%d.000", wall.Unix()); got != want {
			t.Errorf("wall clock set by %s: the query is for the time %s, want %s", ahead, got, want)
		}
	}
}
