package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/edge"
	"github.com/afloat-project/afloat/internal/server/statedir"
	"github.com/afloat-project/afloat/internal/server/store"
)

// Topology is everything that differs between a standalone server and one of a cluster.
type Topology interface {
	// Resources returns the listeners, state directory and store of this process.
	Resources() *Base
	// OpenStop reads the emergency stop.
	OpenStop(ctx context.Context) (*EmergencyStop, error)
	// Routes returns the subjects on which the leader of a term receives hosts' messages.
	Routes(term uint64, h Handlers) []edge.Route
	// Begin makes the leader reachable. What it starts in wg runs until ctx ends.
	Begin(ctx context.Context, wg *sync.WaitGroup, lease *store.Lease, refused func(audit.Entry)) error
	// Reconcile passes on other leaders' late writes until ctx ends.
	Reconcile(ctx context.Context, r Reconciler)
	// End releases what lasts only as long as the leader.
	End()

	// Revoke disconnects and blocks hosts by their nkeys. revoked is the whole list.
	Revoke(revoked map[string]time.Time) error
	// JoinAt returns where a host may join, as afloat-agent takes it.
	JoinAt() string
	// NATSFor returns where a host that has just joined connects.
	NATSFor(host fleet.Labels) []string
	// Others returns the servers to name in a host's orders, nil for no change.
	Others(host fleet.Labels) *wire.Servers
	// ServersFor is Others for a host that renews its credentials, and may know only servers that are gone.
	ServersFor(host func() (fleet.Labels, error)) *wire.Servers
	// Crowded reports whether the host that asked with this reply subject should move to another of its servers.
	Crowded(reply string, its *wire.Servers) bool
	// HasProvider reports whether any server has a program that makes machines.
	HasProvider() bool
	// Describe fills in the servers and their connections.
	Describe(v *api.Status)

	// Save stores a small document for the next leader, and Load reads it, nil if there is none.
	Save(name string, data []byte) error
	Load(name string) ([]byte, error)
	// SaveSessions and LoadSessions do the same for the web UI's sessions, if those outlast a leader.
	SaveSessions(ctx context.Context, lease *store.Lease, data []byte) error
	LoadSessions(ctx context.Context) ([]byte, error)
}

// Handlers are how the leader takes messages. The sender is verified and within its quota.
type Handlers struct {
	Report, Orders func(ctx context.Context, sender fleet.HostID, m *nats.Msg)
	Beats          func(context.Context, map[fleet.HostID]wire.Beat)
	Refused        func(audit.Entry)
	// Arrived learns of a request for orders before it is queued, and must not block.
	Arrived func(sender fleet.HostID)
}

// announcing returns the route of requests for orders with a call of Arrived for each that it will answer.
func (h Handlers) announcing(r edge.Route) edge.Route {
	r.Queuing = func(m *nats.Msg) {
		if id, err := wire.SubjectHost(m.Subject); err == nil {
			h.Arrived(id)
		}
	}
	return r
}

// Config configures a Topology. server.Config describes the fields.
type Config struct {
	edge.Config
	Dir, Version             string
	Cluster                  *store.Cluster
	Gateway                  fleet.Selector
	Shard                    plan.Name
	LeaveShards, HasProvider bool
}

// Base is what a server process has in either topology.
type Base struct {
	*edge.Edge
	Dir     *statedir.Dir
	Store   *store.Store
	Storage *nats.Conn // to the store
	Fleet   *nats.Conn // to the hosts
	cfg     Config
	log     *slog.Logger
}

// Resources implements Topology.
func (b *Base) Resources() *Base { return b }

// open locks the state directory, has check accept it, and starts the embedded NATS server.
func (b *Base) open(cfg Config, check func() error) (err error) {
	b.cfg, b.log = cfg, cfg.Log
	if b.Dir, err = statedir.Load(cfg.Dir); err != nil {
		return err
	}
	if err = check(); err == nil {
		b.Edge, err = edge.Open(cfg.Config, b.Dir.Identity, b.Dir.JetStream())
	}
	if err != nil {
		b.Dir.Close()
	}
	return err
}

func (b *Base) close(conns ...*nats.Conn) {
	for _, nc := range conns {
		if nc != nil {
			nc.Close()
		}
	}
	b.NATS.Close()
	b.Dir.Close()
}

// claimShard refuses to run the store of a shard as anything else: its hosts would start
// without a look at the others. With keep it notes which shard that is from now on.
func (b *Base) claimShard(ctx context.Context, keep bool) error {
	was, err := b.Store.Kept(ctx, "shard")
	switch {
	case err != nil || string(was) == string(b.cfg.Shard):
		return err
	case len(was) > 0 && !b.cfg.LeaveShards:
		return problem.WithHint(fmt.Errorf("this server's data belongs to shard %s of a larger fleet", was),
			"start with --shard %s, or with --shard none to make it a separate fleet; a different shard needs its own state directory and NATS account", was)
	case keep:
		return b.Store.Keep(ctx, "shard", []byte(b.cfg.Shard))
	}
	return nil
}

func elsewhere(id fleet.HostID, reply string) audit.Entry {
	return audit.Entry{Who: audit.HostActor(string(id)), What: "host.reply", Target: reply, Reason: "the host asked for a reply outside its own inbox"}
}
