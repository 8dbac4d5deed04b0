package server

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/server/cluster"
	"github.com/afloat-project/afloat/internal/server/store"
)

// At most so many events, and so many changes of hosts, lie between two snapshots.
const (
	snapshotEvery   = 1000
	snapshotChanges = 500_000
)

// apply adds an acknowledged event to the state. An entry that begins an epoch decides nothing.
func (o *owner) apply(e store.Event) error {
	if e.Record == nil {
		return nil
	}
	o.pending = append(o.pending, decided{o.history.Last + 1, *e.Record})
	for _, m := range e.Record.Moves {
		o.changes += len(m.Hosts)
	}
	o.server.History.Decided(o.fleetAt(e.Record.At), *e.Record)
	o.server.Reports.Decided(o.fleetAt(e.Record.At), *e.Record)
	if c := e.Record.Command; c != nil && c.Acceptance != nil {
		defer func() { o.server.Reports.SetAcceptances(o.state.AcceptanceHistory()) }()
	}
	if o.checkRecord != nil {
		return o.checkRecord(o.state, o.view, *e.Record, func() error { return o.state.Apply(*e.Record) })
	}
	return o.state.Apply(*e.Record)
}

// decided is an applied decision and its place in the log.
type decided struct {
	seq    uint64
	record state.Record
}

// audited hands what was applied over to the audit trail.
func (o *owner) audited() {
	for _, d := range o.pending {
		o.server.recorder.NoteDecision(d.seq, d.record)
	}
	o.pending = nil
}

// turn begins what is next to be done, one thing at a time: the store is asked
// beside the owner, which answers hosts from the acknowledged state meanwhile and
// decides nothing new.
func (o *owner) turn(ctx context.Context, now time.Time) error {
	if now.Sub(o.looked) > overslept {
		o.log.Warn("server process was suspended or stalled; waiting for hosts to report again", "for", now.Sub(o.looked))
		o.server.Reports.Gap(o.looked, now)
		o.view.Listen(now)
	} else if o.server.deaf.Swap(false) {
		o.log.Warn("server overloaded: messages from hosts were dropped, so some may wrongly appear offline")
		o.view.Listen(now)
	}
	o.looked = now
	o.hosts.Vouch(now)
	o.hosts.ProbeMachines(now)
	o.sweep()
	o.date(now)
	o.view.Brake(o.server.Stopped() != nil, o.server.clock.At(o.server.brake.Freed()))
	o.hosts.SaveReports(now)
	o.compareUsage(now)
	_ = o.safely(func() { o.postIfDue(now, false) }) // other shards hold while this one posts nothing
	switch hold := o.server.storeHold(); {
	case o.busy:
	case hold != "":
		o.held = hold
		o.deny()
	case o.history.Unsettled != nil:
		o.request(ctx, o.history.Read(), o.settled)
	case !o.history.Leads():
		o.append(ctx, store.Event{At: now}, o.leads)
	case o.raise(ctx, now), o.copy(ctx):
	case o.server.recorder.Behind():
		o.held = "writes to the audit log are lagging"
	default:
		return o.decide(ctx, now)
	}
	return nil
}

// request asks the store for something beside the owner. What the answer comes to
// runs in the owner's goroutine, and then done, if that was no error.
func (o *owner) request(ctx context.Context, io func(context.Context) func() error, done func()) {
	o.busy, o.requested = true, time.Now()
	go func() {
		answer := io(ctx)
		o.answers <- func() error {
			o.busy = false
			err := answer()
			if err == nil {
				done()
			}
			return err
		}
	}()
}

// append stores an event; done runs after it was applied.
func (o *owner) append(ctx context.Context, e store.Event, done func()) {
	data, err := o.history.Encode(e)
	if err != nil { // hosts go on being answered, and a later decision may be another one
		o.held = "cannot store a decision: " + err.Error()
		o.log.Error("cannot store a decision; all rollouts are held", "err", err)
		o.deny()
		return
	}
	o.request(ctx, o.history.Write(data, e.Before), func() {
		o.held, o.failing = "", time.Time{}
		done()
		o.audited()
	})
}

// decide carries out what an operator wants, or else what follows from what is
// known, and saves a snapshot when there is nothing to do.
func (o *owner) decide(ctx context.Context, now time.Time) error {
	r := o.continueAside(ctx, now)
	undecided := func() bool { return r.Empty() && o.aside == nil }
	if undecided() {
		r = o.suspendRestored(now)
	}
	if undecided() {
		r = o.fulfil(now)
	}
	if undecided() && !o.prepare(now) {
		return nil
	}
	if undecided() && o.server.Stopped() == nil {
		r = o.nextRecord(now)
	}
	switch {
	case o.aside != nil:
		return nil
	case r.Empty() && !o.failing.IsZero(): // does it take anything again?
		o.append(ctx, store.Event{At: now}, func() {})
		return nil
	case r.Empty():
		o.held = ""
		_ = o.safely(func() { o.postIfDue(now, true) })
		_ = o.safely(func() { o.hosts.Nudge(o.upcoming.Refresh(o.view.Last(o.state, now))...) })
		o.snapshot(ctx)
		return nil
	}
	o.append(ctx, store.Event{At: r.At, Record: &r, Before: o.archives(r)}, func() {
		o.logRecord(r)
		o.meter.Admitted(o.state, r)
		o.hosts.Nudge(r.Hosts()...)
		o.nudgeForRefresh(r)
		o.grant(r)
	})
	return nil
}

// leads begins to sign with the epoch that has begun in the log.
func (o *owner) leads() {
	o.epoch, o.permits = o.history.Epoch, permits{issued: map[string]issued{}}
	o.hosts.NudgeAll()
}

// settled: the log was read after an append whose outcome was not known.
func (o *owner) settled() {
	o.log.Info("store is available again", "held", o.held)
	o.held = ""
	o.audited()
	o.hosts.NudgeAll() // orders that were stored without our knowing
}

// holdDeciding stops all deciding until the store answers. Hosts keep what they have:
// they get the acknowledged orders and no permits. What is no trouble of the
// store is returned: a deposed leader must end, and so must a broken state.
func (o *owner) holdDeciding(err error, now time.Time) error {
	switch {
	case err == nil || errors.Is(err, context.Canceled): // the server ends
		return nil
	case errors.Is(err, store.ErrLaterEpoch) || o.history.Unsettled == nil:
		return err
	case o.failing.IsZero() || o.server.dir.Hangs() || o.server.storeHold() != "":
		o.failing = now
	case now.Sub(o.failing) >= cluster.GiveUp:
		return fmt.Errorf("exiting: writes to the store have failed for %s, and only a restart reopens it (is the disk full?): %w", humanize.Duration(cluster.GiveUp), err)
	}
	o.held = "cannot write to the store: " + err.Error()
	o.log.Error("cannot store a decision; all rollouts are held", "err", err)
	o.deny()
	return nil
}

// snapshot stores the state when enough has changed, so that a start replays little. It is
// encoded beside the owner, which applies nothing until that is done.
func (o *owner) snapshot(ctx context.Context) {
	if o.history.Last < o.saved+o.every && o.changes < snapshotChanges {
		return
	}
	if o.server.exposure.Imported() {
		o.state.DropPeriods()
	}
	snap, before, encode := store.Snapshot{Seq: o.history.Last}, o.whole, o.state.Snapshot
	o.saved, o.changes = snap.Seq, 0 // one try: the log holds everything anyway
	o.request(ctx, func(ctx context.Context) func() error {
		var err error
		if snap.Data, err = encode(); err == nil {
			err = o.server.keep(ctx, snap, before)
		}
		return func() error {
			if err != nil {
				o.log.Warn("cannot save a snapshot", "err", err)
				return nil
			}
			o.whole = snap.Seq
			return nil
		}
	}, func() {})
}

// keep stores a snapshot beside the one before it, and drops the events that both
// cover: nobody reads them any more. What a snapshot covers must be in the audit
// trail, for a start audits only what is behind it.
func (s *Server) keep(ctx context.Context, snap store.Snapshot, before uint64) error {
	ctx, cancel := context.WithTimeout(ctx, store.RequestLimit)
	defer cancel()
	if err := s.recorder.Flush(ctx); err != nil {
		return err
	}
	if err := s.store.SaveSnapshot(ctx, snap, before); err != nil {
		return err
	}
	return s.store.Events.Trim(ctx, before)
}

// logRecord logs what was decided, after it was stored. Waves are numbered from 1.
func (o *owner) logRecord(r state.Record) {
	for _, c := range r.Changes {
		o.log.Info("rollout state changed", "rollout", c.Rollout, "phase", c.Phase, "reason", c.Reason, "hold", c.Hold)
	}
	for _, w := range r.Waves {
		o.log.Info("wave "+string(w.What), "rollout", w.Rollout, "wave", w.Wave+1, "verdict", w.Verdict, "why", w.Why)
	}
	for _, m := range r.Moves {
		o.log.Info("hosts changed phase", "rollout", m.Rollout, "wave", m.Wave+1, "to", m.To, "hosts", len(m.Hosts), "reason", m.Reason)
	}
	for _, c := range r.Crashes {
		o.log.Warn("host crashed", "host", c.Host, "kind", c.Kind, "rollout", c.Patched, "also", c.Also)
	}
	for _, a := range r.Adopts {
		if a.Departed {
			o.log.Info("an offline host gave its place in a wave to another", "host", a.Host)
			continue
		}
		o.log.Warn("host is ahead of the store; adopted its current state", "host", a.Host, "generation", a.Generation, "live", a.Live)
	}
}
