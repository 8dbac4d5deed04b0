package cluster

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/durable"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// peers are the servers of a cluster, as each tells the others of itself.
type peers struct {
	since time.Time

	mu  sync.Mutex // guards all
	all map[string]peer
}

type peer struct {
	api.Peer
	seen time.Time
	site fleet.Selector // Gateway, read
}

const (
	peersSubject = "afloat.servers"
	// gone is when a server that says nothing counts as away, and forgotten when hosts are
	// no longer told of it.
	gone      = 5 * time.Second
	forgotten = time.Hour
	maxPeers  = 1000
)

func newPeers() *peers {
	return &peers{since: time.Now(), all: map[string]peer{}}
}

func (p *peers) follow(nc *nats.Conn) error {
	_, err := nc.Subscribe(peersSubject, func(m *nats.Msg) {
		var about api.Peer
		if json.Unmarshal(m.Data, &about) == nil {
			p.heard(about, time.Now())
		}
	})
	if err != nil {
		return fmt.Errorf("subscribe to the other servers: %w", err)
	}
	return nil
}

func (p *peers) heard(about api.Peer, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.all, func(_ string, was peer) bool { // its machine has rebooted
		return now.Sub(was.seen) > gone && slices.Equal(was.HTTPS, about.HTTPS)
	})
	site, err := fleet.ParseSelector(about.Gateway)
	if _, known := p.all[about.Node]; err == nil && (known || len(p.all) < maxPeers) {
		p.all[about.Node] = peer{about, now, site}
	}
}

func (p *peers) tell(nc *nats.Conn, about api.Peer) {
	p.heard(about, time.Now())
	if data, err := json.Marshal(about); err == nil {
		_ = nc.Publish(peersSubject, data) // it is said again
	}
}

// list is every server that was heard of lately.
func (p *peers) list(now time.Time) (out []peer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for node, one := range p.all {
		if now.Sub(one.seen) > forgotten {
			delete(p.all, node)
			continue
		}
		one.Away = now.Sub(one.seen) > gone
		out = append(out, one)
	}
	slices.SortFunc(out, func(a, b peer) int { return strings.Compare(a.Node, b.Node) })
	return out
}

// addresses are where a host may go: the gateways of its site while one is up, or else the servers that are none.
func (p *peers) addresses(host fleet.Labels, now time.Time) *wire.Servers {
	all, out := p.list(now), &wire.Servers{}
	near := slices.ContainsFunc(all, func(one peer) bool { return !one.site.All() && one.site.Matches(host) && now.Sub(one.seen) < alone })
	for _, one := range all {
		if one.site.All() != near && one.site.Matches(host) {
			out.HTTPS, out.NATS = append(out.HTTPS, one.HTTPS...), append(out.NATS, one.NATS...)
		}
	}
	return out
}

// self is what this server tells the others.
func (m *ClusterNode) self() api.Peer {
	https, nats := m.Addresses()
	return api.Peer{Node: m.relay.node, HTTPS: https, NATS: nats,
		Connected: m.NATS.Connections(), Version: m.cfg.Version, Gateway: m.cfg.Gateway.String(), Provider: m.cfg.HasProvider}
}

// NATSFor implements Topology.
func (m *ClusterNode) NATSFor(host fleet.Labels) []string {
	return m.peers.addresses(host, time.Now()).NATS
}

// JoinAt names all servers but gateways: any of them may be away by then.
func (m *ClusterNode) JoinAt() string {
	all := []string{m.URL()}
	for _, one := range m.peers.list(time.Now()) {
		if one.site.All() && len(one.HTTPS) > 0 && !slices.Contains(all, one.HTTPS[0]) {
			all = append(all, one.HTTPS[0])
		}
	}
	return strings.Join(all, ",")
}

// Others returns nil as long as this server may not know of all.
func (m *ClusterNode) Others(host fleet.Labels) *wire.Servers {
	if time.Since(m.peers.since) < 2*gone {
		return nil
	}
	servers := m.peers.addresses(host, time.Now())
	servers.Public = m.Public().URL
	return servers
}

// ServersFor implements Topology.
func (m *ClusterNode) ServersFor(host func() (fleet.Labels, error)) *wire.Servers {
	if labels, err := host(); err == nil {
		return m.Others(labels)
	}
	return nil
}

// HasProvider implements Topology.
func (m *ClusterNode) HasProvider() bool {
	return m.cfg.HasProvider || slices.ContainsFunc(m.peers.list(time.Now()), func(p peer) bool { return p.Provider })
}

// Describe implements Topology.
func (m *ClusterNode) Describe(v *api.Status) {
	v.Leader, v.Connected, v.Cluster = m.relay.node, 0, m.Trouble()
	for _, one := range m.peers.list(time.Now()) {
		if one.Away {
			one.Connected = 0 // they count where they have gone
		}
		if !one.Away && one.Gateway == "" && !one.Provider && m.HasProvider() {
			v.Cluster = cmp.Or(v.Cluster, "server "+one.Node+" has no --provider, unlike another server: it cannot replace machines while it is the leader")
		}
		v.Servers, v.Connected = append(v.Servers, one.Peer), v.Connected+one.Connected
	}
}

// processName tells this server from all others that run, also from one on a copy of its state
// directory or of its machine. One that was killed has the same again, and takes its own lease back.
func processName(dir *os.Root) (string, error) {
	node, err1 := nodeName(dir)
	boot, err2 := os.ReadFile("/proc/sys/kernel/random/boot_id")
	var at unix.Stat_t
	if err := errors.Join(err1, err2, unix.Stat(dir.Name(), &at)); err != nil {
		return "", err
	}
	return fmt.Sprintf("%s-%.4x", node, sha256.Sum256(fmt.Append(boot, at.Dev, at.Ino))), nil
}

// NodeFile has the name of a server. Only the state directories of servers that have run in a cluster have it.
const NodeFile = "node"

// nodeName is made once and stays with the state directory.
func nodeName(dir *os.Root) (string, error) {
	data, err := dir.ReadFile(NodeFile)
	if name := strings.TrimSpace(string(data)); err == nil && name != "" {
		return name, nil
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("read this server's name: %w", err)
	}
	name := strings.ToLower(rand.Text()[:12])
	return name, durable.WriteIn(dir, NodeFile, []byte(name+"\n"), 0o600)
}
