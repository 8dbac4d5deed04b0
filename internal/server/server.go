package server

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/afloat-project/afloat/internal/server/settings"

	"github.com/nats-io/nats.go"

	"github.com/afloat-project/afloat/internal/base/clock"
	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/base/quota"
	"github.com/afloat-project/afloat/internal/base/task"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/auditlog"
	"github.com/afloat-project/afloat/internal/server/catalog"
	"github.com/afloat-project/afloat/internal/server/cluster"
	"github.com/afloat-project/afloat/internal/server/commands"
	"github.com/afloat-project/afloat/internal/server/contact"
	"github.com/afloat-project/afloat/internal/server/edge"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/hosthistory"
	"github.com/afloat-project/afloat/internal/server/identity"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/metrics"
	"github.com/afloat-project/afloat/internal/server/notify"
	"github.com/afloat-project/afloat/internal/server/outbound"
	"github.com/afloat-project/afloat/internal/server/preview"
	"github.com/afloat-project/afloat/internal/server/query"
	"github.com/afloat-project/afloat/internal/server/replace"
	"github.com/afloat-project/afloat/internal/server/reports"
	"github.com/afloat-project/afloat/internal/server/statedir"
	"github.com/afloat-project/afloat/internal/server/store"
)

// Config of a server.
type Config struct {
	Dir string // state directory, 0750 with everything but the socket closed to the group
	// NATSListen is HOST:PORT for the hosts' connections.
	NATSListen string
	// Advertise are the names and addresses under which hosts reach this
	// server; they go into its certificate and into the replies to joins.
	Advertise []string
	// Public is how browsers reach the server.
	Public edge.Public
	// Publishers, if any, are the only keys whose bundles enter the catalog.
	// Hosts check for themselves against the keys pinned on them.
	Publishers []ed25519.PublicKey
	// Rate is how many hosts may start in a time over all rollouts together;
	// zero means no bound.
	Rate policy.Rate
	// Alone is how many hosts a rollout may concern that one person lets go; zero means any.
	Alone policy.Amount
	// PrivateMetrics makes /metrics require an API key that reads all hosts.
	PrivateMetrics bool
	// Slots are how many hosts of a FleetLock group may reboot at once; 1 for one that is not here.
	Slots map[string]int
	// Provider is the program that makes the machines which replace hosts, "" for none.
	Provider string
	// Witnesses keep the heads of the audit chain.
	Witnesses []auditlog.Witness
	// Console is HOST:PORT for the logs of kernels, "" for none.
	Console string
	// Metrics is the store that answers the metrics of policies, nil for none.
	Metrics *metrics.Store
	// Alerts is the Alertmanager that they may ask for alerts, nil for none.
	Alerts *metrics.Alerts
	// Unmanaged are the monitored machines whose alerts and series hold no rollout.
	Unmanaged metrics.Unmanaged
	// FeedHTTP are the settings for downloading feeds.
	FeedHTTP outbound.Settings
	// Advisories are the files and URLs from which advisory data is imported, every AdvisoriesEvery.
	Advisories      []string
	AdvisoriesEvery time.Duration
	// HistoryRetention is how long the changes of hosts are kept, or 0 for the default.
	HistoryRetention time.Duration
	// Notify are told what rollouts come to.
	Notify []notify.Channel
	// Reach says how the destinations are reached that an administrator adds later. It has no credentials for them.
	Reach notify.Options
	// Cluster keeps everything durable, for several servers; nil for this one alone.
	Cluster *store.Cluster
	// Gateway selects the hosts of a site, if this server is there for them alone and never leads.
	Gateway fleet.Selector
	// Shard is the part of a larger fleet that the hosts are, "" for none, and Board where its shards meet.
	Shard plan.Name
	Board store.Cluster
	// LeaveShards lets hosts that were a shard be a fleet of their own.
	LeaveShards bool
	// RepeatableIDs is for simulated fleets: see enrol.Desk.Repeatable.
	RepeatableIDs bool
	Version       string
	Log           *slog.Logger

	clock *clock.Clock // nil for the machine's
	// strangers measures what addresses ask for, nil for the usual meter.
	strangers *quota.Meter
}

// RefusedError is a request that was understood and turned down.
type RefusedError = problem.RefusedError

// Server decides for the fleet. Open makes it, Run runs it, Close ends it. Of several
// servers only the one that leads has it: see Leaders.
type Server struct {
	// What the web and the simulations call are the methods of these subsystems.
	*edge.Edge
	loop.Reader
	*identity.Manager
	*catalog.BundleService
	*query.Service
	*preview.Planner
	*commands.Desk
	*metrics.Watcher
	*replace.Registry

	// Queries limits read requests.
	Queries edge.QueryThrottle
	// Updates stores advisory data and the ages of package versions.
	Updates       *catalog.UpdateService
	AdvisoryTimer *catalog.AdvisoryTimer
	// Settings has the sources of advisories and the destinations for notifications.
	Settings *settings.Service
	// Feeds follows publishers' feeds.
	Feeds *catalog.FeedService
	// Reports records the fleet's history, and calculates reports from it.
	Reports *reports.Service
	// History records what changed on each host.
	History *hosthistory.Service

	topology cluster.Topology
	cfg      Config
	log      *slog.Logger
	clock    *clock.Clock
	dir      *statedir.Dir
	identity *enrol.Identity
	fleet    *nats.Conn // to the hosts
	store    *store.Store
	lease    *store.Lease
	recorder *auditlog.Recorder
	auditor  auditlog.Auditor
	kernels  *contact.Listener
	brake    *cluster.EmergencyStop
	exposure *reports.Journal
	shard    *cluster.Syncer

	owner   *owner
	mailbox *loop.Mailbox
	loop    loop.Writer
	ready   chan struct{} // closed once hosts are answered
	ending  chan error    // see Ending

	deaf      atomic.Bool            // hosts sent more than the server could take, since the last turn
	restoring atomic.Bool            // see AwaitRestore
	faults    atomic.Pointer[Faults] // nil except in a simulated server
}

// Open opens a standalone server: it makes the state directory ready, starts the embedded
// NATS server, takes the lease and rebuilds the state. Hosts cannot connect before Run.
func Open(ctx context.Context, cfg Config) (*Server, error) {
	standalone, lease, err := cluster.OpenStandalone(ctx, cfg.topology())
	if err != nil {
		return nil, fmt.Errorf("open server: %w", err)
	}
	s := newServer(cfg, standalone)
	if err := s.restore(ctx, lease); err != nil {
		s.Close()
		return nil, fmt.Errorf("open server: %w", err)
	}
	return s, nil
}

func newServer(cfg Config, t cluster.Topology) *Server {
	base := t.Resources()
	s := &Server{Edge: base.Edge, topology: t, cfg: cfg, log: cfg.Log, dir: base.Dir, identity: base.Dir.Identity, fleet: base.Fleet, store: base.Store,
		clock: cmp.Or(cfg.clock, clock.New()), ready: make(chan struct{}), ending: make(chan error, 1)}
	s.mailbox = loop.NewMailbox(&s.Queries, s.clock, s.log)
	s.loop = s.mailbox.Writer()
	s.Reader = s.loop.Reader
	s.shard = cluster.New(cluster.SyncerConfig{Shard: s.cfg.Shard, Board: s.cfg.Board, Identity: s.identity.Name(), Now: s.clock.Now, Log: s.log})
	return s
}

// Run answers hosts until ctx ends or the lease is lost. It returns the cause.
// Call it once.
func (s *Server) Run(ctx context.Context) error {
	ctx, stop := context.WithCancelCause(ctx)
	context.AfterFunc(ctx, s.mailbox.End) // Run waits for some who wait for the owner
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop(nil)
	wg.Go(func() { stop(s.topology.Resources().KeepLease(ctx, s.lease)) })
	wg.Go(func() { stop(s.watchStorage(ctx)) })
	wg.Go(func() { s.brake.Run(ctx, s.fleet, s.recorder.Record, s.log) })
	for _, w := range append(s.cfg.Witnesses, auditlog.OwnWitness(s.dir.Root)) {
		wg.Go(func() { s.recorder.Testify(ctx, s.identity.OrdersKey, w) })
	}
	wg.Go(func() { s.Watch(ctx) })
	wg.Go(func() { task.Supervise(ctx, s.log, s.exposure.Run) })
	wg.Go(func() { task.Supervise(ctx, s.log, s.Updates.Run) })
	wg.Go(func() { task.Supervise(ctx, s.log, s.AdvisoryTimer.Run) })
	wg.Go(func() { task.Supervise(ctx, s.log, s.Manager.Run) })
	wg.Go(func() { s.Feeds.Run(ctx) })
	wg.Go(func() { task.Supervise(ctx, s.log, s.Reports.Run) })
	wg.Go(func() { task.Supervise(ctx, s.log, s.History.Run) })
	faulted := func(id fleet.HostID, text string) {
		_ = tell(ctx, s, func(o *owner) { o.view.Said(id, inventory.Words{Text: text, At: s.clock.Now()}) }) // else the server ends
	}
	wg.Go(func() { _ = task.Recover(s.log, func() { s.kernels.Run(ctx, faulted) }) })
	wg.Go(func() { s.topology.Reconcile(ctx, s.reconciler()) })
	if s.cfg.Shard != "" {
		wg.Go(func() { s.syncShards(ctx) })
		wg.Go(func() { s.FollowWithdrawals(ctx) })
	}
	wg.Go(func() { s.Settings.Run(ctx) })
	routes := s.topology.Routes(s.lease.Term(), cluster.Handlers{Report: s.onReport, Orders: s.onOrders, Beats: s.noteBeats, Refused: s.recorder.Refused, Arrived: s.brake.Arrived})
	unsubscribe, err := edge.Subscribe(ctx, s.fleet, routes, &s.deaf, s.log)
	if err != nil {
		return fmt.Errorf("run server: %w", err)
	}
	defer unsubscribe()
	wg.Go(func() { s.recorder.Run(ctx) })
	wg.Go(func() {
		if err := s.replaceHosts(ctx); err != nil {
			stop(err)
		}
	})
	wg.Go(func() { stop(s.owner.run(ctx)) })
	if err := s.begin(ctx, &wg); err != nil {
		return fmt.Errorf("run server: %w", err)
	}
	s.log.Info("server is the leader", "epoch", s.lease.Epoch(), "hosts", s.NATSAddr())
	<-ctx.Done()
	s.ending <- context.Cause(ctx)
	return task.Cause(ctx)
}

// begin lets hosts in, or tells the other servers who leads now.
func (s *Server) begin(ctx context.Context, wg *sync.WaitGroup) error {
	defer close(s.ready)
	return s.topology.Begin(ctx, wg, s.lease, s.recorder.Refused)
}

// Ending gives the cause as soon as Run begins to end. Run may then take for as
// long as the disk hangs.
func (s *Server) Ending() <-chan error { return s.ending }

// Ready is closed once hosts can connect.
func (s *Server) Ready() <-chan struct{} { return s.ready }

// Close releases everything. Call it after Run has returned.
func (s *Server) Close() {
	s.kernels.Close()
	s.topology.End()
}

// replaceHosts has the provider make the machines that rollouts want, until ctx ends.
func (s *Server) replaceHosts(ctx context.Context) error {
	if s.cfg.Provider == "" || s.cfg.clock != nil { // a simulation makes its own machines
		return nil
	}
	if err := replace.MigrateJobs(ctx, s.dir.Root, s.lease.KeepJob); err != nil {
		return fmt.Errorf("resume unfinished replacements: %w", err)
	}
	r := replace.Replacer{Fleet: s.Registry, Provider: replace.Program(s.cfg.Provider), Lease: s.lease, Log: s.log}
	r.Run(ctx)
	return nil
}

// PrivateMetrics reports whether /metrics requires an API key.
func (s *Server) PrivateMetrics() bool { return s.cfg.PrivateMetrics }
