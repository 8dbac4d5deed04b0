package server

import (
	"context"
	"errors"

	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/cluster"
	"github.com/afloat-project/afloat/internal/server/edge"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/store"
)

func (cfg Config) topology() cluster.Config {
	return cluster.Config{Dir: cfg.Dir, Version: cfg.Version, Cluster: cfg.Cluster, Gateway: cfg.Gateway, Shard: cfg.Shard, LeaveShards: cfg.LeaveShards,
		HasProvider: cfg.Provider != "",
		Config:      edge.Config{NATSListen: cfg.NATSListen, Advertise: cfg.Advertise, Public: cfg.Public, Log: cfg.Log, Strangers: cfg.strangers}}
}

// JoinCluster connects a node to cfg.Cluster. Run it with Leaders.
func JoinCluster(ctx context.Context, cfg Config) (*cluster.ClusterNode, error) {
	return cluster.JoinCluster(ctx, cfg.topology())
}

// Leaders makes a Server each time that the node takes the lease, and passes it to lead, which calls its Run.
func Leaders(cfg Config, node *cluster.ClusterNode, lead func(context.Context, *Server) error) func() cluster.Leader {
	return func() cluster.Leader {
		s := newServer(cfg, node)
		return cluster.Leader{Restore: s.restore, Run: func(ctx context.Context) error { return lead(ctx, s) }, Close: s.Close}
	}
}

// reconciler reloads a host or bundle by storing it unchanged.
func (s *Server) reconciler() cluster.Reconciler {
	return cluster.Reconciler{
		DropKnown: func(ctx context.Context, hosts map[fleet.HostID]enrol.Registration, bundles map[bundle.Digest]store.BundleState) error {
			return errors.Join(tell(ctx, s, func(o *owner) { o.hosts.DropKnown(hosts) }), s.DropKnownBundles(ctx, bundles))
		},
		ReloadHost: func(ctx context.Context, id fleet.HostID) error {
			return s.ChangeHost(ctx, id, func(*enrol.Registration) {})
		},
		ReloadBundle: s.ReloadBundle,
	}
}

// JoinAt returns where a host may join, as afloat-agent takes it.
func (s *Server) JoinAt() string { return s.topology.JoinAt() }

// KeepSessions keeps who is signed in to the pages, for the next server to lead.
func (s *Server) KeepSessions(ctx context.Context, data []byte) error {
	return s.topology.SaveSessions(ctx, s.lease, data)
}

// Sessions is what KeepSessions has kept, nil for nothing.
func (s *Server) Sessions(ctx context.Context) ([]byte, error) { return s.topology.LoadSessions(ctx) }
