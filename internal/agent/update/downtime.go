package update

import (
	"context"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/model/restart"
)

// Downtime returns how long the services that ran before an update have been down since a time. It leaves out those
// that someone else has stopped, and those that start on demand and have merely ended.
func (u *Updater) Downtime(ctx context.Context, of converge.InstalledSet, since time.Time, touched, ignored []string) []restart.Outage {
	t, err := u.store.get(of.Tx)
	if err != nil || u.Outages == nil {
		return nil
	}
	names := slices.DeleteFunc(slices.Concat(t.Active, touched), func(name string) bool { return slices.Contains(ignored, name) })
	all, err := u.Outages(ctx, names, since)
	if err != nil && ctx.Err() == nil {
		u.Log.Warn("cannot tell how long services were down", "err", err)
	}
	return slices.DeleteFunc(all, func(o restart.Outage) bool {
		return o.Lasts && !slices.Contains(t.Running, o.Unit) && !slices.Contains(touched, o.Unit)
	})
}

// Unpacked returns how many packages of some work the package manager has unpacked since a time, how many it has, and the last one.
func (u *Updater) Unpacked(ctx context.Context, work []converge.Work, since time.Time) (done, total int, last string) {
	names, _ := u.Names(work) // the step reports the error
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	database, _ := u.Database()
	times, _ := database.InstalledSince(ctx, since) // rpm may wait for its transaction
	for _, name := range names {
		if at, unpacked := times[name]; unpacked {
			if done++; at.After(times[last]) {
				last = name
			}
		}
	}
	return done, len(names), last
}
