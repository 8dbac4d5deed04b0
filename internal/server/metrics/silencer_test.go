package metrics

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/metrics/metricstest"
)

func TestSilenceScope(t *testing.T) {
	unmanaged, err := ParseUnmanaged([]string{"switch-*"})
	if err != nil {
		t.Fatal(err)
	}
	others := []Enrolled{{Name: "db1.example.org"}, {Name: "db2.lan", Labels: fleet.Labels{"instance": "192.0.2.9:9100"}}}
	for _, tc := range []struct{ name, label, matches, misses string }{
		{"web1", "", "web1 WEB1:9100 web1.example.org.:9100 https://web1/health", "web10 aweb1 web1.staging web1-example.org http://lb/web1 http://web1:1@db1"},
		{"web1.example.org", "", "web1:9100 web1.example.org", "web1.example.org.uk"},
		{".+", "", ".+", "db1"},
		{"web[0-9]", "", "web[0-9]", "web1"},
		{"db1", "192.0.2.7:9100", "192.0.2.7:80", "db1 192.0.2.70"},
		{"web1", "[2001:db8::7]:9100", "2001:db8::7 [2001:db8::7]:80", "2001:db8::7:80"},
		{name: ""}, {name: "DB1"}, {name: "x@db1:1"}, {name: "db2"}, {name: "192.0.2.8"}, {name: "localhost"}, {name: "switch-1"},
		{name: "web1", label: "192.0.2.9"}, {name: "web1", label: "127.0.0.1:9100"},
	} {
		h := Enrolled{Name: tc.name, Labels: fleet.Labels{"instance": tc.label}}
		scope := NewScope(policy.Silence{By: "instance", Domain: "example.org"}, append(others, h), unmanaged)
		if got := scope.Unique(h); got != (tc.matches != "") {
			t.Errorf("%+v: unique is %v", tc, got)
		}
		pattern := regexp.MustCompile("^(?:" + scope.matcher(h).Value + ")$")
		for _, value := range strings.Fields(tc.matches + " " + tc.misses) {
			if got := pattern.MatchString(value); got != slices.Contains(strings.Fields(tc.matches), value) {
				t.Errorf("%s matches %s: %v", pattern, value, got)
			}
		}
	}
}

// silenceBench syncs the silences of the host web1. Its clock stands still.
type silenceBench struct {
	*testing.T
	alerts *Alerts
	now    time.Time
}

func newSilenceBench(t *testing.T, url string) silenceBench {
	t.Helper()
	alerts, err := OpenAlerts(url)
	b := silenceBench{t, alerts, time.Now()}
	b.check(err)
	return b
}

func (b silenceBench) check(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

// sync uses a new Silencer each time, as a new leader does.
func (b silenceBench) sync(fleetName string, grace, limit time.Duration, orders ...string) error {
	host := Enrolled{ID: "h1", Name: "web1"}
	s := Silencer{Alerts: b.alerts, Fleet: fleetName, Hosts: func(context.Context) ([]Enrolled, error) { return []Enrolled{host}, nil }}
	var drains []Drain
	for _, order := range orders {
		drains = append(drains, Drain{host, "r1", order, b.now.Add(limit)})
	}
	return s.Sync(b.Context(), map[string]policy.Silence{"r1": {By: "instance", Grace: grace}}, drains, func() time.Time { return b.now })
}

// want compares each silence's creator and the hours that it has left.
func (b silenceBench) want(step string, want ...string) (byCreator map[string]silence) {
	b.Helper()
	var got []string
	byCreator = map[string]silence{}
	b.check(b.alerts.eachSilence(b.Context(), nil, func(s silence) {
		got, byCreator[s.CreatedBy] = append(got, fmt.Sprintf("%s %.0fh", s.CreatedBy, s.EndsAt.Sub(b.now).Abs().Hours())), s
	}))
	if slices.Sort(got); !slices.Equal(got, want) {
		b.Fatalf("%s: got %q, want %q", step, got, want)
	}
	return byCreator
}

func TestSilenceLifecycle(t *testing.T) {
	am := metricstest.Alertmanager(t, "")
	b := newSilenceBench(t, am.URL)
	const first, second, otherFleet = "afloat/a/r1/h1/1", "afloat/a/r1/h1/2", "afloat/b/r1/h1/1 9h"
	b.check(b.alerts.CheckSilences(t.Context()))
	b.check(b.sync("a", 0, 5*time.Hour, "1"))
	am.Restart(t)
	b.want("lost in a crash")
	b.check(b.sync("b", 0, 9*time.Hour, "1"))
	b.check(b.sync("a", 0, 5*time.Hour, "1"))
	b.check(b.sync("a", 0, 7*time.Hour, "1"))
	b.want("neither repeated nor extended", first+" 5h", otherFleet)
	b.check(b.sync("a", 6*time.Hour, 0))
	b.want("a grace period beyond the limit", first+" 5h", otherFleet)
	b.check(b.sync("a", 2*time.Hour, 0))
	b.want("shortened in place", first+" 2h", otherFleet)
	b.check(b.sync("a", 0, 0))
	b.check(b.sync("a", 0, 5*time.Hour, "1", "2"))
	taken := b.want("an expired one is not replaced", first+" 0h", second+" 5h", otherFleet)[second]
	taken.CreatedBy = "operator"
	_, err := b.alerts.putSilence(t.Context(), taken)
	b.check(err)
	b.check(b.sync("a", 0, 0))
	b.want("taken over", first+" 0h", otherFleet, "operator 5h")
}

func TestSilenceForEachLabel(t *testing.T) {
	b := newSilenceBench(t, metricstest.Alertmanager(t, "").URL)
	host := Enrolled{ID: "h1", Name: "web1", Labels: fleet.Labels{"instance": "192.0.2.7"}}
	sync := func(drains ...Drain) {
		s := Silencer{Alerts: b.alerts, Fleet: "a", Hosts: func(context.Context) ([]Enrolled, error) { return []Enrolled{host}, nil }}
		b.check(s.Sync(t.Context(), map[string]policy.Silence{"r1": {By: "instance,node"}}, drains, func() time.Time { return b.now }))
	}
	const creator = "afloat/a/r1/h1/1/"
	sync(Drain{host, "r1", "1", b.now.Add(5 * time.Hour)})
	sync(Drain{host, "r1", "1", b.now.Add(7 * time.Hour)})
	silences := b.want("one for each label", creator+"instance 5h", creator+"node 5h")
	for label, value := range map[string]string{"instance": "192.0.2.7:9100", "node": "web1"} {
		m := silences[creator+label].Matchers
		if len(m) != 1 || m[0].Name != label || !regexp.MustCompile("^(?:"+m[0].Value+")$").MatchString(value) {
			t.Errorf("%+v does not match %s=%s", m, label, value)
		}
	}
	sync()
	b.want("after the drain", creator+"instance 0h", creator+"node 0h")
}

func TestOwnSilenceHidesNothingFromTheGate(t *testing.T) {
	am := metricstest.Alertmanager(t, "")
	b := newSilenceBench(t, am.URL)
	holds := func(silencing bool) bool {
		m := Meter{Alerts: b.alerts, Silencing: silencing}
		got := m.Look(t.Context(), "r1", policy.Metric{Alerts: []string{`alertname="Slow"`}, By: "instance"}, []Host{{ID: "h1", Name: "web1", Since: b.now.Add(-time.Hour)}}, b.now)
		if got.Unknown != "" {
			t.Fatal(got.Unknown)
		}
		return len(got.Above) > 0
	}
	b.check(b.sync("a", 0, time.Hour, "1"))
	am.Fire(t, b.now, map[string]string{"alertname": "Slow", "instance": "web1:9100"})
	if holds(false) {
		t.Error("control: the silence does not match the alert")
	}
	if !holds(true) {
		t.Error("afloat's silence hides the alert")
	}
	_, err := b.alerts.putSilence(t.Context(), silence{Matchers: []silenceMatcher{{Name: "alertname", Value: "Slow"}}, StartsAt: b.now, EndsAt: b.now.Add(time.Hour), CreatedBy: "afloat", Comment: "known"})
	if b.check(err); holds(true) {
		t.Error("the alert counts although an operator has silenced it too")
	}
}

func TestSilenceBadResponses(t *testing.T) {
	for _, body := range []string{"", "<html>", "null", "{}", "[]", `[{"endsAt": 1}]`} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, body) }))
		b := newSilenceBench(t, server.URL)
		if b.sync("a", 0, time.Hour, "1") == nil {
			t.Errorf("%q was taken for a new silence", body)
		}
		if b.alerts.ignoreOwnSilences(t.Context(), []alert{{silencedBy: []string{"1"}}}, b.now) == nil {
			t.Errorf("%q was taken for an existing silence", body)
		}
		server.Close()
	}
}
