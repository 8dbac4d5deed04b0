package attack

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/agent/client"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/store"
	"github.com/afloat-project/afloat/internal/server/store/natstest"
)

func longCluster(t *testing.T) *cluster {
	if testing.Short() {
		t.Skip("runs five servers")
	}
	return newCluster(t)
}

// takesOver waits until a server leads.
func (w *World) takesOver() {
	w.t.Helper()
	polltest.Until(w.t, "the other server to lead", func() bool {
		var s api.Status
		return w.Get(api.PathStatus, nil, &s) == nil && strings.HasSuffix(s.HTTPS[0], w.flag("--listen"))
	})
}

// TestLeaderLearnsOfLateWrites: the last write of a leader that froze may land after the next one has read the store.
func TestLeaderLearnsOfLateWrites(t *testing.T) {
	c := longCluster(t)
	host := c.a.Agent("db")
	c.a.Bundle("bad", agenttest.Module{})
	nc, err := nats.Connect(strings.Join(c.nodes.URLs(), ","))
	check(t, err)
	defer nc.Close()
	late, err := store.Open(t.Context(), nc, store.Options{Shared: true, Replicas: 3})
	check(t, err)
	catalog, err := late.Catalog(t.Context())
	check(t, err)
	check(t, late.ChangeHost(t.Context(), host.ID, func(r enrol.Registration) (enrol.Registration, error) { r.Mode = fleet.ModeObserve; return r, nil }))
	check(t, late.ChangeBundle(t.Context(), catalog[0].Digest, func(e store.CatalogEntry) (store.CatalogEntry, error) {
		e.State = store.BundleWithdrawn
		return e, nil
	}))
	c.a.says("observe", "hosts")
	c.a.says("withdrawn", "bundle", "list")
}

// TestCutOffServersKeepNoHosts: neither a gateway nor another server that has lost the cluster.
func TestCutOffServersKeepNoHosts(t *testing.T) {
	c := longCluster(t)
	site := fleet.Labels{"site": "oslo"}
	gateway := c.add("--gateway-for", site.String())
	leads, follows := c.leader()
	leads.says("gateway for site=oslo", "status")
	hosts := []*Agent{leads.AgentAt("near", site)}
	for i := range 5 {
		hosts = append(hosts, leads.Agent(fmt.Sprint("h", i)))
	}
	leads.says("1 host connected, gateway", "status")
	polltest.Until(leads.t, "the hosts to know of both servers", func() bool {
		id, err := client.LoadIdentity(hosts[5].Folder.State)
		return err == nil && len(id.Servers) == 2
	})
	c.cut(gateway, true)
	c.cut(follows, true)
	leads.Bundle("fix", agenttest.Module{})
	leads.Policy("fix", "waves: [{size: 100%, soak: 0s}]\nunavailable: 100%")
	for _, h := range hosts {
		if !polltest.Within(2*time.Minute, polltest.Interval, func() bool { return h.Runs(t) == "fix" }) {
			t.Fatal(leads.Afloat("status"))
		}
	}
}

// TestFailoverKeepsInvitationsAndStops: a token is good at the next leader, whose first backup has the stop.
func TestFailoverKeepsInvitationsAndStops(t *testing.T) {
	c := longCluster(t)
	leads, follows := c.leader()
	leads.says(follows.flag("--listen"), "status")
	made, key := leads.Token(api.CreateTokenRequest{}), filepath.Join(t.TempDir(), "key")
	leads.Afloat("backup", "keygen", "-o", key)
	leads.once("emergency stop is on", "stop", "--all", "--reason", "do not touch")
	leads.Kill()
	follows.takesOver()
	follows.once("wrote backup", "backup", "--to", key+".pub", "-o", key+".backup")
	leads.member(made, filepath.Join(t.TempDir(), "late"))
	restored := newWorldOn(t, func(dir string) { follows.once("restored ", "restore", "--key", key, "--state", dir, key+".backup") })
	restored.once("do not touch", "status", "-o", "wide")
}

// TestLastWordIsStop: a second stop outlasts a resume that a leader took when it was cut off.
func TestLastWordIsStop(t *testing.T) {
	c := longCluster(t)
	leads, follows := c.leader()
	leads.once("emergency stop is on", "stop", "--all", "--reason", "first")
	c.cut(leads, true)
	leads.once("other servers", "resume", "--all")
	follows.takesOver()
	follows.once("emergency stop is on", "stop", "--all", "--reason", "bad after all")
	c.cut(leads, false)
	follows.says("fleet.resume", "audit")
	follows.once("bad after all", "status", "-o", "wide")
}

// TestStopWithoutLeader holds when there is one again, though the last one is there to turn it down.
func TestStopWithoutLeader(t *testing.T) {
	c := longCluster(t)
	leads, follows := c.leader()
	follows.says(", leader", "status")
	c.nodes.Kill(0)
	c.nodes.Kill(1)
	if !polltest.Within(2*time.Minute, polltest.Interval, func() bool {
		return strings.Contains(fmt.Sprint(leads.Get(api.PathStatus, nil, nil)), "no server is currently the leader")
	}) {
		t.Fatal("it goes on leading without a store")
	}
	follows.once("saved the emergency stop", "stop", "--all", "--reason", "during the outage")
	leads.Kill()
	c.nodes.Start(0)
	follows.takesOver()
	follows.once("during the outage", "status", "-o", "wide")
	follows.says("during the outage", "audit")
}

// TestServerAddedAsPackaged: its package has started it once, and its name is a copy of the
// first one's. Hosts spread over both.
func TestServerAddedAsPackaged(t *testing.T) {
	if testing.Short() {
		t.Skip("runs five servers")
	}
	c := &cluster{t: t, nodes: natstest.StartNodes(t, 3), lines: map[*World][]*natstest.Line{}}
	c.a = c.add()
	for i := range 8 {
		c.a.Agent(fmt.Sprint("h", i))
	}
	next := newWorld(t)
	check(t, errors.Join(next.process.Process.Signal(syscall.SIGTERM), next.process.Wait()))
	for _, name := range []string{"identity.json", "node"} {
		check(t, exec.Command("cp", filepath.Join(c.a.Dir, "st", name), filepath.Join(next.Dir, "st")).Run())
	}
	next.args = append(next.args, "--nats", strings.Join(c.nodes.URLs(), ","))
	next.Start()
	var s api.Status
	polltest.Until(next.t, "hosts at the new server", func() bool {
		return next.Get(api.PathStatus, nil, &s) == nil && slices.ContainsFunc(s.Servers, func(p api.Peer) bool { return p.Node != s.Leader && p.Connected >= 3 })
	})
	if s.Epoch > 1 {
		t.Errorf("the lead has changed: epoch %d", s.Epoch)
	}
	c.a.Kill()
	next.takesOver()
	next.once("is intact", "audit", "--verify")
}

// nobody is a user without rights.
const nobody = 65534

// giveAway makes a state directory another user's, and returns a check that all of it still is.
func giveAway(t *testing.T, dir string) (still func()) {
	if os.Geteuid() != 0 {
		return func() {}
	}
	check(t, os.Chown(dir, nobody, nobody))
	return func() {
		t.Helper()
		check(t, filepath.Walk(dir, func(name string, info fs.FileInfo, err error) error {
			if err == nil && info.Sys().(*syscall.Stat_t).Uid != nobody {
				err = fmt.Errorf("%s is not the server's", name)
			}
			return err
		}))
	}
}
