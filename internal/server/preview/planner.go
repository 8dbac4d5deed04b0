package preview

import (
	"context"
	"log/slog"

	"github.com/afloat-project/afloat/internal/base/clock"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/cluster"
	"github.com/afloat-project/afloat/internal/server/contact"
	"github.com/afloat-project/afloat/internal/server/hosthistory"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/metrics"
	"github.com/afloat-project/afloat/internal/server/query"
	"github.com/afloat-project/afloat/internal/server/refusal"
)

// Config is what a Planner uses.
type Config struct {
	Loop            loop.Reader
	Queries         *query.Service
	Watcher         *metrics.Watcher
	History         *hosthistory.Service
	Brake           *cluster.EmergencyStop
	Shard           plan.Name
	Alone           policy.Amount // how many hosts one operator may change without a second one
	HasProvider     bool
	HasPrometheus   bool
	HasAlertmanager bool
	Clock           *clock.Clock
	Log             *slog.Logger
}

// Planner makes previews. It is safe for concurrent use.
type Planner struct {
	loop            loop.Reader
	queries         *query.Service
	watcher         *metrics.Watcher
	history         *hosthistory.Service
	brake           *cluster.EmergencyStop
	shard           plan.Name
	alone           policy.Amount
	hasProvider     bool
	hasPrometheus   bool
	hasAlertmanager bool
	clock           *clock.Clock
	log             *slog.Logger
}

// New returns a Planner.
func New(c Config) *Planner {
	return &Planner{
		loop: c.Loop, queries: c.Queries, watcher: c.Watcher, history: c.History, brake: c.Brake, shard: c.Shard, alone: c.Alone,
		hasProvider: c.HasProvider, hasPrometheus: c.HasPrometheus, hasAlertmanager: c.HasAlertmanager, clock: c.Clock, log: c.Log,
	}
}

// ReadPolicy reads a policy. That is not done in the event loop, as hosts wait for that.
func (s *Planner) ReadPolicy(c *state.Command) error {
	if err := command.Read(c); err != nil {
		return refusal.From(err)
	}
	if c.Parsed == nil {
		return nil
	}
	return s.CheckConfigured(c.Parsed)
}

// CheckConfigured refuses a policy that needs a service which the server lacks.
func (s *Planner) CheckConfigured(p *policy.Policy) error {
	if p.Target.Action == policy.Replace && !s.hasProvider {
		return refusal.New(reason.NotConfigured, "restart the server with --provider PROGRAM", "cannot start rollout: the policy replaces hosts, but the server has no provider program to create machines")
	}
	if p.HasErrorBudget() && p.ErrorBudget.Query != "" && !s.hasPrometheus {
		return refusal.New(reason.NotConfigured, "restart the server with --prometheus URL", "cannot start rollout: the policy has a query in errorBudget, but the server has no Prometheus URL")
	}
	if len(p.LoadQueries()) > 0 && !s.hasPrometheus {
		return refusal.New(reason.NotConfigured, "restart the server with --prometheus URL", "cannot start rollout: a budget has a loadQuery, but the server has no Prometheus URL")
	}
	if p.Silence.Enabled() && !s.hasAlertmanager {
		return refusal.New(reason.NotConfigured, "restart the server with --alertmanager URL", "cannot start rollout: the policy silences alerts, but the server has no Alertmanager URL")
	}
	for _, m := range p.Gate.Metrics {
		switch {
		case m.Query != "" && !s.hasPrometheus:
			return refusal.New(reason.NotConfigured, "restart the server with --prometheus URL", "cannot start rollout: the policy has a query in gate.metrics, but the server has no Prometheus URL")
		case len(m.Alerts) > 0 && !s.hasAlertmanager:
			return refusal.New(reason.NotConfigured, "restart the server with --alertmanager URL", "cannot start rollout: the policy has alerts in gate.metrics, but the server has no Alertmanager URL")
		}
	}
	return nil
}

// RequiresSecondPerson reports whether the server limits what one operator may change alone.
func (s *Planner) RequiresSecondPerson() bool { return !s.alone.Zero() }

// ExceedsAlone reports whether a selector matches more hosts than one operator may change alone.
func (s *Planner) ExceedsAlone(ctx context.Context, hosts fleet.Selector) (bool, error) {
	if !s.RequiresSecondPerson() {
		return false, nil
	}
	selected, err := s.loop.WalkSelected(ctx, hosts, func(*loop.Fleet, *contact.Host) {})
	if err != nil {
		return false, err
	}
	return loop.Look(ctx, s.loop, func(f *loop.Fleet) (bool, error) {
		return command.ExceedsAlone(f.Inventory, s.alone, selected), nil
	})
}
