package executor

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/afloat-project/afloat/internal/model/fleet"
)

func TestRole(t *testing.T) {
	for name, c := range map[string]struct {
		hooks   []string
		ceiling fleet.Mode
		want    string
		fails   bool
	}{
		"no hook":         {},
		"one succeeds":    {hooks: []string{"exit 1", "exit 0"}, want: fleet.RoleActive},
		"all fail":        {hooks: []string{"exit 1", "exit 22"}, want: fleet.RolePassive},
		"missing program": {hooks: []string{"/no/such/program"}, fails: true},
		"cannot tell":     {hooks: []string{`[ "$(ls /no/such/file)" = f ]`}, fails: true},
		"curl says 503":   {hooks: []string{"echo 'curl: (22) error: 503' >&2; exit 22"}, want: fleet.RolePassive},
		"noisy standby":   {hooks: []string{"echo standby >&2; exit 1", "exit 1"}, fails: true},
		"noisy, then yes": {hooks: []string{"echo standby >&2; exit 1", "exit 0"}, want: fleet.RoleActive},
		"killed":          {hooks: []string{"kill -9 $$"}, fails: true},
		"endless output":  {hooks: []string{"yes"}, fails: true},
		"observe mode":    {hooks: []string{"exit 0"}, ceiling: fleet.ModeObserve},
	} {
		h := &Executor{config: t.TempDir(), ceiling: c.ceiling}
		dir := filepath.Join(h.config, activeHooks)
		if err := os.Mkdir(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		for i, script := range c.hooks {
			if err := os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), []byte("#!/bin/sh\n"+script), 0o755); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := h.Role(t.Context()); got != c.want || (err != nil) != c.fails {
			t.Errorf("%s: got %q and error %v, want %q", name, got, err, c.want)
		}
	}
}
