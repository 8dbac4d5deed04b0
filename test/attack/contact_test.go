package attack

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/client"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/base/porttest"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/store/natstest"
)

func (a *Agent) contact() client.Contact {
	return client.LoadContact(a.Folder.State, client.Identity{})
}

// useWebSocket makes an agent's first connection a WebSocket, as if a firewall kept it from the NATS ports.
func (a *Agent) useWebSocket(t *testing.T, closedPort string) {
	id, err := client.LoadIdentity(a.Folder.State)
	check(t, err)
	id.NATS = []string{"tls://" + closedPort}
	check(t, errors.Join(id.Store(a.Folder.State), os.Remove(filepath.Join(a.Folder.State, "contact.json"))))
}

// useServer makes an agent connect first to the nth of the servers that it knows, counted in a circle.
func (a *Agent) useServer(t *testing.T, n int) {
	id, err := client.LoadIdentity(a.Folder.State)
	check(t, err)
	id.NATS = []string{slices.Sorted(slices.Values(id.NATS))[n%len(id.NATS)]}
	check(t, id.Store(a.Folder.State))
}

// offlineAfter is when the server counts a host as offline.
const offlineAfter = 2 * time.Minute

// connectionStates counts agents by their last route, their latest error, and whether they have recent orders.
func connectionStates(agents []*Agent) (text string) {
	localPort := regexp.MustCompile(`:\d+->`)
	counts := map[string]int{}
	for _, a := range agents {
		c, state := a.contact(), "recent orders"
		if time.Since(c.Last) > offlineAfter {
			state = "no orders for " + offlineAfter.String()
		}
		causes := strings.Split(localPort.ReplaceAllString(c.Error, "->"), "; ")
		slices.Sort(causes) // each agent has its own order of routes
		counts[strings.TrimSuffix(fmt.Sprintf("%s, last connected to %s: %s", state, c.Route, strings.Join(causes, "; ")), ": ")]++
	}
	for _, state := range slices.Sorted(maps.Keys(counts)) {
		text += fmt.Sprintf("cluster:   %d hosts with %s\n", counts[state], state)
	}
	return text
}

// awaitAllOrders fails the test unless every agent gets new orders. The limit covers an agent that has to leave a server.
func awaitAllOrders(t *testing.T, agents []*Agent) {
	t.Helper()
	start := time.Now()
	all := polltest.Within(6*time.Minute, time.Second, func() bool {
		return !slices.ContainsFunc(agents, func(a *Agent) bool { return a.contact().Last.Before(start) })
	})
	states := connectionStates(agents)
	fmt.Print(states)
	if !all {
		t.Errorf("some hosts get no orders although all faults are over:\n%s", states)
	}
}

// TestClusterConnections pins each of two servers to one NATS node.
func TestClusterConnections(t *testing.T) {
	if os.Getenv("AFLOAT_CLUSTER") == "" {
		t.Skip("make cluster runs it")
	}
	nodes := natstest.StartNodes(t, 3)
	leader := newWorldOn(t, func(string) {}, "--nats", nodes.URLs()[0])
	follower := newWorldOn(t, func(dir string) {
		check(t, errors.Join(os.MkdirAll(dir, 0o700), os.Link(filepath.Join(leader.Dir, "st", "identity.json"), filepath.Join(dir, "identity.json"))))
	}, "--nats", nodes.URLs()[2])
	ports := []string{"tls://" + leader.flag("--listen-nats"), "tls://" + follower.flag("--listen-nats")}
	joinFollower := func(name string, nats ...string) *Agent {
		a, err := agentIn(filepath.Join(leader.Dir, name))
		check(t, err)
		token := leader.Token(api.CreateTokenRequest{Mode: api.ModeAct}).Token
		var id client.Identity
		polltest.Until(t, name+" to join", func() bool {
			id, err = agent.Join(t.Context(), agent.JoinOptions{Folder: a.Folder, Server: "https://" + follower.flag("--listen"), Token: token,
				Settings: agent.Settings{Name: name, Ceiling: fleet.ModeAct}})
			return err == nil
		})
		id.NATS, a.ID = nats, id.Host
		check(t, errors.Join(id.Store(a.Folder.State), os.Remove(filepath.Join(a.Folder.State, "contact.json"))))
		return a
	}
	connected := func(want int) func() bool {
		return func() bool {
			var s api.Status
			return leader.Get(api.PathStatus, nil, &s) == nil && s.Connected == want
		}
	}

	// A follower serves the WebSocket itself, and closes it when the leader revokes the host.
	socket := joinFollower("socket", "tls://"+porttest.Addr(t))
	leader.Run(socket)
	polltest.Until(t, "orders through the WebSocket", func() bool { return strings.HasPrefix(socket.contact().Route, "https:") })
	polltest.Until(t, "the host to be connected", connected(1))
	t.Log(leader.Afloat("host", "revoke", string(socket.ID), "--reason", "test"))
	polltest.Until(t, "the revoked host to be disconnected", connected(0))
	socket.Stop()

	// A server whose NATS node has lost its peers is still connected, so it keeps its hosts and answers their pings.
	stuck := joinFollower("stuck", ports...)
	stuck.change = func(o *agent.Options) { o.Timing.Silence = 3 * time.Second }
	for stuck.contact().Route != ports[1] { // the agent picks a server at random
		if stuck.Stop != nil {
			stuck.Stop()
			check(t, os.Remove(filepath.Join(stuck.Folder.State, "contact.json")))
		}
		leader.Run(stuck)
		polltest.Until(t, "orders", func() bool { return !stuck.contact().Last.IsZero() })
	}
	nodes.Cut(2, true)
	cut := time.Now()
	polltest.Until(t, "orders from the other server", func() bool {
		c := stuck.contact()
		return c.Last.After(cut) && !strings.Contains(c.Route, follower.flag("--listen-nats")) && !strings.Contains(c.Route, follower.flag("--listen"))
	})
}
