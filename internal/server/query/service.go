package query

import (
	"context"
	"log/slog"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/clock"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/server/auditlog"
	"github.com/afloat-project/afloat/internal/server/catalog"
	"github.com/afloat-project/afloat/internal/server/cluster"
	"github.com/afloat-project/afloat/internal/server/edge"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/hosthistory"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/reports"
	"github.com/afloat-project/afloat/internal/server/scope"
	"github.com/afloat-project/afloat/internal/server/store"
	"github.com/afloat-project/afloat/internal/server/view"
)

// Config is what a Service uses.
type Config struct {
	Loop          loop.Reader
	Throttle      *edge.QueryThrottle
	Store         *store.Store
	Recorder      *auditlog.Recorder
	Reports       *reports.Service
	History       *hosthistory.Service
	Exposure      *reports.Journal
	Feeds         *catalog.FeedService
	CVEs          func() *cve.Data
	HostAlerts    func(context.Context) ([]api.Alert, error) // about the identity of hosts
	ServerAlerts  func(context.Context) []api.Alert          // for administrators only
	Keys          *enrol.Identity
	Lease         *store.Lease
	Topology      cluster.Topology
	Edge          *edge.Edge
	Brake         *cluster.EmergencyStop
	RevertDefault func() api.RevertChoice
	Shard         plan.Name
	Version       string
	Clock         *clock.Clock
	Log           *slog.Logger
}

// Service answers queries. It is safe for concurrent use.
type Service struct {
	loop          loop.Reader
	throttle      *edge.QueryThrottle
	store         *store.Store
	recorder      *auditlog.Recorder
	reports       *reports.Service
	history       *hosthistory.Service
	exposure      *reports.Journal
	feeds         *catalog.FeedService
	cves          func() *cve.Data
	hostAlerts    func(context.Context) ([]api.Alert, error)
	serverAlerts  func(context.Context) []api.Alert
	keys          *enrol.Identity
	lease         *store.Lease
	topology      cluster.Topology
	edge          *edge.Edge
	brake         *cluster.EmergencyStop
	revertDefault func() api.RevertChoice
	shard         plan.Name
	version       string
	clock         *clock.Clock
	log           *slog.Logger

	etas     view.Cache[forecast[explain.Rest, explain.ETA]]
	outlooks view.Cache[forecast[explain.Owing, explain.Outlook]]
	follows  map[string]*followed // by rollout: see follow
}

// New returns a Service.
func New(c Config) *Service {
	return &Service{
		loop: c.Loop, throttle: c.Throttle, store: c.Store, recorder: c.Recorder, reports: c.Reports, history: c.History, exposure: c.Exposure,
		feeds: c.Feeds, cves: c.CVEs, hostAlerts: c.HostAlerts, serverAlerts: c.ServerAlerts, keys: c.Keys, lease: c.Lease, topology: c.Topology,
		edge: c.Edge, brake: c.Brake, revertDefault: c.RevertDefault, shard: c.Shard, version: c.Version, clock: c.Clock, log: c.Log,
		follows:  map[string]*followed{},
		etas:     view.Cache[forecast[explain.Rest, explain.ETA]]{Life: forecastLife, Clock: c.Clock.Now},
		outlooks: view.Cache[forecast[explain.Owing, explain.Outlook]]{Life: forecastLife, Clock: c.Clock.Now},
	}
}

// only selects one rollout for loop.Reader.WithIndex.
func only(id string) func(*rollout.Rollout) bool {
	return func(r *rollout.Rollout) bool { return r.ID == id }
}

// allIn selects the rollouts in the context's scope.
func allIn(ctx context.Context) func(*rollout.Rollout) bool {
	return func(r *rollout.Rollout) bool { return scope.Of(ctx).Covers(r.Policy.Select) }
}
