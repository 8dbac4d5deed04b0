package outbound

import (
	"strings"
	"testing"
)

func TestParseURLNamesTheCause(t *testing.T) {
	for text, want := range map[string]string{
		"10.0.0.7:9090":            "does not start with http://",
		"[::1]:9090":               "does not start with http://",
		"prometheus:9090":          "does not start with http://",
		"http://bob:p#ss@host/api": "percent-encoded",
	} {
		if _, err := ParseURL(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}
