package boot

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/polltest"
)

func TestDetachedOutlivesItsCaller(t *testing.T) {
	done := filepath.Join(t.TempDir(), "done")
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	// The echo would die of SIGPIPE if the output were a pipe.
	if _, err := new(Detached).Run(ctx, "sh", "-ec", `sleep 0.3; echo late; touch "$0"`, done); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("got %v", err)
	}
	polltest.Until(t, "the program to finish", func() bool { _, err := os.Stat(done); return err == nil })
}

func TestDetachedReportsOutput(t *testing.T) {
	out, err := new(Detached).Run(t.Context(), "sh", "-c", `echo $NEEDRESTART_SUSPEND; echo a long first line >&2; echo disk full >/dev/stderr; exit 1`)
	if out != "1\n" || err == nil || err.Error() != "sh: disk full; 1" {
		t.Errorf("got %q, %v", out, err)
	}
}

func TestDetachedWaitsForAnEarlierAgentsProgram(t *testing.T) {
	dir := t.TempDir()
	for name, script := range map[string]string{
		"systemctl":   `echo look >>"${0%/*}/log"; [ -e "$0.asked" ] || echo afloat-packages-x.service; : >"$0.asked"`,
		"systemd-run": `echo run >>"${0%/*}/log"`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir)
	d := Detached{Systemd: true}
	for range 2 {
		if _, err := d.Run(t.Context(), "true"); err != nil {
			t.Fatal(err)
		}
	}
	if log, err := os.ReadFile(filepath.Join(dir, "log")); string(log) != "look\nlook\nrun\nrun\n" {
		t.Errorf("got %q, %v", log, err)
	}
}
