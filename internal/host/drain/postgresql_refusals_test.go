package drain_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/base/polltest"
)

func (h half) execute(statements ...string) {
	h.t.Helper()
	for _, statement := range statements {
		run(h.t, "psql", "-XAtc", statement, h.connection())
	}
}

func (h half) await(query, want string) {
	h.t.Helper()
	polltest.Until(h.t, query+" to return "+want, func() bool { return h.ask(query) == want })
}

// refusesDrain checks that the drain hook fails with a reason, and neither stops nor starts the server.
func (h half) refusesDrain(reason string) {
	h.t.Helper()
	const startTime = "select pg_postmaster_start_time()"
	started := h.ask(startTime)
	out, err := example(h.t, "drain.d/10-postgresql", "SETTINGS="+h.settings, "MAX_LAG=0")
	if err == nil || !strings.Contains(out, reason) {
		h.t.Errorf("the hook returns %v and prints %q, want a failure with %q", err, out, reason)
	}
	if now := h.ask(startTime); now != started {
		h.t.Errorf("the server's start time changed from %q to %q", started, now)
	}
}

// TestPostgreSQLUnfitStandby covers switchovers that would stop writes in vain, or lose transactions.
func TestPostgreSQLUnfitStandby(t *testing.T) {
	if _, err := exec.LookPath("pg_createcluster"); testing.Short() || err != nil || os.Geteuid() != 0 {
		t.Skip("needs Debian's PostgreSQL (make setup installs it), and root")
	}
	primary, standby := startPair(t)
	primary.execute("create table t (n int)")
	standby.await("select count(*) from t", "0")
	primary.await("select state from pg_stat_replication", "streaming")

	standby.execute("select pg_wal_replay_pause()")
	primary.refusesDrain("has paused its replay")

	standby.execute("alter system set recovery_min_apply_delay = '1h'", "select pg_reload_conf()")
	standby.await("show recovery_min_apply_delay", "1h")
	standby.execute("select pg_wal_replay_resume()")
	primary.execute("insert into t values (1)")
	primary.refusesDrain("behind this primary")

	// The standby is past the primary's last checkpoint, but lacks the transaction before the crash.
	standby.execute("alter system reset recovery_min_apply_delay", "alter system set primary_conninfo = ''")
	standby.control("restart")
	primary.execute("insert into t values (2)")
	primary.control("stop", "-m", "immediate")
	primary.refusesDrain("did not shut down cleanly")
	if standby.leads() {
		t.Errorf("the standby was promoted with %s of 2 committed rows", standby.ask("select count(*) from t"))
	}
}

// TestPostgreSQLUnfitPair covers switchovers after which commits would hang, or the old primary could not follow.
func TestPostgreSQLUnfitPair(t *testing.T) {
	if _, err := exec.LookPath("pg_createcluster"); testing.Short() || err != nil || os.Geteuid() != 0 {
		t.Skip("needs Debian's PostgreSQL (make setup installs it), and root")
	}
	primary, standby := startPair(t)
	set := func(h half, name, value string) {
		h.execute("alter system set " + name + " = '" + value + "'")
		h.control("restart")
		standby.await("select status from pg_stat_wal_receiver", "streaming")
		primary.await("select state from pg_stat_replication", "streaming")
	}
	set(standby, "synchronous_standby_names", "db2")
	primary.refusesDrain("does not name this server")
	set(standby, "synchronous_standby_names", `first 1 (db2, "15/`+primary.port+`")`)

	set(standby, "max_connections", "200")
	primary.refusesDrain("higher max_connections")
	set(primary, "max_connections", "200")

	set(primary, "primary_conninfo", primary.connection()) // as if it named a third server
	primary.refusesDrain("cannot replicate from PEER")
	set(primary, "primary_conninfo", "postgresql://postgres@127.0.0.1:"+standby.port)

	set(primary, "primary_slot_name", "mine")
	primary.refusesDrain("lacks the replication slot mine")
	standby.execute("select pg_create_physical_replication_slot('mine', true)")

	primary.execute("alter system set archive_command = 'false'")
	set(primary, "archive_mode", "on")
	primary.execute("create table t (n int)", "select pg_switch_wal()")
	primary.refusesDrain("archiver has a backlog")
	set(primary, "archive_mode", "off")

	if out, err := primary.hook("drain.d/10-postgresql"); err != nil || !standby.leads() {
		t.Errorf("the repaired pair does not switch over (%v): %s", err, out)
	}
}
