package drain

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/base/polltest"
)

// host is a rotation with hooks only, which tries again at once what failed. Root on a
// machine with systemd can have that run them, as an agent there does.
func host(t *testing.T) *Rotation {
	t.Helper()
	r := New(t.TempDir(), t.TempDir())
	r.systemd, r.again = os.Getenv("AFLOAT_TEST_SYSTEMD") != "", 0
	return r
}

func write(t *testing.T, path, text string, mode os.FileMode) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), mode); err != nil {
		t.Fatal(err)
	}
}

func (r *Rotation) hookFile(t *testing.T, name, text string) {
	t.Helper()
	write(t, filepath.Join(r.config, name), "#!/bin/sh\n"+text+"\n", 0o755)
}

// until steps until step's error matches words, a regular expression, or, with none, until it has no error.
func until(t *testing.T, step func(context.Context) error, words string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), polltest.Limit)
	defer cancel()
	var err error
	if !polltest.Eventually(func() bool {
		err = step(ctx)
		return err == nil && words == "" || err != nil && words != "" && regexp.MustCompile(words).MatchString(err.Error())
	}) {
		t.Fatalf("waited for %q, last: %v", words, err)
	}
}

func where(t *testing.T, r *Rotation) bool {
	t.Helper()
	out, by, err := r.Where(t.Context())
	if err != nil || by != "" {
		t.Fatalf("out by %q (%v)", by, err)
	}
	return out
}

// TestHooksInOrder: each runs once, after the one before it, on the way out and back.
func TestHooksInOrder(t *testing.T) {
	r := host(t)
	log := filepath.Join(t.TempDir(), "log")
	for _, name := range []string{"drain.d/20-b", "drain.d/10-a", "return.d/10-a"} {
		r.hookFile(t, name, "echo "+name+" >>"+log)
	}
	write(t, filepath.Join(r.config, "drain.d/10-a~"), "an editor's copy", 0o644)
	until(t, r.Leave, "")
	if !where(t, r) {
		t.Error("not out of rotation after all hooks")
	}
	until(t, r.Enter, "")
	if where(t, r) {
		t.Error("not back in rotation after all hooks")
	}
	got, err := os.ReadFile(log)
	if want := "drain.d/10-a\ndrain.d/20-b\nreturn.d/10-a\n"; err != nil || string(got) != want {
		t.Errorf("hooks ran in the order %q (%v), want %q", got, err, want)
	}
}

// TestFailedHookKeepsTheHost: it is named with its last words, and the host is not out
// before the hook agrees.
func TestFailedHookKeepsTheHost(t *testing.T) {
	r := host(t)
	agrees := filepath.Join(t.TempDir(), "agrees")
	r.hookFile(t, "drain.d/10-etcd", "echo asking; [ -e "+agrees+" ] || { printf 'member \\033[1m3 is down' >&2; exit 4; }")
	until(t, r.Leave, "hook drain.d/10-etcd failed and will be retried: exit status 4: member  \\[1m3 is down")
	if where(t, r) {
		t.Error("out of rotation although a hook failed")
	}
	write(t, agrees, "", 0o644)
	until(t, r.Leave, "")
	if !where(t, r) {
		t.Error("not out although the hook agrees")
	}
}

// TestHookThatTakesLong is shown with what it says, and ended at its limit with all it has started.
func TestHookThatTakesLong(t *testing.T) {
	r := host(t)
	write(t, filepath.Join(r.config, ConfigFile), `{"hook_limit": "1s"}`, 0o644)
	r.hookFile(t, "drain.d/10-vm", "echo moving guest 3 of 7; sleep 1000 & wait")
	until(t, r.Leave, "hook drain.d/10-vm has been running for [0-9]+s: moving guest 3 of 7")
	until(t, r.Leave, "hook drain.d/10-vm failed and will be retried: timed out after 1s: moving guest 3 of 7")
	if where(t, r) {
		t.Error("out of rotation although a hook did not end")
	}
	r.hook = nil
}

// TestTurnedRound: a host that is called back does not wait for a drain hook, and the
// next time the hook is asked again.
func TestTurnedRound(t *testing.T) {
	r := host(t)
	r.hookFile(t, "drain.d/10-slow", "echo slow; exec sleep 1000")
	until(t, r.Leave, "has been running for")
	r.hookFile(t, "return.d/10-back", "true")
	until(t, r.Enter, "")
	if where(t, r) {
		t.Error("not back in rotation")
	}
	r.hookFile(t, "drain.d/10-slow", "exit 3")
	until(t, r.Leave, "exit status 3")
}

// TestHooksThatWouldNotRun keep the host, and are named.
func TestHooksThatWouldNotRun(t *testing.T) {
	r := host(t)
	write(t, filepath.Join(r.config, "drain.d", "10-check"), "#!/bin/sh\n", 0o644)
	if err := r.Leave(t.Context()); err == nil || !strings.Contains(err.Error(), "10-check is not an executable file") {
		t.Errorf("got %v", err)
	}
}
