package replace

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// program writes a provider that is a shell script.
func program(t *testing.T, script string) Program {
	t.Helper()
	path := filepath.Join(t.TempDir(), "provider")
	if err := os.WriteFile(path, []byte("#!/bin/sh\n"+script+"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	return Program(path)
}

func TestCreate(t *testing.T) {
	for _, tt := range []struct{ name, script, wrong string }{
		{"answers", `grep -q '"request":"a-1","image":"web-2"' && [ "$1" = create ] && echo '{"machine": "m", "haproxy": [{"socket": "/s", "backend": "b", "old": "o", "new": "n"}]}'`, ""},
		{"fails", "echo no quota left >&2; exit 1", "create: exit status 1: no quota left"},
		{"answers in words", "echo made it", "invalid output \"made it"},
		{"names nothing", "echo '{}'", "has no machine name"},
		{"has more to say to HAProxy", `echo '{"machine": "m", "haproxy": [{"socket": "/s", "backend": "b", "old": "o", "new": "n weight 1; shutdown sessions server b/o"}]}'`, "expected BACKEND/SERVER"},
		{"says too much", "yes | head -c 1000000", "invalid output"},
	} {
		m, err := program(t, tt.script).Create(t.Context(), Request{ID: "a-1", Image: "web-2"})
		switch {
		case tt.wrong != "" && (err == nil || !strings.Contains(err.Error(), tt.wrong)):
			t.Errorf("%s: %v, want %q", tt.name, err, tt.wrong)
		case tt.wrong == "" && (err != nil || m.Name != "m" || len(m.HAProxy) != 1):
			t.Errorf("%s: %+v, %v", tt.name, m, err)
		}
	}
}

func TestProgramThatOthersMayChange(t *testing.T) {
	p := program(t, "echo '{}'")
	if err := os.Chmod(string(p), 0o777); err != nil {
		t.Fatal(err)
	}
	if err := p.Retire(t.Context(), Request{}); err == nil || !strings.Contains(err.Error(), "chmod go-w") {
		t.Errorf("got %v", err)
	}
}
