package drain_test

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/polltest"
)

// half is one of two real PostgreSQL servers, with the hooks' settings for it.
type half struct {
	t        *testing.T
	port     string
	settings string
}

func (h half) connection() string {
	return "host=127.0.0.1 user=postgres dbname=postgres port=" + h.port
}

func (h half) ask(query string) string {
	out, _ := exec.CommandContext(h.t.Context(), "psql", "-XAtc", query, h.connection()).Output()
	return strings.TrimSpace(string(out))
}

func (h half) control(action ...string) {
	h.t.Helper()
	run(h.t, "pg_ctlcluster", append([]string{"15", h.port}, action...)...)
}

func (h half) leads() bool { return h.ask("select pg_is_in_recovery()") == "f" }

func (h half) hook(name string) (string, error) { return example(h.t, name, "SETTINGS="+h.settings) }

// hasRole checks the exit status of the role hook.
func (h half) hasRole(want int) {
	h.t.Helper()
	out, err := h.hook("active.d/10-postgresql")
	got := 0
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		got = exit.ExitCode()
	}
	if got != want || (out != "") != (want == unknownRole) {
		h.t.Errorf("the role hook exits with %d (%v), want %d: %s", got, err, want, out)
	}
}

const activeRole, passiveRole, unknownRole = 0, 1, 126

func run(t *testing.T, argv0 string, argv ...string) {
	t.Helper()
	if out, err := exec.Command(argv0, argv...).CombinedOutput(); err != nil {
		t.Fatalf("%s %v: %v\n%s", argv0, argv, err, out)
	}
}

// startPair makes a primary and its standby, by Debian's own tools, in folders of the test's.
func startPair(t *testing.T) (primary, standby half) {
	t.Helper()
	dir, err := os.MkdirTemp("", "afloat-pg") // which the user postgres may enter
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PG_CLUSTER_CONF_ROOT", filepath.Join(dir, "etc"))
	var pair [2]half
	for i, u := range freeURLs(t, 2) {
		parsed, err := url.Parse(u)
		if err != nil {
			t.Fatal(err)
		}
		pair[i] = half{t, parsed.Port(), filepath.Join(dir, "settings"+parsed.Port())}
	}
	for i, h := range pair {
		data := filepath.Join(dir, h.port)
		run(t, "pg_createcluster", "15", h.port, "-p", h.port, "-d", data, "-l", data+".log", "--", "-A", "trust")
		t.Cleanup(func() { _ = exec.Command("pg_ctlcluster", "15", h.port, "stop", "-m", "immediate").Run() })
		peer := pair[1-i]
		for name, value := range map[string]string{"primary_conninfo": peer.connection(), "fsync": "off", "wal_keep_size": "64MB"} {
			run(t, "pg_conftool", "15", h.port, "set", name, value)
		}
		settings := fmt.Sprintf("CLUSTER=15/%s\nPEER='%s'\n", h.port, peer.connection())
		if err := os.WriteFile(h.settings, []byte(settings), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	pair[0].control("start")
	copied := filepath.Join(dir, pair[1].port)
	run(t, "find", copied, "-mindepth", "1", "-delete")
	run(t, "runuser", "-u", "postgres", "--", "pg_basebackup", "-c", "fast", "-d", pair[0].connection(), "-D", copied)
	run(t, "runuser", "-u", "postgres", "--", "touch", filepath.Join(copied, "standby.signal"))
	pair[1].control("start")
	return pair[0], pair[1]
}

// TestPostgreSQLExample takes each half of a real pair out and back, while a client writes.
// What was acknowledged is there at the end.
func TestPostgreSQLExample(t *testing.T) {
	if _, err := exec.LookPath("pg_createcluster"); testing.Short() || err != nil || os.Geteuid() != 0 {
		t.Skip("needs Debian's PostgreSQL (make setup installs it), and root")
	}
	first, second := startPair(t)
	follows := func(h half) func() bool {
		return func() bool {
			return h.ask("select count(*) from pg_stat_wal_receiver where status = 'streaming'") == "1"
		}
	}
	polltest.Until(t, "the standby follows", follows(second))
	run(t, "psql", "-XAtc", "create table t (n int primary key)", first.connection())

	stop, written := make(chan struct{}), make(chan int)
	go func() { written <- writeUntil(t, stop, first.port+","+second.port) }()
	for _, h := range []half{first, second} {
		if out, err := h.hook("drain.d/10-postgresql"); err != nil {
			t.Fatalf("the primary may not leave: %v: %s", err, out)
		}
		other := map[half]half{first: second, second: first}[h]
		if !other.leads() {
			t.Error("the other half does not lead")
		}
		other.hasRole(activeRole)
		h.hasRole(passiveRole)
		if h.ask("select pg_is_in_recovery()") != "t" {
			t.Error("the old primary does not run as a standby, so a policy's checks would fail")
		}
		h.control("stop") // as for a reboot
		if out, err := other.hook("drain.d/10-postgresql"); err == nil || !strings.Contains(out, "the PostgreSQL peer is unreachable") {
			t.Errorf("both halves may leave (%v): %s", err, out)
		}
		if out, err := h.hook("return.d/10-postgresql"); err != nil {
			t.Fatalf("a good half may not return: %v: %s", err, out)
		}
		if !follows(h)() {
			t.Error("back, but it does not follow")
		}
	}
	close(stop)
	if n := <-written; n < 10 || first.ask("select count(*) from t") != fmt.Sprint(n) {
		t.Errorf("%s rows are there, %d were acknowledged", first.ask("select count(*) from t"), n)
	}
	if out, err := second.hook("drain.d/10-postgresql"); err != nil || !first.leads() {
		t.Errorf("a standby may not leave: %v: %s", err, out)
	}
}

// writeUntil writes one row after the other to whichever server takes them, and returns how many were acknowledged.
func writeUntil(t *testing.T, stop <-chan struct{}, ports string) (n int) {
	connection := "host=127.0.0.1,127.0.0.1 user=postgres dbname=postgres target_session_attrs=read-write port=" + ports
	for tried := 0; ; tried++ {
		select {
		case <-stop:
			return n
		case <-time.After(10 * time.Millisecond):
		}
		if exec.CommandContext(t.Context(), "psql", "-XAtc", fmt.Sprintf("insert into t values (%d)", tried), connection).Run() == nil {
			n++
		}
	}
}

// TestInterruptedHandover: the primary has stopped and the standby does not lead yet when the
// host is called back, or the machine dies. One half leads again, and never both.
func TestInterruptedHandover(t *testing.T) {
	if _, err := exec.LookPath("pg_createcluster"); testing.Short() || err != nil || os.Geteuid() != 0 {
		t.Skip("needs Debian's PostgreSQL (make setup installs it), and root")
	}
	first, second := startPair(t)
	polltest.Until(t, "the standby follows", func() bool { return first.ask("select count(*) from pg_stat_replication") == "1" })
	first.control("stop", "-m", "fast")
	run(t, "runuser", "-u", "postgres", "--", "touch", filepath.Join(filepath.Dir(first.settings), first.port, "standby.signal"))
	if out, err := first.hook("return.d/10-postgresql"); err != nil || !first.leads() || second.leads() {
		t.Errorf("after an interrupted handover the first half leads: %v, the second: %v (%v: %s)", first.leads(), second.leads(), err, out)
	}
}

// TestPostgreSQLFailedPrimary covers a primary that has stopped, and whose standby an administrator has promoted.
func TestPostgreSQLFailedPrimary(t *testing.T) {
	if _, err := exec.LookPath("pg_createcluster"); testing.Short() || err != nil || os.Geteuid() != 0 {
		t.Skip("needs Debian's PostgreSQL (make setup installs it), and root")
	}
	first, second := startPair(t)
	first.control("stop", "-m", "fast")
	first.hasRole(unknownRole)
	half{t: t, settings: "/no/such/file"}.hasRole(unknownRole)
	second.control("promote")
	polltest.Until(t, "the standby is promoted", second.leads)
	for _, name := range []string{"drain.d/10-postgresql", "return.d/10-postgresql"} {
		if out, err := first.hook(name); err == nil || first.leads() {
			t.Errorf("%s accepts or starts a second primary (%v): %s", name, err, out)
		}
	}
}
