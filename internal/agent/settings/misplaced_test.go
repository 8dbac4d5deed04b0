package settings

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestLikelyMistakesAreNamed(t *testing.T) {
	for _, c := range []struct{ text, refusal, warning string }{
		{text: "health_url: {ports: 80}", refusal: "move it under rotation"},
		{text: "rotation:\n  ports: 80", refusal: "move it under rotation.health_url"},
		{text: "rotation:\n  packages: true", refusal: "move it to the top level"},
		{text: "rotation:\n  health_url:\n    ports: 80,443", refusal: "write a list: [80, 443]"},
		{text: "rotation:\n  haproxy:\n  \u2013 socket: /run/x", refusal: "typographic dash"},
		{text: "rotation:\n  units:\n    \u2022 a.service", refusal: "typographic bullet"},
		{text: "metrics: \u201c/path\u201d", warning: "line 1: the quotes are part of the value"},
		{text: `metrics: "/path"`},
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, fileName), []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		s := New(new(string), &dir)
		if err := s.Load(); (err != nil) != (c.refusal != "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
			t.Errorf("%q: got the error %v, want %q", c.text, err, c.refusal)
		}
		if got := strings.Join(s.Warnings, "\n"); (got != "") != (c.warning != "") || !strings.Contains(got, c.warning) {
			t.Errorf("%q: got the warnings %q, want %q", c.text, got, c.warning)
		}
	}
}
