package full

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/lab"
)

const postgresUnit = "postgresql@15-main.service"

// databasePair is two hosts that run only PostgreSQL, and have no drain. primary and standby are their first roles.
type databasePair struct {
	*fleet
	primary, standby *lab.Host
	written          int // the last number that a client has tried to insert
}

func (f *fleet) newDatabasePair(primary, standby *lab.Host) *databasePair {
	f.Helper()
	for _, h := range []*lab.Host{primary, standby} {
		f.setServerState(h.Name, "maint")
		f.script(h, "systemctl disable --quiet --now nginx php8.2-fpm redis-server\nsed -i '/^rotation:/d' /etc/afloat/agent.yaml")
	}
	f.startPair(primary, standby)
	for _, h := range []*lab.Host{primary, standby} {
		f.script(h, "rm -r /etc/afloat/drain.d /etc/afloat/return.d /etc/default/afloat-postgresql")
	}
	p := &databasePair{fleet: f, primary: primary, standby: standby}
	p.sql(primary, "create table orders (n int primary key)")
	p.streams(standby)
	return p
}

// psql returns a command that runs a statement on the first of the hosts that fits libpq's target_session_attrs.
func psql(ctx context.Context, attrs, statement string, hosts ...*lab.Host) *exec.Cmd {
	var addresses, ports []string
	for _, h := range hosts {
		addresses, ports = append(addresses, "127.0.0.1"), append(ports, strconv.Itoa(h.Ports()[5432]))
	}
	return exec.CommandContext(ctx, "psql", "-XAtc", statement, fmt.Sprintf("host=%s port=%s user=postgres sslmode=disable connect_timeout=10 target_session_attrs=%s",
		strings.Join(addresses, ","), strings.Join(ports, ","), attrs))
}

func (p *databasePair) sql(h *lab.Host, statement string) string {
	p.Helper()
	out, err := psql(p.Context(), "any", statement, h).CombinedOutput()
	if err != nil {
		p.Fatalf("%s on %s: %v: %s", statement, h.Name, err, out)
	}
	return strings.TrimSpace(string(out))
}

func (p *databasePair) streams(h *lab.Host) {
	p.Helper()
	p.soon(h.Name+" streams from its peer", func() bool { return p.sql(h, "select status from pg_stat_wal_receiver") == "streaming" })
}

// writeDuring inserts rows into whichever server takes them while do runs. It returns the committed rows, and the number of refused ones.
func (p *databasePair) writeDuring(do func()) (w written, refused int) {
	ctx, stop := context.WithCancel(p.Context())
	defer stop()
	first := p.written
	result := writeAll(ctx, func(n int) *exec.Cmd {
		p.written = first + n
		return psql(p.Context(), "read-write", fmt.Sprintf("insert into orders values (%d)", first+n), p.primary, p.standby)
	})
	do()
	stop()
	w = <-result
	refused = p.written - first - len(w.acknowledged)
	for i := range w.acknowledged {
		w.acknowledged[i] += first
	}
	if len(w.acknowledged) == 0 {
		p.Fatal("no transaction was committed")
	}
	return w, refused
}

// lostOn returns how many committed rows a server lacks.
func (p *databasePair) lostOn(h *lab.Host, w written) (lost int) {
	p.Helper()
	rows := strings.Fields(p.sql(h, "select n from orders"))
	for _, n := range w.acknowledged {
		if !slices.Contains(rows, strconv.Itoa(n)) {
			lost++
		}
	}
	return lost
}

// keepsAll checks that the current primary has all committed rows, and that its standby gets them.
func (p *databasePair) keepsAll(w written, refused int, primary, standby *lab.Host) {
	p.Helper()
	lost := p.lostOn(primary, w)
	p.stackFigure("%d of %d committed transactions lost; %d refused; longest pause %s", lost, len(w.acknowledged), refused, w.pause.Round(100*time.Millisecond))
	if lost > 0 {
		p.Fatalf("%s lacks %d committed rows", primary.Name, lost)
	}
	p.streams(standby)
	p.soon(standby.Name+" has all rows", func() bool { return p.lostOn(standby, w) == 0 })
}

// switchovers reads the timeline of a primary, which each promotion raises by one.
func (p *databasePair) switchovers(primary *lab.Host) int {
	p.Helper()
	timeline, err := strconv.ParseInt(p.sql(primary, "select left(pg_walfile_name(pg_current_wal_lsn()), 8)"), 16, 32)
	p.must(err)
	return int(timeline) - 1
}

// losesByCarelessFailover is the control of keepsAll. It promotes a standby that is not streaming.
func (p *databasePair) losesByCarelessFailover(primary, standby *lab.Host) {
	p.Helper()
	p.sql(standby, "alter system set primary_conninfo = ''")
	p.sql(standby, "select pg_reload_conf()")
	p.soon("the standby has stopped streaming", func() bool { return p.sql(standby, "select status from pg_stat_wal_receiver") == "" })
	w, _ := p.writeDuring(func() { p.pause(2 * time.Second) })
	p.script(primary, "systemctl stop "+postgresUnit)
	p.sql(standby, "select pg_promote()")
	lost := p.lostOn(standby, w)
	p.stackFigure("control, a failover without the hooks: %d of %d committed transactions lost", lost, len(w.acknowledged))
	if lost == 0 {
		p.Error("a careless failover lost nothing, so the other figures prove nothing")
	}
}

const pairHowTo = "docs/how-to/patch-a-database-pair.md"

// TestStackPair follows the how-to for a database pair, with Debian's update of PostgreSQL.
func TestStackPair(t *testing.T) {
	f := stackFleet(t, 2, stackImage, "--open=5432")
	// The primary has the first name, so that only its role can make it go last.
	p := f.newDatabasePair(f.Hosts()[0], f.Hosts()[1])
	u := f.downloadUpdate("postgresql-15")
	f.newArchive().release("postgresql-15", u.files()...)
	scripts, policy := f.codeBlocks(pairHowTo, "sh"), f.codeBlocks(pairHowTo, "yaml")[0]+shortWaves(5*time.Second)
	if len(scripts) != 2 {
		t.Fatalf("%s has %d scripts, want one for the hosts and one for the operator", pairHowTo, len(scripts))
	}
	p.planWarnsOfMistakes(f.replaced(policy, "pair=db", "pair=trial"))

	// The script restarts the agents. An old one could report its role first, which the new one's first report then lacks.
	f.everywhere("systemctl stop afloat-agent")
	for h, peer := range map[*lab.Host]*lab.Host{p.primary: p.standby, p.standby: p.primary} {
		f.script(h, f.replaced(scripts[0], "host=db2", fmt.Sprintf("host=10.0.2.2 port=%d", peer.Ports()[5432])))
	}
	p.hasRoles("active", "passive")

	started := f.nextRollout()
	w, refused := p.writeDuring(func() {
		commands := f.replaced(f.replaced(scripts[1], "db1", p.primary.Name), "db2", p.standby.Name)
		said := f.local(f.writeFiles(map[string]string{"database.yaml": policy}), "sh", "-ec", "exec 2>&1; PATH="+f.local("", "realpath", "../../bin")+":$PATH\n"+commands)
		if f.Log(said); strings.Contains(said, "drain.d") || strings.Contains(said, "active") {
			t.Errorf("afloat warns of the how-to's hooks:\n%s", said)
		}
		f.rests(started(), complete)
	})
	f.hasVersions(u, u.newVersions, f.Hosts()...)
	p.keepsAll(w, refused, p.standby, p.primary)
	p.hasRoles("passive", "active")
	p.runsNewServers(u)
	n := p.switchovers(p.standby)
	if f.stackFigure("both servers patched with %d switchover", n); n != 1 {
		t.Errorf("the pair switched over %d times, want once", n)
	}
	p.survivesLatentError(p.primary)
	p.losesByCarelessFailover(p.standby, p.primary)
}

// survivesLatentError orders the restart of the unit that the server is part of, while its configuration has an error.
func (p *databasePair) survivesLatentError(h *lab.Host) {
	p.Helper()
	const file = "/etc/postgresql/15/main/conf.d/latent.conf"
	p.script(h, "echo 'no_such_setting = 1' >"+file)
	restarted := p.restartsDuring(func() {
		id := p.start("name: latent\ntarget: {restart: postgresql.service}\nselect: name=" + h.Name + "\n" + shortWaves(0))
		p.until(2*time.Minute, "no_such_setting", "host", "explain", h.Name)
		_, _ = p.try("rollout", "abort", id, "--reason=test") // it may have ended by itself
	})
	if restarted[postgresUnit] != nil {
		p.Errorf("PostgreSQL was restarted on %v, with a configuration that fails its test", restarted[postgresUnit])
	}
	p.script(h, "rm "+file)
}

// runsNewServers checks that both servers run the version that is installed.
func (p *databasePair) runsNewServers(u debianUpdate) {
	p.Helper()
	for _, h := range p.Hosts() {
		running := p.sql(h, "show server_version") // 15.20 (Debian 15.20-0+deb12u1)
		if _, version, _ := strings.Cut(running, "Debian "); !slices.Contains(u.newVersions, "postgresql-15="+strings.TrimSuffix(version, ")")) {
			p.Errorf("%s runs PostgreSQL %s, want %s", h.Name, running, u.newVersions)
		}
	}
}

// hasRoles waits for the roles of the first primary and the first standby.
func (p *databasePair) hasRoles(primary, standby string) {
	p.Helper()
	p.soon(fmt.Sprintf("the roles are %q and %q", primary, standby), func() bool {
		return p.reportOf(p.primary).Facts.Role == primary && p.reportOf(p.standby).Facts.Role == standby
	})
}

// planWarnsOfMistakes installs hooks that an administrator might write, and removes them again.
func (p *databasePair) planWarnsOfMistakes(policy string) {
	p.Helper()
	warns := func(text string) {
		p.Helper()
		p.soon("the plan warns: "+text, func() bool {
			out, _ := p.try("rollout", "plan", p.policyFile(policy)) // only its text matters
			return strings.Contains(out, text)
		})
	}
	hook := func(path, script string) {
		for _, h := range p.Hosts() {
			p.must(h.Put(p.Context(), "/etc/afloat/"+path, 0o755, []byte("#!/bin/sh\n"+script+"\n")))
		}
	}
	p.afloat("host", "label", "--all", "pair=trial")
	hook("drain.d/mistake", "systemctl stop postgresql")
	hook("active.d/mistake", "exit 1")
	p.everywhere("systemctl restart afloat-agent")
	warns(`the hook drain.d/mistake stops what the check "tcp localhost:5432" needs, so h1, h2 would`)
	warns("their group has no active host")
	hook("active.d/mistake", `[ "$(runuser -u postgresql -- psql -XAtc 'select pg_is_in_recovery()')" = f ]`)
	warns("2 hosts without a role")
	p.everywhere("rm /etc/afloat/*.d/mistake")
}
