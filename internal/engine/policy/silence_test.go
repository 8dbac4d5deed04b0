package policy

import (
	"strings"
	"testing"
	"time"
)

func TestSilence(t *testing.T) {
	const head = "name: p\ntarget: {reboot: needed}\nwaves: [{size: 100%}]\nsilence: "
	for value, want := range map[string]Silence{
		"{limit: 30m}": {30 * time.Minute, 2 * time.Minute, "instance", ""},
		"{limit: 1m, by: [node, instance, node]}": {time.Minute, time.Minute, "instance,node", ""},
		"{limit: 1m}": {time.Minute, time.Minute, "instance", ""},
		"{limit: 1h, grace: 0s, by: node, domain: Example.org}": {time.Hour, 0, "node", "example.org"},
	} {
		if p, err := Parse([]byte(head + value)); err != nil || p.Silence != want || p.RebootPolicy().Silence != want {
			t.Errorf("%s: got %+v, %v", value, p, err)
		}
	}
	for value, want := range map[string]string{
		"{}":                          "needs a limit",
		"true":                        "expected",
		"{by: node}":                  "needs a limit",
		"{limit: 0s}":                 "1m to 24h",
		"{limit: 2d}":                 "1m to 24h",
		"{limit: 5m, grace: -1m}":     "-1m",
		"{limit: 5m, grace: 6m}":      "longer than",
		"{limit: 5m, by: []}":         "expected a list",
		"{limit: 5m, by: [a, '']}":    "is empty",
		"{limit: 5m, by: [a, 'b,c']}": "one alert label",
		"{limit: 5m, by: [a, b, c, d, e, f, g, h, i]}": "limit: 8",
		"{limit: 5m, by: 'a,b'}":                       "one alert label",
		"{limit: 5m, domain: '*.org'}":                 "one domain",
	} {
		if _, err := Parse([]byte(head + value)); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "line 4") {
			t.Errorf("%s: got %v, want %q in line 4", value, err, want)
		}
	}
}
