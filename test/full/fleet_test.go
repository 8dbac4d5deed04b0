package full

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/lab"
)

// fleet is a lab of full guests whose agents have joined its server. Tests
// drive it by the commands that operators type.
type fleet struct {
	*testing.T
	*lab.Lab
	env []string
}

// kernel is what the guests boot, and what the tests of real fixes are about. They have its successor too.
const kernel = "debian:6.1.0-47-amd64"

func onlyInASuite(t *testing.T) {
	t.Helper()
	if os.Getenv("AFLOAT_SUITE") == "" {
		t.Skip("boots whole machines: make lab")
	}
}

// boot brings up guests, with further flags of `afloat lab up`.
func boot(t *testing.T, hosts int, flags ...string) *fleet {
	t.Helper()
	return bootKernel(t, kernel, hosts, flags...)
}

func bootKernel(t *testing.T, kernel string, hosts int, flags ...string) *fleet {
	t.Helper()
	onlyInASuite(t)
	return up(t, labDir(t), append([]string{"--tier", "full", "--kernel", kernel, "--hosts", strconv.Itoa(hosts)}, flags...)...)
}

// containers brings up container hosts, with further flags of `afloat lab up`.
func containers(t *testing.T, hosts int, flags ...string) *fleet {
	t.Helper()
	onlyInASuite(t)
	return up(t, labDir(t), append([]string{"--tier", "container", "--hosts", strconv.Itoa(hosts)}, flags...)...)
}

// labDir returns the directory for a test's lab. With AFLOAT_KEEP=DIR it is DIR/TEST, and the lab outlives a failed test.
func labDir(t *testing.T) string {
	t.Helper()
	if keep := os.Getenv("AFLOAT_KEEP"); keep != "" {
		return filepath.Join(keep, t.Name())
	}
	return filepath.Join(t.TempDir(), "lab")
}

// up runs afloat lab up in dir, which may already contain a lab.
func up(t *testing.T, dir string, flags ...string) *fleet {
	t.Helper()
	f := &fleet{T: t, env: append(os.Environ(), "AFLOAT_LAB="+dir)}
	if os.Getenv("AFLOAT_KEEP") == "" {
		f.removeAfterExit()
	}
	t.Cleanup(func() { f.end(dir) })
	f.afloat(append([]string{"lab", "up"}, flags...)...)
	var err error
	if f.Lab, err = lab.Open(dir); err != nil {
		t.Fatal(err)
	}
	f.env = append(f.env, "AFLOAT_SOCKET="+f.ServerSocket())
	return f
}

// removeAfterExit takes the lab down if the test process ends without its cleanup, as after a timeout or an interrupt.
func (f *fleet) removeAfterExit() {
	f.Helper()
	cmd := exec.Command("sh", "-c", "read -r cleaned || exec ../../bin/afloat lab down")
	cmd.Env, cmd.SysProcAttr = f.env, &syscall.SysProcAttr{Setsid: true}
	stdin, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		f.Fatal(err)
	}
	f.Cleanup(func() {
		_, err := io.WriteString(stdin, "\n")
		if err := errors.Join(err, cmd.Wait()); err != nil {
			f.Error(err)
		}
	})
}

// bootWith is boot with live patches in the server's catalog: from diffs, by name.
func bootWith(t *testing.T, hosts int, diffs map[string]string, flags ...string) *fleet {
	t.Helper()
	onlyInASuite(t)
	dir := t.TempDir()
	f := &fleet{T: t, env: os.Environ()}
	key := filepath.Join(dir, "publisher")
	f.afloat("publisher", "keygen", "-o", key)
	var bundles []string
	for name, diff := range diffs {
		bundles = append(bundles, filepath.Join(dir, name+".afloat"))
		f.afloat("bundle", "build", "--kernel", kernel, "--key", key, "--name", name, "--no-boot-test", "-o", bundles[len(bundles)-1], diff)
	}
	f = boot(t, hosts, append(flags, "--publisher-key", key+".pub")...)
	f.afloat(append([]string{"bundle", "add"}, bundles...)...)
	return f
}

// end takes the lab down, also one that did not come up. Of a failed test it shows what the
// guests said last.
func (f *fleet) end(dir string) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	l, err := lab.Open(dir)
	if errors.Is(err, lab.ErrNoLab) {
		return
	}
	if err != nil {
		f.Error(err)
		return
	}
	for _, h := range l.Hosts() {
		if log, err := h.ConsoleLog(); f.Failed() && err == nil {
			f.Logf("console of %s: ...%s", h.Name, log[max(0, len(log)-3000):])
		}
	}
	if f.Failed() && os.Getenv("AFLOAT_KEEP") != "" {
		f.Logf("the lab is still running; remove it with: AFLOAT_LAB=%s afloat lab down", dir)
		return
	}
	if err := l.Remove(ctx); err != nil {
		f.Error(err)
	}
}

// afloat runs a command that must succeed, and returns what it said.
func (f *fleet) afloat(args ...string) string {
	f.Helper()
	out, err := f.try(args...)
	if err != nil {
		f.Fatalf("afloat %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return out
}

func (f *fleet) try(args ...string) (string, error) {
	cmd := exec.CommandContext(f.Context(), "../../bin/afloat", args...)
	cmd.Env = f.env
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// script runs a shell script in a guest that must succeed, and returns what it said.
func (f *fleet) script(h *lab.Host, text string) string {
	f.Helper()
	out, err := h.Script(f.Context(), text)
	if err != nil {
		f.Fatal(err)
	}
	return strings.TrimSpace(out)
}

// reboot runs a shell script that makes the guest boot again, and waits until
// that boot has ended, with all that belongs to it. It returns how long that took.
func (f *fleet) reboot(h *lab.Host, script string) time.Duration {
	f.Helper()
	ctx, cancel := context.WithTimeout(f.Context(), 20*time.Minute)
	defer cancel()
	old, err := h.BootID(ctx)
	if err != nil {
		f.Fatal(err)
	}
	start := time.Now()
	f.script(h, script)
	if _, err := h.WaitBoot(ctx, old); err != nil {
		f.Fatal(err)
	}
	if state, err := h.Exec(ctx, "systemctl", "is-system-running", "--wait"); err != nil || strings.TrimSpace(state.Stdout) != "running" {
		failed, _ := h.Exec(ctx, "systemctl", "--failed", "--no-legend")
		f.Errorf("%s after its boot: %s %v\n%s", h.Name, state.Stdout, err, failed.Stdout)
	}
	return time.Since(start)
}
