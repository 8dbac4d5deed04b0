package catalog

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/task"
	"github.com/afloat-project/afloat/internal/model/advisory"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/advisories"
	"github.com/afloat-project/afloat/internal/server/attention"
)

// AdvisoryTimer imports advisory data from some sources at an interval. Each source is imported alone,
// so that one that fails stops no other.
type AdvisoryTimer struct {
	Sources []string
	Every   time.Duration
	Service *UpdateService
	// Import stores data as an operator's import does.
	Import func(context.Context, audit.Actor, *advisory.Data, bool) ([]api.AdvisoryFeed, error)

	mu     sync.Mutex // guards states
	states map[string]sourceState
}

// sourceState is the outcome of the attempts since the server began to lead.
type sourceState struct {
	// worked is when the last one succeeded, on the wall clock, or zero.
	worked time.Time
	// failure is the error of the last one, or "".
	failure string
}

// Run refreshes the sources until ctx ends. After a failure it tries again sooner.
func (t *AdvisoryTimer) Run(ctx context.Context) {
	due, pauses := map[string]time.Time{}, map[string]time.Duration{}
	for len(t.Sources) > 0 {
		for _, source := range t.Sources {
			if time.Now().Before(due[source]) {
				continue
			}
			if t.attempt(ctx, source) {
				due[source], pauses[source] = time.Now().Add(t.Every), 0
			} else {
				pauses[source] = min(max(2*pauses[source], retryAfter), t.Every)
				due[source] = time.Now().Add(pauses[source])
			}
		}
		if !task.Sleep(ctx, time.Until(slices.MinFunc(slices.Collect(maps.Values(due)), time.Time.Compare))) {
			return
		}
	}
}

// attempt refreshes one source, records the outcome, and reports whether it succeeded.
func (t *AdvisoryTimer) attempt(ctx context.Context, source string) bool {
	err := t.refresh(ctx, source)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.states == nil {
		t.states = map[string]sourceState{}
	}
	if err == nil {
		t.states[source] = sourceState{worked: t.Service.Clock.Wall()}
	} else if ctx.Err() == nil {
		t.states[source] = sourceState{t.states[source].worked, wire.Line(err.Error(), maxText)}
		t.Service.Log.Warn("cannot refresh the advisory data; retrying", "err", err)
	}
	return err == nil
}

func (t *AdvisoryTimer) refresh(ctx context.Context, source string) error {
	var loader advisories.Loader
	if err := loader.Add(ctx, source, t.Service.Clock.Wall()); err != nil {
		return err
	}
	data, warnings, err := loader.Data(t.Service.Clock.Wall())
	if err == nil {
		data = t.Service.Current().Newer(data)
	}
	if err == nil && len(data.All()) > 0 {
		_, err = t.Import(ctx, audit.ServerActor(), data, false)
	}
	name, _ := advisories.Name(source) // Add has accepted it
	if err != nil {
		return fmt.Errorf("import %s: %w", name, err)
	}
	if len(warnings) > 0 && len(data.All()) > 0 {
		t.Service.Log.Warn("left out a part of the advisory data", "source", name, "warnings", warnings)
	}
	return nil
}

// Alerts returns one for each source that fails, and that has not worked for a day or since the server started.
func (t *AdvisoryTimer) Alerts() (alerts []api.Alert) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, source := range t.Sources {
		s := t.states[source]
		if s.failure == "" || !s.worked.IsZero() && t.Service.Clock.Wall().Sub(s.worked) < failingAfter {
			continue
		}
		name, _ := advisories.Name(source) // the server's start has accepted it
		alerts = append(alerts, attention.AdvisoriesFailed(name, s.failure, s.worked))
	}
	return alerts
}
