package catalog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/clock"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/model/advisory"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/standing"
	"github.com/afloat-project/afloat/internal/server/store"
)

// UpdatesConfig connects a Service to its server.
type UpdatesConfig struct {
	Files store.Files
	Clock *clock.Clock
	Log   *slog.Logger
	// InLoop runs a function in the event loop. After an error, the function may still be running.
	InLoop func(context.Context, func(*inventory.Inventory)) error
	// Audited runs an operator's action, and adds its outcome to the audit log.
	Audited func(ctx context.Context, who audit.Actor, what, target string, action func() (string, error)) error
}

// UpdateService belongs to the server that leads.
type UpdateService struct {
	UpdatesConfig
	// loadAttempts is how often Run may still try to read the first-seen times before it replaces them.
	loadAttempts int

	mu         sync.Mutex // held during an import
	advisories *advisory.Data
}

// OpenUpdates loads the stored data into v, before the event loop starts. A server also runs without that
// data: versions then count as new, and reports warn that advisories are missing.
func OpenUpdates(ctx context.Context, cfg UpdatesConfig, v *inventory.Inventory) *UpdateService {
	s := &UpdateService{UpdatesConfig: cfg}
	file, err := s.Files.LoadUpdateFile(ctx, store.Advisories)
	if err == nil {
		s.advisories, err = advisory.Decode(bytes.NewReader(file))
	}
	if err != nil && !errors.Is(err, store.ErrNotFound) {
		s.Log.Error(`cannot load the advisory data; run "afloat updates import"`, "err", err)
	}
	v.Updates.Advisories = s.advisories
	seen, err := s.loadFirstSeen(ctx)
	if err != nil {
		s.loadAttempts = maxLoadAttempts
	}
	v.Updates.RestoreFirstSeen(seen)
	return s
}

// Import stores advisory data, and returns all that the server then has. Feeds that d lacks are
// kept, unless replace is set.
func (s *UpdateService) Import(ctx context.Context, who audit.Actor, d *advisory.Data, replace bool) ([]api.AdvisoryFeed, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ctx = context.WithoutCancel(ctx) // the store and the inventory must agree
	err := s.Audited(ctx, who, "updates.import", "", func() (string, error) {
		merged, err := s.merge(d, replace)
		if err != nil {
			return "", err
		}
		file, err := merged.Encode()
		if err == nil { // the limits apply to the sum, and the next start must be able to read it
			_, err = advisory.Decode(bytes.NewReader(file))
		}
		if err != nil {
			return "", problem.RefuseAs(reason.InvalidRequest, "add --replace to discard the server's current data", "cannot import the advisories: %v", err)
		}
		if err := s.Files.SaveUpdateFile(ctx, store.Advisories, file); err != nil {
			return "", err
		}
		s.advisories = merged
		names := make([]string, len(d.Feeds))
		for i, f := range d.Feeds {
			names[i] = fmt.Sprintf("%s of %s", f.Key, humanize.Date(f.Date))
		}
		return humanize.List(names, 10, len(names)), s.InLoop(ctx, func(v *inventory.Inventory) { v.Updates.SetAdvisories(merged) })
	})
	return standing.Feeds(s.advisories, s.Clock.Wall()), err
}

// Current returns the advisory data, or nil.
func (s *UpdateService) Current() *advisory.Data {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.advisories
}

func (s *UpdateService) merge(d *advisory.Data, replace bool) (*advisory.Data, error) {
	for _, f := range d.Feeds {
		if f.Date.After(s.Clock.Wall().Add(24 * time.Hour)) {
			return nil, problem.RefuseAs(reason.InvalidRequest, "check the clocks of the server and of the machine that wrote the file",
				"cannot import the advisories: the data for %s is dated %s, which is in the future", f.Key, humanize.Date(f.Date))
		}
	}
	if replace {
		return d, nil
	}
	merged, err := s.advisories.Merge(d)
	if err != nil {
		return nil, problem.RefuseAs(reason.OutdatedData, "add --replace to discard all of the server's advisory data first", "cannot import the advisories: %v", err)
	}
	return merged, nil
}
