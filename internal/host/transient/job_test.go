package transient_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/base/subprocess"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/transient"
)

func TestJobResults(t *testing.T) {
	for script, want := range map[string]transient.Result{
		`echo "$A $PWD"; echo late >&2; exit 3`: {Status: 3, Output: "it's /\nlate\n"},
		`ulimit -n`:                             {Output: "77\n"},
		`kill -KILL $$`:                         {Status: transient.NotFinished, Output: "\nsignal: killed"},
	} {
		job := transient.Job{Args: []string{"/bin/sh", "-c", script}, Env: []string{"A=it's"}, Dir: "/no/such/directory", MaxFiles: 77, Limit: time.Minute}
		if got, err := job.Run(t.Context(), boot.Here); got != want || err != nil {
			t.Errorf("%s: got %+v, %v", script, got, err)
		}
	}
	stopped := transient.Job{Args: []string{"/bin/sh", "-c", "kill -STOP $$"}, Limit: 100 * time.Millisecond}
	if got, err := stopped.Run(t.Context(), boot.Here); !got.TimedOut || err != nil {
		t.Errorf("a stopped job: got %+v, %v", got, err)
	}
}

// TestAnotherUsersFiles needs real owners, so it also covers what safefile and subprocess make of them.
func TestAnotherUsersFiles(t *testing.T) {
	if os.Geteuid() != 0 || testing.Short() {
		t.Skip("needs root")
	}
	const uid = 4242
	dir := t.TempDir()
	program, link, secret := filepath.Join(dir, "program"), filepath.Join(dir, "link"), filepath.Join(t.TempDir(), "secret")
	if err := errors.Join(os.Chmod(filepath.Dir(dir), 0o755), os.Chown(dir, uid, uid), os.WriteFile(program, []byte("#!/bin/sh\nid -u; id -G"), 0o755),
		os.WriteFile(secret, []byte("text"), 0o600), os.Link(secret, link)); err != nil {
		t.Fatal(err)
	}
	job := transient.Job{Args: []string{program}, Limit: time.Minute}
	if got, err := job.Run(t.Context(), boot.Here); !strings.Contains(got.Output, "refusing to run") || err != nil {
		t.Errorf("as root: got %+v, %v", got, err)
	}
	job.User = &subprocess.User{UID: uid, GID: 7, Groups: []uint32{8}}
	if got, err := job.Run(t.Context(), boot.Here); got.Output != "4242\n7 8\n" || err != nil {
		t.Errorf("as its owner: got %+v, %v", got, err)
	}
	if safefile.Trusted(program, uid) != nil || safefile.Trusted(program, uid+1) == nil {
		t.Error("the program must be trusted for the owner of its directory alone")
	}
	err := safefile.WriteFile(link, nil, 0o600)
	if text, _ := os.ReadFile(secret); !errors.Is(err, safefile.ErrForeign) || string(text) != "text" {
		t.Errorf("a write to a hard link returns %v, and leaves %q", err, text)
	}
}
