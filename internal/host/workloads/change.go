package workloads

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/host/pkgdb"
	"github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/signals"
)

// queuedStop is how long after afloat's last step systemd may begin a stop that the step has asked for.
const queuedStop = 2 * time.Minute

// changeTo returns the function that describes the change for each workload of a product. It asks the host each
// question at most once. What cannot be found out counts as untouched.
func (c *Checker) changeTo(ctx context.Context, p product, q signals.Query) func(origin) change {
	database := pkgdb.Database{Root: c.Root, Format: pkgdb.FormatOf(c.Root), Ask: c.Ask}
	changesAny := func(names []string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return slices.Contains(q.Changed, name) })
	}
	owners := sync.OnceValue(func() []string {
		byFile, _ := database.Owners(ctx, c.programsOf(p.name))
		return slices.Concat(slices.Collect(maps.Values(byFile))...)
	})
	common := change{Query: q, now: time.Now()}
	common.replacesPrograms = func() bool { return len(q.Changed) > 0 && changesAny(owners()) }
	common.replacesDependencies = sync.OnceValue(func() bool {
		relations, _ := database.Relations(ctx)
		return changesAny(relations.Closure(owners()))
	})
	stops := map[string]func() []unit.Stop{}
	return func(was origin) change {
		if stops[was.Daemon] == nil {
			stops[was.Daemon] = sync.OnceValue(func() []unit.Stop { return c.stopsOf(ctx, was, q) })
		}
		own := common
		own.stops = stops[was.Daemon]
		return own
	}
}

// stopsOf returns the stops of a workload's daemon from before the drain until the end of afloat's last step.
func (c *Checker) stopsOf(ctx context.Context, was origin, q signals.Query) []unit.Stop {
	if was.Daemon == "" {
		return nil
	}
	until := q.Since
	if !q.InRotation {
		until = until.Add(queuedStop)
	}
	all, _ := unit.Stops(ctx, c.Ask, was.Daemon, was.Seen)
	return slices.DeleteFunc(all, func(s unit.Stop) bool { return s.Began.After(until) })
}
