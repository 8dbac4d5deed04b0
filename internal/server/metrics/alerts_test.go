package metrics

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/policy"
)

// startAlertmanager runs a real one.
func startAlertmanager(t *testing.T) string {
	t.Helper()
	if _, err := exec.LookPath("prometheus-alertmanager"); err != nil {
		t.Skip("no Alertmanager here: apt-get install prometheus-alertmanager")
	}
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/config.yml", []byte("route: {receiver: nobody}\nreceivers: [{name: nobody}]\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	url, _ := serve(t, "prometheus-alertmanager", "--config.file="+dir+"/config.yml", "--storage.path="+dir, "--cluster.listen-address=", "--web.listen-address=")
	return url
}

func TestAlertmanager(t *testing.T) {
	url := startAlertmanager(t)
	post := func(path string, body any) {
		t.Helper()
		data, err := json.Marshal(body)
		if err != nil {
			t.Fatal(err)
		}
		res, err := http.Post(url+path, "application/json", bytes.NewReader(data))
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		if said, _ := io.ReadAll(res.Body); res.StatusCode != http.StatusOK {
			t.Fatalf("%s: %s: %s", path, res.Status, said)
		}
	}
	fire := func(name, instance string) {
		labels := map[string]string{"alertname": name, "service": "shop"}
		if instance != "" {
			labels["instance"] = instance
		}
		post("/api/v2/alerts", []any{map[string]any{"labels": labels, "startsAt": time.Now().Format(time.RFC3339Nano)}})
	}
	open, err := OpenAlerts(url)
	if err != nil {
		t.Fatal(err)
	}
	m := Meter{Alerts: open}
	patched := time.Now().Add(-time.Minute)
	hosts := []Host{{ID: "1", Name: "web1.example.org", Since: patched}, {ID: "2", Name: "web2", Since: patched}, {ID: "3", Name: "web3"}}
	m.SetFleet(append([]Host{{ID: "4", Name: "db7"}}, hosts...))
	asked := policy.Metric{Alerts: []string{`service="shop"`, `alertname=~"Slow|Down"`}, By: "instance"}
	look := func() string {
		t.Helper()
		got := m.Look(t.Context(), "r1", asked, hosts, time.Now())
		return fmt.Sprintf("%s above %v, whole %v %g", got.Unknown, got.Above, got.Whole, got.Worst)
	}
	check := func(step, want string) {
		t.Helper()
		if got := look(); got != want {
			t.Errorf("%s: got %q, want %q", step, got, want)
		}
	}
	check("quiet", " above [], whole false 0")
	fire("Other", "web1:9100")
	fire("Slow", "db7:9100")
	check("others' alerts", " above [], whole false 0")
	fire("Slow", "web1:9100")
	check("one patched host", " above [1], whole false 1")
	fire("Slow", "web3:9100")
	check("and one without", " above [1], whole false 1")
	fire("Down", "")
	check("one about all", " above [], whole true 1")
	post("/api/v2/silences", map[string]any{"matchers": []any{map[string]any{"name": "service", "value": "shop", "isRegex": false, "isEqual": true}},
		"startsAt": time.Now(), "endsAt": time.Now().Add(time.Hour), "createdBy": "a person", "comment": "it is known"})
	check("silenced", " above [], whole false 0")

	hosts[0].Since = time.Now().Add(time.Hour)
	asked.Alerts = []string{`service="shop"`, `no(thing="`}
	if got := look(); !strings.Contains(got, "400 Bad Request") {
		t.Errorf("a question that makes no sense: %q", got)
	}
	if got := (&Meter{}).Look(t.Context(), "r1", asked, hosts, time.Now()); !strings.Contains(got.Unknown, "--alertmanager") {
		t.Errorf("without an Alertmanager: %q", got.Unknown)
	}
	if _, err := OpenAlerts("alertmanager:9093"); err == nil {
		t.Error("an address without a scheme is taken")
	}
}

// TestForgetfulAlertmanager: one that has just started knows of no alert.
func TestForgetfulAlertmanager(t *testing.T) {
	says := `[{"labels": {"alertname": "Down"}, "startsAt": "2026-12-20T12:00:00Z", "status": {"state": "active"}}]`
	place := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, says) }))
	defer place.Close()
	open, err := OpenAlerts(place.URL)
	if err != nil {
		t.Fatal(err)
	}
	m, now := Meter{Alerts: open}, time.Unix(1e9, 0)
	asked := policy.Metric{Alerts: []string{`alertname="Down"`}, By: "instance"}
	for _, tc := range []struct {
		name, says string
		after      time.Duration
		fires      bool
	}{
		{"it fires", says, 0, true},
		{"forgotten", "[]", time.Minute, true},
		{"over", "[]", time.Minute + time.Second, false},
		{"again", says, time.Second, true},
		{"silenced", strings.Replace(says, "active", "suppressed", 1), time.Second, false},
	} {
		says, now = tc.says, now.Add(tc.after)
		if got := m.Look(t.Context(), "r1", asked, nil, now); got.Whole != tc.fires || got.Unknown != "" {
			t.Errorf("%s: %+v", tc.name, got)
		}
	}
	says = "null"
	if got := m.Look(t.Context(), "r1", asked, nil, now); got.Unknown == "" {
		t.Errorf("no list at all: %+v", got)
	}
}
