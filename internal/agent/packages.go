package agent

import (
	"context"
	"encoding/json"

	"github.com/afloat-project/afloat/internal/model/wire"
)

// followPackages keeps the list of pending updates current until ctx ends.
func (a *Agent) followPackages(ctx context.Context) {
	if a.o.Packages == nil {
		return
	}
	a.host.AwaitStartup(ctx)
	running, err := a.o.Machine.Kernel()
	if err != nil {
		a.o.Log.Warn("cannot list pending updates", "err", err)
		return
	}
	a.o.Packages.Follow(ctx, a.o.Timing.Look, running.Release, a.host.Stopped)
}

// addUpdates completes a report. It has the list only if the server asked for it. A report that is
// too large would not be delivered at all, so the list displaces its left-out updates, and may itself have to wait.
func (a *Agent) addUpdates(r *wire.Report) {
	if a.o.Packages == nil {
		return
	}
	all := a.o.Packages.PendingAfter(a.host.Journal.State.Plan)
	if !a.sendUpdates {
		all.List = nil
	}
	if r.Updates = all; all.List == nil && len(all.LeftOut) == 0 {
		return
	}
	for _, less := range []wire.Updates{all, {List: all.List}, {LeftOut: all.LeftOut}, {}} {
		r.Updates.List, r.Updates.LeftOut = less.List, less.LeftOut
		data, _ := json.Marshal([]wire.Report{*r, a.head()}) // a report always encodes
		if len(data) < wire.MaxMessage {
			return
		}
	}
}
