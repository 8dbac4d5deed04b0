package commands

import (
	"context"
	"log/slog"

	"github.com/afloat-project/afloat/internal/base/clock"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/server/auditlog"
	"github.com/afloat-project/afloat/internal/server/catalog"
	"github.com/afloat-project/afloat/internal/server/identity"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/preview"
	"github.com/afloat-project/afloat/internal/server/query"
)

// Config is what a Desk uses.
type Config struct {
	Loop     loop.Writer
	Submit   func(context.Context, state.Command) (id string, err error) // returns once the record is stored
	Queries  *query.Service
	Planner  *preview.Planner
	Identity *identity.Manager
	Bundles  *catalog.BundleService
	Auditor  auditlog.Auditor
	Reverts  *RevertSetting
	Alone    policy.Amount // how many hosts one operator may change without a second one
	Clock    *clock.Clock
	Log      *slog.Logger
}

// Desk takes operators' orders. It is safe for concurrent use.
type Desk struct {
	loop     loop.Writer
	submit   func(context.Context, state.Command) (id string, err error)
	queries  *query.Service
	planner  *preview.Planner
	identity *identity.Manager
	bundles  *catalog.BundleService
	auditor  auditlog.Auditor
	reverts  *RevertSetting
	alone    policy.Amount
	clock    *clock.Clock
	log      *slog.Logger
}

// New returns a Desk.
func New(c Config) *Desk {
	return &Desk{
		loop: c.Loop, submit: c.Submit, queries: c.Queries, planner: c.Planner, identity: c.Identity, bundles: c.Bundles, auditor: c.Auditor,
		reverts: c.Reverts, alone: c.Alone, clock: c.Clock, log: c.Log,
	}
}
