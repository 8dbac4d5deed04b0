package attack

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/store/natstest"
)

// once fails unless a command prints something.
func (w *World) once(want string, args ...string) {
	w.t.Helper()
	if out := w.Afloat(args...); !strings.Contains(out, want) {
		w.t.Fatalf("afloat %v does not say %q:\n%s", args, want, out)
	}
}

// TestMove takes a fleet to a cluster as the docs say, back, and there again. A stop goes along both ways.
func TestMove(t *testing.T) {
	if testing.Short() {
		t.Skip("runs five servers")
	}
	w := newWorld(t)
	c := &cluster{t: t, nodes: natstest.StartNodes(t, 3), a: w, lines: map[*World][]*natstest.Line{}}
	host, alone, nats := w.Agent("a"), w.args, "--nats="+strings.Join(c.nodes.URLs(), ",")
	move := []string{"cluster", "move", nats, "--state", filepath.Join(w.Dir, "st")}
	back := append(slices.Clip(move), "--back")
	w.Bundle("fix", agenttest.Module{})
	w.once("emergency stop is on", "stop", "--all", "--reason", "before the move")
	w.once("newly created", "cluster", "init", nats)
	w.Kill()
	theirs := giveAway(t, filepath.Join(w.Dir, "st"))
	w.once("already has a standalone store", back...)
	w.once("not a server's state directory", "cluster", "move", nats, "--state", w.Dir)
	w.once("moved the data to the cluster", move...)
	theirs()
	w.once("was already moved", move...)

	other := c.add()
	other.once("before the move", "status", "-o", "wide")
	other.once("emergency stop is lifted", "resume", "--all")
	other.once("emergency stop is on", "stop", "--all", "--reason", "on the cluster")
	w.once("still running as leader", back...)
	gateway := c.add("--gateway-for", "site=far")
	other.Kill()
	w.says("moved the data to the state directory", back...)
	theirs()
	polltest.Until(w.t, "a forgotten gateway to end", func() bool {
		return strings.Contains(fmt.Sprint(gateway.Get(api.PathStatus, nil, nil)), "dial unix")
	})
	other.once("to a standalone server", other.args...)
	w.Start()
	w.once("on the cluster", "status", "-o", "wide")
	w.once("emergency stop is lifted", "resume", "--all")

	w.Kill()
	w.once("moved the data to the cluster", move...)
	w.once("the configured cluster is empty", append(slices.Clip(alone), "--nats="+strings.Join(natstest.StartNodes(t, 3).URLs(), ","))...)
	w.args = append(alone, nats)
	w.Start()
	w.Policy("fix", "waves: [{size: 100%, soak: 0s}]")
	polltest.Until(w.t, "the patch", func() bool { return host.Runs(t) == "fix" })
	w.once("is intact", "audit", "--verify")
}

// TestStopOnDeposedLeader: a stop that a leader took when it was cut off holds as soon as it is back.
func TestStopOnDeposedLeader(t *testing.T) {
	if testing.Short() {
		t.Skip("runs five servers")
	}
	c := newCluster(t)
	leads, follows := c.leader()
	c.cut(leads, true)
	leads.once("other servers", "stop", "--all", "--reason", "while cut off")
	polltest.Until(c.a.t, "the other server to lead", func() bool { var s api.Status; return follows.Get(api.PathStatus, nil, &s) == nil && s.Stopped == "" })
	c.cut(leads, false)
	follows.says("while cut off", "status", "-o", "wide")
	c.nodes.Kill(0)
	follows.says("node0", "doctor")
}

// TestEndWhileHostsAsk: a request for orders that waits for the owner keeps no server from ending,
// and so no deposed leader from following the next.
func TestEndWhileHostsAsk(t *testing.T) {
	for range 4 {
		w := newWorld(t)
		hosts := w.Thieves(api.CreateTokenRequest{}, 10)
		for i := range 150 * len(hosts) {
			x := hosts[i%len(hosts)]
			check(t, x.NC.Publish(wire.OrdersSubject(x.ID), nil))
		}
		check(t, errors.Join(hosts[0].NC.Flush(), w.process.Process.Signal(syscall.SIGTERM), w.process.Wait()))
	}
}
