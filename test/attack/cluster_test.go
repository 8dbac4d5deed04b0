package attack

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/base/porttest"
	"github.com/afloat-project/afloat/internal/server/store/natstest"
)

// TestCluster breaks everything in turn, under two servers, while a rollout runs and somebody
// works with them. `make cluster` runs it with as many hosts as AFLOAT_CLUSTER says; without it
// there are a few, and less is broken.
func TestCluster(t *testing.T) {
	if testing.Short() {
		t.Skip("runs five servers")
	}
	hosts, err := strconv.Atoi(os.Getenv("AFLOAT_CLUSTER"))
	full := err == nil
	if !full {
		hosts = 20
	}
	c := newCluster(t)
	agents := c.mixedFleet(hosts)
	c.a.Bundle("fix", agenttest.Module{})
	pace := ""
	if full { // so that hosts are under way at every fault
		pace = fmt.Sprintf("rate: %d per 5s\n", max(1, hosts/50))
	}
	c.a.Policy("fix", pace+"waves: [{name: canary, size: 10%, soak: 1s}, {size: 50%, soak: 1s}, {size: 100%, soak: 5s}]")
	gaps, work := c.work()
	election := c.elections()
	rounds, headless := 0, time.Duration(0)
	for _, breaks := range c.faults(full) {
		fmt.Printf("cluster: %s, while the rollout is %s\n", breaks.what, c.a.phase("fix"))
		breaks.do()
		if !polltest.Within(time.Minute, polltest.Interval, func() bool { return c.a.Answers() && c.b.Answers() }) {
			c.dump()
			t.Fatalf("the servers do not answer a minute after %s", breaks.what)
		}
		rounds++
		leader, store := gaps()
		fmt.Printf("cluster:   %.1f s without a leader, %.1f s without a store that takes anything\n", leader.Seconds(), store.Seconds())
		took := election()
		fmt.Printf("cluster:   %.1f s without an answer to a plain NATS client; afloat added %.1f s (target after a node is killed: 2 s)\n", took.Seconds(), max(0, store-took).Seconds())
		fmt.Print(connectionStates(agents))
		if headless = max(headless, leader); full && leader > 10*time.Second {
			t.Errorf("nobody has led for %s after %s", leader, breaks.what)
		}
	}
	polltest.Within(4*time.Minute, time.Second, func() bool { return c.a.phase("fix") == "complete" })
	if phase := c.a.phase("fix"); phase != "complete" {
		t.Errorf("the rollout is %q:\n%s%s", phase, c.a.Afloat("status"), connectionStates(agents))
	}
	if full { // this takes a minute, the agents' period
		awaitAllOrders(t, agents)
	}
	did := work()
	doubled := 0
	for _, a := range agents {
		loads, err := a.Kernel.Loads()
		if err != nil {
			t.Fatal(err)
		}
		if doubled += max(0, len(loads)-1); len(loads) == 0 {
			t.Errorf("a host has not got the live patch")
		}
	}
	if out := c.a.Afloat("audit", "--verify"); !strings.Contains(out, "is intact") {
		t.Errorf("the audit trail is not whole: %s", out)
	}
	fmt.Printf("cluster: longest without a leader %.1f s, %d acts acknowledged\n", headless.Seconds(), did.acts)
	fmt.Printf("cluster: rounds=%d lost=%d doubled=%d\n", rounds, did.lost, doubled)
	if did.lost > 0 || doubled > 0 {
		t.Errorf("%d of %d acknowledged acts are lost, %d live patches were loaded twice", did.lost, did.acts, doubled)
	}
}

// cluster is three NATS nodes with two servers, and what lies between them.
type cluster struct {
	t     *testing.T
	nodes *natstest.Nodes
	a, b  *World
	lines map[*World][]*natstest.Line
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{t: t, nodes: natstest.StartNodes(t, 3), lines: map[*World][]*natstest.Line{}}
	c.a = c.add()
	c.b = c.add()
	return c
}

// add starts one more server, with the keys of the first.
func (c *cluster) add(more ...string) *World {
	var lines []*natstest.Line
	var urls []string
	for _, addr := range c.nodes.Addrs {
		line := natstest.NewLine(c.t, addr)
		lines, urls = append(lines, line), append(urls, "nats://"+line.Addr)
	}
	w := newWorldOn(c.t, func(dir string) {
		if c.a != nil {
			check(c.t, errors.Join(os.MkdirAll(dir, 0o700), os.Link(filepath.Join(c.a.Dir, "st", "identity.json"), filepath.Join(dir, "identity.json"))))
		}
	}, append(more, "--nats", strings.Join(urls, ","))...)
	c.lines[w] = lines
	return w
}

// mixedFleet runs agents, of which a tenth connect by WebSocket. Those start last, when the others are spread evenly.
// A crowded server would send some of them away, and they would return by the NATS ports that they have learned.
func (c *cluster) mixedFleet(hosts int) []*Agent {
	agents := c.a.members(hosts)
	bySocket, byPort := agents[:hosts/10], agents[hosts/10:]
	for i, a := range byPort {
		a.useServer(c.t, i)
	}
	c.a.crowd(byPort, 0)
	c.a.back(len(byPort), nil)
	closedPort := porttest.Addr(c.t)
	for _, a := range bySocket {
		a.useWebSocket(c.t, closedPort)
	}
	c.a.crowd(bySocket, 0)
	c.a.back(hosts, nil)
	usesPort := func(a *Agent) bool { return !strings.HasPrefix(a.contact().Route, "https:") }
	if !polltest.Within(2*time.Minute, time.Second, func() bool { return !slices.ContainsFunc(bySocket, usesPort) }) {
		c.t.Fatalf("not all of %d hosts use the WebSocket:\n%s", len(bySocket), connectionStates(bySocket))
	}
	return agents
}

// cut takes a server away from the cluster, or brings it back.
func (c *cluster) cut(w *World, cut bool) {
	for _, line := range c.lines[w] {
		line.Cut(cut)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// leader is the server that decides, and the other one.
func (c *cluster) leader() (leads, follows *World) {
	c.t.Helper()
	var status api.Status
	polltest.Until(c.a.t, "somebody to lead", func() bool { return c.a.Get(api.PathStatus, nil, &status) == nil })
	for _, url := range status.HTTPS {
		if strings.HasSuffix(url, c.b.flag("--listen")) {
			return c.b, c.a
		}
	}
	return c.a, c.b
}

// dump has both servers say what they are doing.
func (c *cluster) dump() {
	for _, w := range []*World{c.a, c.b} {
		_ = w.process.Process.Signal(syscall.SIGQUIT) // it may be gone
	}
	time.Sleep(2 * time.Second)
}

type fault struct {
	what string
	do   func()
}

// faults are all that happens, one after the other; each is mended by its end.
func (c *cluster) faults(all bool) (out []fault) {
	out = []fault{
		{"the leader being killed", func() {
			leads, follows := c.leader()
			leads.Kill()
			polltest.Until(c.a.t, "the other server to lead", follows.Answers)
			leads.launch()
		}},
		{"a NATS node being killed", func() { c.nodes.Kill(0); time.Sleep(3 * time.Second); c.nodes.Start(0); c.nodes.Ready() }},
	}
	if !all {
		return out
	}
	for i := range c.nodes.Addrs {
		out = append(out, fault{fmt.Sprintf("NATS node %d being killed", i), func() { c.nodes.Kill(i); time.Sleep(15 * time.Second); c.nodes.Start(i); c.nodes.Ready() }},
			fault{fmt.Sprintf("NATS node %d being cut off from the others", i), func() { c.nodes.Cut(i, true); time.Sleep(15 * time.Second); c.nodes.Cut(i, false); c.nodes.Ready() }})
	}
	return append(out,
		fault{"both servers being stopped and started in turn, as for an upgrade", func() {
			leads, follows := c.leader()
			for _, w := range []*World{follows, leads} {
				check(c.t, errors.Join(w.process.Process.Signal(syscall.SIGTERM), w.process.Wait()))
				w.Start()
			}
		}},
		fault{"the leader being cut off from the cluster", func() {
			leads, follows := c.leader()
			c.cut(leads, true)
			polltest.Until(c.a.t, "the other server to lead", follows.Answers)
			time.Sleep(10 * time.Second)
			c.cut(leads, false)
		}},
		fault{"the leader being frozen, and waking up", func() {
			leads, follows := c.leader()
			check(c.t, leads.process.Process.Signal(syscall.SIGSTOP))
			polltest.Until(c.a.t, "the other server to lead", follows.Answers)
			time.Sleep(5 * time.Second)
			check(c.t, leads.process.Process.Signal(syscall.SIGCONT))
		}},
		fault{"all NATS nodes being killed", func() {
			for i := range c.nodes.Addrs {
				c.nodes.Kill(i)
			}
			for i := range c.nodes.Addrs {
				c.nodes.Start(i)
			}
			c.nodes.Ready()
		}})
}

// worked is what came of somebody's work while everything was broken in turn.
type worked struct {
	acts, lost       int
	headless, waited time.Duration // longest without an answer, and without an act
}

// work has somebody make tokens by either server, until end is called. gaps waits for the next
// token, and returns the longest waits since its last call.
func (c *cluster) work() (gaps func() (leader, store time.Duration), end func() worked) {
	var did worked
	var acked []string
	stop := make(chan struct{})
	var working sync.WaitGroup
	var mu sync.Mutex // guards did and acked
	each := func(try func(*World) error, longest *time.Duration) {
		last := time.Now()
		for _, w := range []*World{c.a, c.b} { // one that hangs keeps nobody from asking the other
			working.Go(func() {
				for tick := time.NewTicker(50 * time.Millisecond); ; <-tick.C {
					select {
					case <-stop:
						return
					default:
					}
					if try(w) == nil {
						mu.Lock()
						*longest, last = max(*longest, time.Since(last)), time.Now()
						mu.Unlock()
					}
				}
			})
		}
	}
	each(func(w *World) error { return w.Get(api.PathStatus, nil, &api.Status{}) }, &did.headless)
	each(func(w *World) error {
		var made api.CreatedToken
		err := w.Post(api.PathTokens, api.CreateTokenRequest{Mode: api.ModeObserve}, &made)
		if err == nil {
			mu.Lock()
			acked = append(acked, made.Token)
			mu.Unlock()
		}
		return err
	}, &did.waited)
	acts := func() int { mu.Lock(); defer mu.Unlock(); return len(acked) }
	gaps = func() (leader, store time.Duration) {
		before := acts()
		if !polltest.Within(time.Minute, polltest.Interval, func() bool { return acts() > before+2 }) {
			c.t.Error("the store has taken nothing for a minute")
		}
		mu.Lock()
		defer mu.Unlock()
		leader, store, did.headless, did.waited = did.headless, did.waited, 0, 0
		return leader, store
	}
	return gaps, func() worked {
		close(stop)
		working.Wait()
		var tokens []api.Token
		check(c.t, c.a.Get(api.PathTokens, nil, &tokens))
		for _, token := range acked {
			if !slices.ContainsFunc(tokens, func(t api.Token) bool { return strings.Contains(token, t.ID) }) {
				did.lost++
			}
		}
		did.acts = len(acked)
		return did
	}
}

// Policy starts a rollout of a live patch.
func (w *World) Policy(name, rest string) {
	w.t.Helper()
	file := filepath.Join(w.t.TempDir(), name+".yaml")
	w.check(os.WriteFile(file, []byte("name: "+name+"\ntarget: {live: "+name+"}\n"+rest), 0o600))
	if out := w.Afloat("rollout", "start", file); !strings.Contains(out, name) {
		w.t.Fatalf("the rollout does not start: %s", out)
	}
}

// phase is that of a rollout by its name.
func (w *World) phase(name string) string {
	var all []api.Rollout
	_ = w.Get(api.PathRollouts, nil, &all) // asked again
	for _, r := range all {
		if r.Name == name {
			return string(r.State)
		}
	}
	return ""
}
