package server

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/metrics"
)

// Prometheus and Alertmanager go by the wall clock, which differs from the server's once it was set.
func TestMetricsFollowTheWallClock(t *testing.T) {
	s := start(t, t.TempDir(), nil)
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
	store, err := metrics.Open(service.URL)
	check(t, err)
	alerts, err := metrics.OpenAlerts(service.URL)
	check(t, err)
	for _, ahead := range []time.Duration{0, -2 * time.Hour, 2 * time.Hour} {
		meter, now := &metrics.Meter{Store: store, Alerts: alerts}, wall.Add(-ahead)
		m := measured{id: "r1", ahead: ahead, hosts: []metrics.Host{{ID: "a", Name: "web1", Since: now.Add(-10 * time.Minute)}}}
		if got := s.measureOne(t.Context(), meter, m, policy.Metric{Alerts: []string{`alertname="Down"`}, By: "instance"}, now); len(got.Above) != 1 {
			t.Errorf("wall clock set by %s: an alert that began after the patch gives %+v", ahead, got)
		}
		s.measureOne(t.Context(), meter, m, policy.Metric{Query: "up", By: "instance", Window: time.Minute}, now)
		if got, want := <-asked, fmt.Sprintf("%d.000", wall.Unix()); got != want {
			t.Errorf("wall clock set by %s: the query is for the time %s, want %s", ahead, got, want)
		}
	}
}

func TestRelabelledHostWithThePatchIsStillMeasured(t *testing.T) {
	s := start(t, t.TempDir(), nil)
	g := s.readyToPatch(t)
	label := func(o *owner, tier string) {
		for _, h := range o.hosts {
			h.reg.Labels = fleet.Labels{"tier": tier}
			o.enrol(h)
		}
	}
	check(t, tell(t.Context(), s.Server, func(o *owner) { label(o, "web") }))
	id, err := s.Command(t.Context(), operator, state.Command{Verb: state.Start, Policy: "name: p\ntarget: {live: p}\nselect: tier=web\nwaves: [{size: 100%, soak: 10m}]\n"})
	check(t, err)
	var d wire.Desired
	polltest.Until(t, "a live patch order", func() bool { d, _ = g.orders(t); return d.Live != "" })
	g.say(t, func(r *wire.Report) {
		r.Phase, r.Generation = wire.PhaseApplied, d.Generation
		r.Live = []wire.LivePatch{{Name: "afloat_test", Enabled: true, Bundle: d.Live}}
	})
	polltest.Until(t, "the server to reconcile", func() bool {
		st, _, err := s.Rollout(t.Context(), id)
		return err == nil && st.Exposed == 1 && st.Tally.Have == 1
	})
	check(t, tell(t.Context(), s.Server, func(o *owner) {
		o.state.Rollout(id).Policy.Gate.Metrics = []policy.Metric{{Query: "up"}}
		label(o, "broken")
	}))
	all, err := s.measurement(t.Context())
	if err != nil || len(all.rollouts) != 1 || len(all.rollouts[0].hosts) != 1 {
		t.Errorf("measured %+v, %v", all, err)
	}
}
