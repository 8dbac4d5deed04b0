// Package natstest runs clusters of real NATS processes for tests, and breaks them.
package natstest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/base/porttest"
)

const nodeEnv = "AFLOAT_TEST_NATS_NODE"

// Node makes the process a node of a NATS cluster, if Start has begun it as one. Call it
// first thing in TestMain.
func Node() {
	file := os.Getenv(nodeEnv)
	if file == "" {
		return
	}
	opts, err := server.ProcessConfigFile(file)
	if err == nil {
		var s *server.Server
		if s, err = server.NewServer(opts); err == nil {
			s.ConfigureLogger()
			s.Start()
			s.WaitForShutdown()
			os.Exit(0)
		}
	}
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}

// Nodes are the processes of one NATS cluster, as an owner would run it.
type Nodes struct {
	Addrs []string // of the nodes, without any line between

	t       testing.TB
	user    []nats.Option
	configs []string
	running []*exec.Cmd
	routes  [][]*Line // of each node: those between it and the others
}

// StartNodes starts n nodes, which end with the test.
func StartNodes(t testing.TB, n int) *Nodes { return StartNodesWith(t, n, "") }

// StartNodesWith adds to the configuration of each node; Ready signs in with the options.
func StartNodesWith(t testing.TB, n int, more string, user ...nats.Option) *Nodes {
	t.Helper()
	dir := t.TempDir()
	c := &Nodes{t: t, user: user, running: make([]*exec.Cmd, n), routes: make([][]*Line, n)}
	var peers []string
	for range n {
		c.Addrs, peers = append(c.Addrs, porttest.Addr(t)), append(peers, porttest.Addr(t))
	}
	for i := range n {
		var to []string
		for j := range n {
			if j == i {
				continue
			}
			line := NewLine(t, peers[j])
			c.routes[i], c.routes[j] = append(c.routes[i], line), append(c.routes[j], line)
			to = append(to, "nats://"+line.Addr)
		}
		file := filepath.Join(dir, fmt.Sprintf("node%d.conf", i))
		text := fmt.Sprintf(`server_name: node%d
listen: %q
jetstream { store_dir: %q, sync_interval: always }
cluster { name: test, listen: %q, no_advertise: true, routes: [%s] }
log_file: %q
`, i, c.Addrs[i], filepath.Join(dir, fmt.Sprint("store", i)), peers[i], strings.Join(to, ", "), filepath.Join(dir, fmt.Sprintf("node%d.log", i)))
		if err := os.WriteFile(file, []byte(text+more), 0o600); err != nil {
			t.Fatal(err)
		}
		c.configs = append(c.configs, file)
	}
	for i := range n {
		c.Start(i)
	}
	c.Ready()
	return c
}

// URLs are those of all nodes.
func (c *Nodes) URLs() (out []string) {
	for _, addr := range c.Addrs {
		out = append(out, "nats://"+addr)
	}
	return out
}

// Start starts a node, again if it was killed.
func (c *Nodes) Start(i int) {
	c.t.Helper()
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), nodeEnv+"="+c.configs[i])
	cmd.Stderr = c.t.Output()
	if err := cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	c.running[i] = cmd
	c.t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() }) // it may have been killed before
}

// Kill ends a node as a crash would.
func (c *Nodes) Kill(i int) {
	_ = c.running[i].Process.Kill() // it may be gone
	_ = c.running[i].Wait()         // it was killed: its status says nothing
}

// Freeze stops a node without ending it, or lets it go on.
func (c *Nodes) Freeze(i int, frozen bool) {
	sig := syscall.SIGCONT
	if frozen {
		sig = syscall.SIGSTOP
	}
	if err := c.running[i].Process.Signal(sig); err != nil {
		c.t.Error(err)
	}
}

// Cut takes a node away from the others, or brings it back. Its clients still reach it.
func (c *Nodes) Cut(i int, cut bool) {
	for _, line := range c.routes[i] {
		line.Cut(cut)
	}
}

// log is what a node says.
func (c *Nodes) log(i int) string {
	data, err := os.ReadFile(strings.TrimSuffix(c.configs[i], "conf") + "log")
	if err != nil {
		return err.Error()
	}
	return string(data)
}

// Ready waits until the cluster has a leader for its streams.
func (c *Nodes) Ready() {
	c.t.Helper()
	nc, err := nats.Connect(strings.Join(c.URLs(), ","), append(c.user, nats.RetryOnFailedConnect(true), nats.MaxReconnects(-1), nats.ReconnectWait(100*time.Millisecond))...)
	if err != nil {
		c.t.Fatal(err)
	}
	defer nc.Close()
	js, err := jetstream.New(nc)
	if err != nil {
		c.t.Fatal(err)
	}
	if !polltest.Within(polltest.Limit, 100*time.Millisecond, func() bool {
		_, err = js.CreateOrUpdateStream(c.t.Context(), jetstream.StreamConfig{Name: "READY", Replicas: len(c.Addrs)})
		return err == nil
	}) {
		c.t.Fatalf("no cluster after %s: %v\n%s", polltest.Limit, err, c.log(0))
	}
}
