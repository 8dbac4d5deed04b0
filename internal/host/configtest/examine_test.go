package configtest

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/host/boot"
)

func TestExamineTellsAPassFromNoResult(t *testing.T) {
	if os.Geteuid() != 0 || testing.Short() {
		t.Skip("needs root")
	}
	program := filepath.Join(t.TempDir(), "nginx")
	running := describe(program)
	down := strings.Replace(running, "=active", "=failed", 1)
	units := []string{"a.service"}
	const complains = "echo unknown directive; exit 1"
	for name, c := range map[string]struct {
		unit, script  string
		passed, fails bool
	}{
		"it passes":                     {running, "exit 0", true, false},
		"it fails":                      {running, complains, false, true},
		"the service is down":           {down, complains, false, true},
		"its runtime directory is gone": {down + "RuntimeDirectory=nginx", complains, false, false},
		"it lacks a runtime file":       {down, "echo cannot open /run/nginx/pid; exit 1", false, false},
		"a name does not resolve":       {running, "echo 'host not found in upstream \"db\"'; exit 1", false, false},
		"HAProxy cannot resolve it":     {running, "echo \"could not resolve address 'db'\"; exit 1", false, false},
		"an address is missing":         {running, "echo 'bind() to 192.0.2.1:80 failed (99: Cannot assign requested address)'; exit 1", false, false},
		"the disk is full":              {running, "echo 'No space left on device'; exit 1", false, false},
		"a directory is closed":         {running, "echo 'cannot load key: Permission denied'; exit 1", false, false},
		"it lacks a log directory":      {running, "echo cannot open /var/log/shop/access.log; exit 1", false, false},
		"it is killed":                  {running, "kill -9 $$", false, false},
		"there is no test":              {describe("/bin/true"), "exit 0", false, false},
	} {
		write(t, program, "#!/bin/sh\n"+c.script, 0o755)
		got := (&Tester{Ask: answer(c.unit), Run: boot.Here}).Examine(t.Context(), units, units)["a.service"]
		if got.Passed != c.passed || (got.Failure != "") != c.fails {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestOnlyADueStartIsTestedAsRoot(t *testing.T) {
	if os.Geteuid() != 0 || testing.Short() {
		t.Skip("needs root")
	}
	dir := t.TempDir()
	program, secrets := filepath.Join(dir, "nginx"), filepath.Join(dir, "secrets")
	if err := errors.Join(os.Chmod(dir, 0o755), os.Chmod(filepath.Dir(dir), 0o755)); err != nil {
		t.Fatal(err)
	}
	write(t, secrets, "KEY=1\n", 0o600)
	units := []string{"a.service"}
	tester := &Tester{Dir: dir, Ask: answer(describe(program)), Run: boot.Here}
	examine := func(path, script string, due ...string) Result {
		write(t, path, "#!/bin/sh\n"+script, 0o755)
		return tester.Examine(t.Context(), units, due)["a.service"]
	}
	const namesUser = "echo user $(id -u) in /etc/nginx.conf:3; exit 1"
	for _, path := range []string{filepath.Join(dir, Hooks, "a"), program} {
		if due, other := examine(path, namesUser, units...), examine(path, namesUser); !strings.Contains(due.Failure, "user 0 ") || !strings.Contains(other.Failure, "user 65534 ") {
			t.Errorf("%s: got %+v if it is due, and otherwise %+v", path, due, other)
		}
		tester.Dir = ""
	}
	for _, complaint := range []string{"no hostkeys available", "cannot load key: Permission denied in /etc/nginx.conf:3"} {
		if got := examine(program, "echo '"+complaint+"'; exit 1"); !got.Passed {
			t.Errorf("%s: got %+v", complaint, got)
		}
	}
	tester.Root = dir
	tester.Ask = answer(describe("/nginx", "EnvironmentFiles=/secrets (ignore_errors=no)"))
	tester.Run = func(context.Context, string, ...string) (string, error) {
		t.Error("nobody has got the variables of a private file")
		return "", nil
	}
	examine(program, namesUser)
}

func TestUnprintableSettingsAreReadFromTheUnit(t *testing.T) {
	const shown = "BindPaths=[unprintable]\nBindReadOnlyPaths=[unprintable]\nTemporaryFileSystem=[unprintable]\nFragmentPath=/a.service\nDropInPaths=/a.conf"
	for dropIn, tests := range map[string]int{"# BindPaths=/srv": 1, "BindReadOnlyPaths = /srv": 0, "TemporaryFileSystem=/var": 0, "ExecStart=-+/usr/sbin/nginx": 0} {
		root := t.TempDir()
		write(t, filepath.Join(root, "a.service"), "[Service]\nExecStart=/usr/sbin/nginx\n", 0o644)
		write(t, filepath.Join(root, "a.conf"), "[Service]\n"+dropIn, 0o644)
		p, err := (&Tester{Root: root, Ask: answer(describe("/usr/sbin/nginx", shown))}).planFor(t.Context(), []string{"a.service"}, nil)
		if err != nil || len(p.checks) != tests || len(p.known) != 1 {
			t.Errorf("%s: got %+v, %v", dropIn, p, err)
		}
	}
}
