package server

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/task"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/loop"
)

// aside is a decision that reads every host, such as the start of a run. In a large fleet it has three stages:
//
//  1. Each turn copies some hosts of the inventory.
//  2. Another goroutine decides on that copy.
//  3. The next turn stores the record.
//
// The loop takes reports and answers queries throughout, but decides nothing else. The state therefore
// stays as it is, and needs no copy.
type aside struct {
	wish *wish // nil for an attempt of the scheduler
	seq  uint64
	// advanced is when the last step or stage ended.
	began, advanced time.Time

	rest   []fleet.HostID // not copied yet
	copied []*inventory.HostStatus

	decided bool
	record  state.Record
	err     error
}

// asideKeeps is how long a copy or its result may lie idle, as during a backup, before it is too old to use.
const asideKeeps = 5 * time.Second

func (o *owner) needsCopy() bool { return len(o.view.ByID) > o.inPlace }

func (o *owner) beginAside(w *wish, now time.Time) {
	ids := o.view.Hosts()
	o.aside = &aside{wish: w, seq: o.state.Seq(), began: now, advanced: now, rest: ids, copied: make([]*inventory.HostStatus, 0, len(ids))}
	o.preparing = true
}

// dropAside has the decision made again: a command goes back in the queue, and the scheduler forgets its attempt.
func (o *owner) dropAside() {
	switch a := o.aside; {
	case a == nil:
	case a.wish != nil:
		o.wishes = slices.Insert(o.wishes, 0, a.wish)
	case !a.record.Empty():
		o.scheduler = command.Scheduler{}
	}
	o.aside = nil
}

// continueAside does the next step, and returns the record after the last. It is empty until then, and if nothing follows.
func (o *owner) continueAside(ctx context.Context, now time.Time) state.Record {
	switch a := o.aside; {
	case a == nil:
	case a.seq != o.state.Seq() || now.Sub(a.advanced) > asideKeeps:
		o.dropAside()
	case len(a.rest) > 0:
		a.copyStep(o.view.Inventory)
		a.advanced, o.preparing = now, true
	case !a.decided && a.wish != nil && command.AwaitsShards(o.view.Inventory, a.wish.command.Parsed, now):
		o.dropAside()
	case !a.decided:
		o.decideAside(ctx, a, now)
	case a.wish != nil:
		o.aside = nil
		if !o.turnsDown(a.wish) && o.accept(a.wish, a.err) {
			return a.record
		}
	case a.record.Empty(): // another policy may be due already, and would leave no turn for snapshots and shards
		o.aside, o.schedulerRests = nil, now.Add(max(tickEvery, now.Sub(a.began)))
	case o.server.Stopped() != nil:
		o.dropAside()
	default:
		o.aside = nil
		return a.record
	}
	return state.Record{}
}

func (a *aside) copyStep(v *inventory.Inventory) {
	part := a.rest[:min(len(a.rest), loop.HostsPerStep)]
	a.rest = a.rest[len(part):]
	copies := make([]inventory.HostStatus, len(part))
	for i, id := range part {
		if h := v.Host(id); h != nil {
			copies[i] = *h
			a.copied = append(a.copied, &copies[i])
		}
	}
}

// decideAside starts the second stage. The loop is busy until its end, so nothing else uses the scheduler.
func (o *owner) decideAside(ctx context.Context, a *aside, now time.Time) {
	s, v, hosts := o.state.Shared(), o.view.CopyWithoutHosts(), a.copied
	a.copied = nil
	o.request(ctx, func(context.Context) func() error {
		var record state.Record
		var refused error
		panicked := task.Recover(o.log, func() {
			v.SetHosts(slices.DeleteFunc(hosts, func(h *inventory.HostStatus) bool {
				_, revoked := v.Revoked[h.ID]
				return revoked
			}))
			if a.wish == nil {
				record = o.scheduler.Next(s, v, now)
			} else {
				record, refused = command.Do(s, v, a.wish.command, now)
			}
		})
		return func() error {
			a.decided, a.record, a.err, a.advanced = true, record, cmp.Or(panicked, refused), o.server.clock.Now()
			return nil
		}
	}, func() {})
}
