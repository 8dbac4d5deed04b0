package full

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/lab"
)

// quorum lets one member of the etcd cluster be out, and of the database's pair the standby first.
const quorum = `unavailable: 1
budgets:
  - {name: etcd, select: cluster=c1, groupBy: cluster, unavailable: quorum}
  - {name: database, select: db=main, groupBy: db, unavailable: 1, order: role}`

// TestQuorum rolls three members of an etcd cluster, two of which are a PostgreSQL pair too. Clients
// write all the time: what was acknowledged is there at the end, and the primary goes last.
func TestQuorum(t *testing.T) {
	f := boot(t, 3, "--install", "etcd-server,etcd-client,postgresql", "--open", "2379,2380,5432", "--label", "cluster=c1",
		"--label", "h1:db=main", "--label", "h1:role=active", "--label", "h2:db=main", "--label", "h2:role=standby")
	f.startEtcd()
	f.startPair(f.Hosts()[0], f.Hosts()[1])
	etcd, database := f.endpoints(2379), f.endpoints(5432)[:2]
	sql := func(query string) *exec.Cmd {
		var hosts, ports []string
		for _, e := range database {
			host, port, _ := strings.Cut(e, ":")
			hosts, ports = append(hosts, host), append(ports, port)
		}
		return exec.Command("psql", "-XAtc", query, fmt.Sprintf("host=%s port=%s user=postgres dbname=postgres sslmode=disable connect_timeout=3 target_session_attrs=read-write", strings.Join(hosts, ","), strings.Join(ports, ",")))
	}
	keys := func(n int) *exec.Cmd {
		return exec.Command("etcdctl", "--command-timeout=3s", "--endpoints="+strings.Join(etcd, ","), "put", fmt.Sprintf("key/%08d", n), "x")
	}
	if out, err := sql("create table t (n int primary key)").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	intoEtcd := writeAll(ctx, keys)
	intoDatabase := writeAll(ctx, func(n int) *exec.Cmd { return sql(fmt.Sprintf("insert into t values (%d)", n)) })
	other := f.script(f.Hosts()[0], otherKernel)
	id := f.rollInto("members", other, quorum)
	f.untilRollout(50*time.Minute, id, complete)
	stop()

	count := exec.Command("etcdctl", "--endpoints="+etcd[2], "get", "--prefix", "--keys-only", "key/")
	for name, w := range map[string]struct {
		written
		there string
	}{"etcd": {<-intoEtcd, f.output(count)}, "PostgreSQL": {<-intoDatabase, f.output(sql("select n from t"))}} {
		lost := 0
		there := map[string]bool{}
		for line := range strings.FieldsSeq(w.there) {
			there[strings.TrimLeft(strings.TrimPrefix(line, "key/"), "0")] = true
		}
		for _, n := range w.acknowledged {
			if !there[fmt.Sprint(n)] {
				lost++
			}
		}
		if lost > 0 || len(w.acknowledged) < 100 {
			t.Errorf("%s: of %d acknowledged writes %d are lost", name, len(w.acknowledged), lost)
		}
		t.Logf("%s: %d acknowledged writes, %d lost; none was acknowledged for %.1f s at most", name, len(w.acknowledged), lost, w.pause.Seconds())
	}
	var up []string
	for _, h := range f.Hosts()[:2] {
		up = append(up, f.script(h, "stat -c %Y /proc/1"))
	}
	if up[0] <= up[1] {
		t.Errorf("the primary booted at %s, before its standby at %s", up[0], up[1])
	}
}

func (f *fleet) output(cmd *exec.Cmd) string {
	f.Helper()
	out, err := cmd.Output()
	if err != nil {
		f.Fatalf("%v: %v", cmd.Args, err)
	}
	return string(out)
}

// written is what a client found.
type written struct {
	acknowledged []int
	pause        time.Duration // the longest without an acknowledged write
}

// writeAll writes one number after the other until the context ends, a few in a second: each is a program
// of its own, and the guests share the processors with them.
func writeAll(ctx context.Context, write func(int) *exec.Cmd) <-chan written {
	out := make(chan written, 1)
	go func() {
		var w written
		last := time.Now()
		tick := time.NewTicker(400 * time.Millisecond)
		defer tick.Stop()
		for n := 1; ctx.Err() == nil; n++ {
			<-tick.C
			if write(n).Run() == nil {
				w.acknowledged = append(w.acknowledged, n)
				w.pause = max(w.pause, time.Since(last))
				last = time.Now()
			}
		}
		out <- w
	}()
	return out
}

// endpoints are where this machine reaches a port of each host.
func (f *fleet) endpoints(port int) (out []string) {
	for _, h := range f.Hosts() {
		out = append(out, fmt.Sprintf("127.0.0.1:%d", h.Ports()[port]))
	}
	return out
}

// example puts shipped hooks into a guest.
func (f *fleet) example(h *lab.Host, names ...string) {
	f.Helper()
	for _, name := range names {
		text, err := os.ReadFile(filepath.Join("../../packaging/examples", name))
		if err == nil {
			err = h.Put(f.Context(), "/etc/afloat/"+name, 0o755, text)
		}
		if err != nil {
			f.Fatal(err)
		}
	}
}

// startEtcd makes one cluster of all guests, with the example hooks.
func (f *fleet) startEtcd() {
	f.Helper()
	f.formEtcd(f.Hosts())
	for _, h := range f.Hosts() {
		f.example(h, "drain.d/10-etcd", "return.d/10-etcd")
	}
}

// formEtcd makes a cluster. Its members reach one another by way of this machine.
func (f *fleet) formEtcd(members []*lab.Host) {
	f.Helper()
	var cluster []string
	for _, h := range members {
		cluster = append(cluster, fmt.Sprintf("%s=http://10.0.2.2:%d", h.Name, h.Ports()[2380]))
	}
	for _, h := range members {
		f.script(h, fmt.Sprintf(`systemctl stop etcd; rm -rf /var/lib/etcd/*
cat >/etc/default/etcd <<EOF
ETCD_NAME=%s
ETCD_LISTEN_PEER_URLS=http://0.0.0.0:2380
ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379
ETCD_INITIAL_ADVERTISE_PEER_URLS=http://10.0.2.2:%d
ETCD_ADVERTISE_CLIENT_URLS=http://10.0.2.2:%d
ETCD_INITIAL_CLUSTER=%s
ETCD_HEARTBEAT_INTERVAL=500
ETCD_ELECTION_TIMEOUT=5000
EOF
# Emulated guests can miss etcdctl's default timeouts of 2 and 5 seconds.
printf 'ETCDCTL_DIAL_TIMEOUT=30s\nETCDCTL_COMMAND_TIMEOUT=30s\n' >/etc/default/afloat-etcd
systemctl start --no-block etcd`, h.Name, h.Ports()[2380], h.Ports()[2379], strings.Join(cluster, ",")))
	}
	f.script(members[0], "timeout 10m sh -c 'until etcdctl endpoint health --cluster; do sleep 2; done'")
}

// startPair makes the second host's server the standby of the first one's.
func (f *fleet) startPair(primary, standby *lab.Host) {
	f.Helper()
	connection := func(h *lab.Host) string {
		return fmt.Sprintf("host=10.0.2.2 port=%d user=postgres dbname=postgres sslmode=disable", h.Ports()[5432])
	}
	for h, peer := range map[*lab.Host]*lab.Host{primary: standby, standby: primary} {
		f.script(h, fmt.Sprintf(`set -e
pg_conftool 15 main set listen_addresses '*'
pg_conftool 15 main set wal_keep_size 256MB
pg_conftool 15 main set primary_conninfo '%[1]s'
printf 'host all postgres 0.0.0.0/0 trust\nhost replication postgres 0.0.0.0/0 trust\n' >>/etc/postgresql/15/main/pg_hba.conf
printf "CLUSTER=15/main\nPEER='%%s'\n" '%[1]s' >/etc/default/afloat-postgresql`, connection(peer)))
		f.example(h, "drain.d/10-postgresql", "return.d/10-postgresql")
	}
	f.script(primary, "systemctl restart postgresql@15-main")
	f.script(standby, fmt.Sprintf(`set -e
systemctl stop postgresql@15-main
find /var/lib/postgresql/15/main -mindepth 1 -delete
runuser -u postgres -- pg_basebackup -c fast -d '%s' -D /var/lib/postgresql/15/main
runuser -u postgres -- touch /var/lib/postgresql/15/main/standby.signal
systemctl start postgresql@15-main`, connection(primary)))
}
