package boot

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/polltest"
)

const proxyWithPassword = "http://me:it's$s/ec@ret@192.0.2.1:3128"

func TestProxyVariables(t *testing.T) {
	t.Setenv("HTTP_PROXY", proxyWithPassword)
	t.Setenv("NO_PROXY", "upper")
	t.Setenv("no_proxy", "lower")
	t.Setenv("http_proxy", "")
	if err := os.Unsetenv("http_proxy"); err != nil {
		t.Fatal(err)
	}
	argv, release, err := withProxies([]string{"sh", "-c", `[ "$http_proxy" = "$HTTP_PROXY" ] && echo "$http_proxy $no_proxy $NO_PROXY"`})
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	if strings.Contains(fmt.Sprint(argv), "ret@") {
		t.Errorf("the command line has the password: %q", argv)
	}
	if out, err := Here(t.Context(), "env", append([]string{"-i"}, argv...)...); out != "http://192.0.2.1:3128 lower upper\n" {
		t.Errorf("got %q, %v", out, err)
	}
}

func TestDetachedSealsItsOutput(t *testing.T) {
	dir := t.TempDir()
	const daemon = `(until [ -e "$0/go" ] || [ ! -d "$0" ]; do sleep 0.05; done; echo late || touch "$0/refused") &`
	if _, err := new(Detached).Run(t.Context(), "sh", "-c", daemon, dir); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "go"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	polltest.Until(t, "the daemon's write to fail", func() bool { _, err := os.Stat(filepath.Join(dir, "refused")); return err == nil })
}

func TestRealUnits(t *testing.T) {
	if os.Getenv("AFLOAT_SERVICES") == "" {
		t.Skip("make test-services runs it")
	}
	t.Setenv("http_proxy", proxyWithPassword)
	alive := func(pid string) bool {
		stat, err := os.ReadFile("/proc/" + strings.TrimSpace(pid) + "/stat")
		return err == nil && !strings.Contains(string(stat), ") Z ")
	}
	// BySystemd is the control.
	for name, run := range map[string]Runner{"Detached": (&Detached{Systemd: true}).Run, "PackageManager": PackageManager, "BySystemd": BySystemd} {
		want := name != "BySystemd"
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		pid, err := run(ctx, "sh", "-c", "sleep 1000 & echo $!")
		if err != nil || alive(pid) != want {
			t.Errorf("%s: the daemon %s runs: %t (%v)", name, pid, alive(pid), err)
		}
		if running, err := DetachedRunning(ctx); running || err != nil {
			t.Errorf("%s: the daemon keeps its unit running (%v)", name, err)
		}
		dir := t.TempDir()
		const look = `printf %s "$http_proxy" >"$0/proxy"; { systemctl show 'afloat-*'; cat /proc/[0-9]*/cmdline; journalctl; } >"$0/public"; echo "$http_proxy" >&2; exit 1`
		_, err = run(ctx, "sh", "-c", look, dir)
		proxy, _ := os.ReadFile(filepath.Join(dir, "proxy"))
		if (string(proxy) == proxyWithPassword) != want {
			t.Errorf("%s: http_proxy is %q", name, proxy)
		}
		public, _ := os.ReadFile(filepath.Join(dir, "public"))
		if text := fmt.Sprint(string(public), err, Complaint(err)); strings.Contains(text, "ret@") || !strings.Contains(text, "KillMode=") {
			t.Errorf("%s: the password is visible, or the unit is not: %v", name, err)
		}
	}

	file := filepath.Join(t.TempDir(), "pid")
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() {
		_, err := PackageManager(ctx, "sh", "-c", `echo $$ >"$0"; exec sleep 1000`, file)
		ended <- err
	}()
	var pid []byte
	polltest.Until(t, "the program to start", func() bool { pid, _ = os.ReadFile(file); return len(pid) > 0 })
	cancel()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
	polltest.Until(t, "the canceled program to end", func() bool { return !alive(string(pid)) })
}
