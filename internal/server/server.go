package server

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/afloat-project/afloat/internal/base/clock"
	"github.com/afloat-project/afloat/internal/base/quota"
	"github.com/afloat-project/afloat/internal/base/task"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/auditlog"
	"github.com/afloat-project/afloat/internal/server/catalog"
	"github.com/afloat-project/afloat/internal/server/cluster"
	"github.com/afloat-project/afloat/internal/server/edge"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/hosthistory"
	"github.com/afloat-project/afloat/internal/server/metrics"
	"github.com/afloat-project/afloat/internal/server/notify"
	"github.com/afloat-project/afloat/internal/server/outbound"
	"github.com/afloat-project/afloat/internal/server/reports"
	"github.com/afloat-project/afloat/internal/server/statedir"
	"github.com/afloat-project/afloat/internal/server/store"
	"github.com/afloat-project/afloat/internal/server/view"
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

// Server decides for the fleet. Open makes it, Run runs it, Close ends it. Of several
// servers only the one that leads has it: see Leaders.
type Server struct {
	*edge.Edge
	// Queries limits read requests.
	Queries edge.QueryThrottle
	// Updates stores advisory data and the ages of package versions.
	Updates       *catalog.UpdateService
	AdvisoryTimer *catalog.AdvisoryTimer
	// Feeds follows publishers' feeds.
	Feeds *catalog.FeedService
	// Reports records the fleet's history, and calculates reports from it.
	Reports *reports.Service
	// History records what changed on each host.
	History *hosthistory.Service

	topology cluster.Topology
	cfg      Config
	log      *slog.Logger
	dir      *statedir.Dir
	identity *enrol.Identity
	fleet    *nats.Conn // to the hosts
	store    *store.Store
	desk     *enrol.Desk
	uses     *enrol.Uses
	lease    *store.Lease
	recorder *auditlog.Recorder
	kernels  *Listener
	meeting  sync.Mutex // held while a host without an agent is looked up, or let in
	revoking sync.Mutex // held while NATS is told of those that no longer belong here
	changing sync.Mutex // held while a host or a bundle changes, so that the owner hears of it in the store's order
	// changingKey is held while an API key is changed, so that tightening it cannot undo its revocation.
	changingKey sync.Mutex
	sweeping    sync.Mutex // held during SweepHosts, guards purged
	purged      time.Time  // when removed hosts were last deleted
	owner       *owner
	clock       *clock.Clock
	deaf        atomic.Bool // hosts sent more than the server could take, since the last turn
	etas        view.Cache[forecast[explain.Rest, explain.ETA]]
	outlooks    view.Cache[forecast[explain.Owing, explain.Outlook]]
	follows     map[string]*followed // by rollout: see follow
	brake       *cluster.EmergencyStop
	cves        atomic.Pointer[cve.Data]
	briefing    atomic.Pointer[notify.Briefing]
	exposure    *reports.Journal
	shard       *cluster.Syncer
	silences    silences
	joining     joinOrder

	work   chan func(*owner) // for the owner; unbuffered: whoever asks waits
	ready  chan struct{}     // closed once hosts are answered
	ending chan error        // see Ending
	ended  chan struct{}     // closed when Run begins to end

	legacySocket atomic.Bool // see SocketHasLegacyRights

	lifetimes lifetimes
	restoring atomic.Bool // see AwaitRestore

	unknown     enrol.UnknownHosts
	lastRestore restoreHistory // does not change after Open
	readmitted  bool           // a host has returned since the last sweep; guarded by sweeping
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
		clock: cmp.Or(cfg.clock, clock.New()), follows: map[string]*followed{},
		work: make(chan func(*owner)), ready: make(chan struct{}), ending: make(chan error, 1), ended: make(chan struct{})}
	s.etas.Life, s.etas.Clock, s.outlooks.Life, s.outlooks.Clock = forecastLife, s.clock.Now, forecastLife, s.clock.Now
	s.shard = cluster.New(cluster.SyncerConfig{Shard: s.cfg.Shard, Board: s.cfg.Board, Identity: s.identity.Name(), Now: s.clock.Now, Log: s.log})
	return s
}

// restore rebuilds what the owner keeps in memory.
func (s *Server) restore(ctx context.Context, lease *store.Lease) (err error) {
	s.lease = lease
	if err := s.topology.Resources().SyncKeys(ctx, nil); err != nil {
		return err
	}
	if s.kernels, err = Listen(s.cfg.Console, s.identity.OrdersKey().Seed(), s.log); err != nil {
		return err
	}
	if s.brake, err = s.topology.OpenStop(ctx); err != nil {
		return err
	}
	if err := s.store.SettleTokens(ctx); err != nil {
		return err
	}
	if err := s.loadKeys(ctx); err != nil {
		return err
	}
	if err := s.loadSocketRights(ctx); err != nil {
		return err
	}
	if s.recorder, err = auditlog.Open(ctx, s.store.Audit, s.log); err != nil {
		return err
	}
	if err := s.recorder.CheckHead(ctx, s.dir.Root); err != nil {
		return err
	}
	if err := s.recorder.KeepIntents(ctx, s.dir.Root); err != nil {
		return err
	}
	if err := s.tellRegistry(ctx); err != nil {
		return err
	}
	s.History = hosthistory.New(hosthistory.Config{Files: s.store, Hosts: s, Clock: s.clock, Log: s.log, Retention: s.cfg.HistoryRetention, Epoch: lease.Epoch()})
	s.owner, err = newOwner(ctx, s)
	return err
}

// tellRegistry puts on record what the disk had lost of hosts, tokens and the like.
func (s *Server) tellRegistry(ctx context.Context) error {
	for _, bucket := range slices.Sorted(maps.Keys(s.store.Mended)) {
		if err := s.tellMended(ctx, strings.ToLower(strings.TrimPrefix(bucket, "AFLOAT_")), s.store.Mended[bucket]); err != nil {
			return err
		}
	}
	return nil
}

// tellMended puts on record that the second copy had what the disk damaged.
func (s *Server) tellMended(ctx context.Context, what string, entries int) error {
	s.log.Error("repaired damaged data in the store from its second copy; check the disk", "what", what, "entries", entries)
	return s.recorder.Record(ctx, audit.Entry{Who: audit.ServerActor(), What: "store.mended", Target: what, When: time.Now().UTC(), Outcome: audit.Done,
		Reason: fmt.Sprintf("damaged on disk; entries restored from the second copy: %d", entries)})
}

// Run answers hosts until ctx ends or the lease is lost. It returns the cause.
// Call it once.
func (s *Server) Run(ctx context.Context) error {
	ctx, stop := context.WithCancelCause(ctx)
	context.AfterFunc(ctx, func() { close(s.ended) }) // Run waits for some who wait for the owner
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop(nil)
	wg.Go(func() { stop(s.topology.Resources().KeepLease(ctx, s.lease)) })
	wg.Go(func() { stop(s.watchStorage(ctx)) })
	wg.Go(func() { s.brake.Run(ctx, s.fleet, s.recorder.Record, s.log) })
	for _, w := range append(s.cfg.Witnesses, auditlog.OwnWitness(s.dir.Root)) {
		wg.Go(func() { s.recorder.Testify(ctx, s.identity.OrdersKey, w) })
	}
	wg.Go(func() { task.Supervise(ctx, s.log, s.measure) })
	wg.Go(func() { task.Supervise(ctx, s.log, s.measureErrorBudgets) })
	wg.Go(func() { task.Supervise(ctx, s.log, s.keepSilences) })
	wg.Go(func() { task.Supervise(ctx, s.log, s.exposure.Run) })
	wg.Go(func() { task.Supervise(ctx, s.log, s.Updates.Run) })
	wg.Go(func() { task.Supervise(ctx, s.log, s.AdvisoryTimer.Run) })
	wg.Go(func() { task.Supervise(ctx, s.log, s.sweepHosts) })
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
		wg.Go(func() { s.followWithdrawals(ctx) })
	}
	for _, to := range s.cfg.Notify {
		wg.Go(func() {
			task.Supervise(ctx, s.log, func(ctx context.Context) { notify.Run(ctx, s.notifierConfig(to)) })
		})
	}
	routes := s.topology.Routes(s.lease.Term(), cluster.Handlers{Report: s.onReport, Orders: s.onOrders, Beats: s.noteBeats, Refused: s.recorder.Refused})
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
	s.desk = enrol.NewDesk(s.identity, s.store, s.uses, func(reg enrol.Registration) []string { return s.topology.NATSFor(s.labelsOf(reg)) })
	s.desk.Repeatable = s.cfg.RepeatableIDs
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
