package lab

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestProgramBehindAWrapperScriptIsFound(t *testing.T) {
	dir := t.TempDir()
	wrapper := filepath.Join(dir, "sleep")
	if err := os.WriteFile(wrapper, []byte("#!/bin/sh\n/bin/sleep 0.05\nexec /bin/sleep \"$@\"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	p := process{program: "sleep", marker: fmt.Sprintf("62.%d", os.Getpid())}
	if err := startDetached(dir, filepath.Join(dir, "log"), wrapper, p.marker); err != nil {
		t.Fatal(err)
	}
	if p.pid() == 0 {
		t.Error("the process was not found right after its start")
	}
	if err := p.stop(t.Context(), unix.SIGTERM, 5*time.Second); err != nil {
		t.Error(err)
	}
}
