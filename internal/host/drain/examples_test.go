package drain_test

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/base/porttest"
)

// example runs a hook that is shipped as an example, and returns what it printed.
func example(t *testing.T, name string, env ...string) (string, error) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), filepath.Join("../../../packaging/examples", name))
	cmd.Env = append(os.Environ(), env...)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func TestRAIDExample(t *testing.T) {
	for _, tc := range []struct{ stat, want string }{
		{"Personalities : [raid1]\nmd0 : active raid1 sdb1[1] sda1[0]\n      1046528 blocks super 1.2 [2/2] [UU]\n\nunused devices: <none>\n", ""},
		{"Personalities : \nunused devices: <none>\n", ""},
		{"md0 : active raid1 sda1[0]\n      1046528 blocks super 1.2 [2/2] [UU]\nmd1 : active raid1 sda2[0]\n      1046528 blocks super 1.2 [2/1] [U_]\n", "md1 lacks a disk\n"},
		{"md0 : active raid1 sdb1[1] sda1[0]\n      1046528 blocks [2/2] [UU]\n      [=>...]  resync = 9.1% (95/104) finish=0.1min\n", "md0 is being rebuilt:      [=>...]  resync = 9.1% (95/104) finish=0.1min\n"},
	} {
		path := filepath.Join(t.TempDir(), "mdstat")
		if err := os.WriteFile(path, []byte(tc.stat), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := example(t, "drain.d/10-raid", "MDSTAT="+path); got != tc.want || (err != nil) != (tc.want != "") {
			t.Errorf("%q: %q (%v), want %q", tc.stat, got, err, tc.want)
		}
	}
}

// TestEtcdExample asks for the members of a real cluster of three.
func TestEtcdExample(t *testing.T) {
	for _, program := range []string{"etcd", "etcdctl"} {
		if _, err := exec.LookPath(program); testing.Short() || err != nil {
			t.Skip("needs etcd: make setup installs it")
		}
	}
	members := startEtcd(t, 3)
	status := func(m etcd) string {
		out, _ := exec.CommandContext(t.Context(), "etcdctl", "--endpoints="+m.client, "endpoint", "status").Output()
		return string(out)
	}
	leader := func() int {
		for i, m := range members {
			if fields := strings.Split(status(m), ", "); len(fields) > 4 && fields[4] == "true" {
				return i
			}
		}
		return -1
	}
	polltest.Until(t, "the cluster has a leader and is healthy", func() bool {
		return leader() >= 0 && exec.CommandContext(t.Context(), "etcdctl", "--endpoints="+members[0].client, "endpoint", "health", "--cluster").Run() == nil
	})

	first := leader()
	if out, err := example(t, "drain.d/10-etcd", "ETCDCTL_ENDPOINTS="+members[first].client); err != nil {
		t.Fatalf("the leader may not leave a healthy cluster: %v: %s", err, out)
	}
	polltest.Until(t, "another member leads", func() bool { now := leader(); return now >= 0 && now != first })
	if out, err := example(t, "return.d/10-etcd", "ETCDCTL_ENDPOINTS="+members[first].client); err != nil {
		t.Errorf("a healthy member may not return: %v: %s", err, out)
	}

	lead := leader()
	gone := members[(lead+1)%3] // without its leader the cluster could say nothing for a while
	gone.kill()
	rest := members[(lead+2)%3]
	out, err := example(t, "drain.d/10-etcd", "ETCDCTL_ENDPOINTS="+rest.client)
	if err == nil || !strings.Contains(out, gone.client+" is unhealthy") {
		t.Errorf("a second member may leave (%v): %s, want the one that is down", err, out)
	}
	if out, err := example(t, "return.d/10-etcd", "ETCDCTL_ENDPOINTS="+gone.client); err == nil {
		t.Errorf("a member that is down may return: %s", out)
	}
}

type etcd struct {
	client string // URL
	kill   func()
}

// startEtcd starts a cluster on ports that were free a moment ago.
func startEtcd(t *testing.T, n int) (members []etcd) {
	t.Helper()
	clients, peers := freeURLs(t, n), freeURLs(t, n)
	var cluster []string
	for i, peer := range peers {
		cluster = append(cluster, fmt.Sprintf("m%d=%s", i, peer))
	}
	for i := range n {
		cmd := exec.Command("etcd", "--name", fmt.Sprintf("m%d", i), "--data-dir", t.TempDir(), "--initial-cluster", strings.Join(cluster, ","),
			"--listen-client-urls", clients[i], "--advertise-client-urls", clients[i], "--listen-peer-urls", peers[i], "--initial-advertise-peer-urls", peers[i],
			"--heartbeat-interval", "300", "--election-timeout", "3000")
		var log bytes.Buffer
		cmd.Stdout, cmd.Stderr = &log, &log
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		kill := sync.OnceFunc(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
		t.Cleanup(func() {
			if kill(); t.Failed() {
				t.Log(log.String()[max(0, log.Len()-1500):])
			}
		})
		members = append(members, etcd{clients[i], kill})
	}
	return members
}

func freeURLs(t *testing.T, n int) (urls []string) {
	t.Helper()
	for range n {
		urls = append(urls, "http://"+porttest.Addr(t))
	}
	return urls
}
