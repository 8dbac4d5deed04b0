package server

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/auditlog"
	"github.com/afloat-project/afloat/internal/server/commands"
	"github.com/afloat-project/afloat/internal/server/contact"
	"github.com/afloat-project/afloat/internal/server/hosthistory"
	"github.com/afloat-project/afloat/internal/server/identity"
	"github.com/afloat-project/afloat/internal/server/store"
)

// restore rebuilds what the owner keeps in memory.
func (s *Server) restore(ctx context.Context, lease *store.Lease) (err error) {
	s.lease = lease
	if err := s.topology.Resources().SyncKeys(ctx, nil); err != nil {
		return err
	}
	if s.kernels, err = contact.Listen(s.cfg.Console, s.identity.OrdersKey().Seed(), s.log); err != nil {
		return err
	}
	if s.brake, err = s.topology.OpenStop(ctx); err != nil {
		return err
	}
	if err := s.store.SettleTokens(ctx); err != nil {
		return err
	}
	reverts, err := commands.LoadRevertSetting(ctx, s.store)
	if err != nil {
		return err
	}
	legacySocket, err := identity.LoadSocketRights(ctx, s.store, s.dir)
	if err != nil {
		return err
	}
	if s.recorder, err = auditlog.Open(ctx, s.store.Audit, s.log); err != nil {
		return err
	}
	if err := s.recorder.CheckHead(ctx, s.dir.Root); err != nil {
		return err
	}
	if err := s.recorder.KeepIntents(ctx, s.dir.Root); err != nil {
		return err
	}
	if err := s.tellRegistry(ctx); err != nil {
		return err
	}
	s.auditor = auditlog.Auditor{Recorder: s.recorder, Failures: s.store.Failures, Hold: s.storeHold}
	s.History = hosthistory.New(hosthistory.Config{Files: s.store, Hosts: s, Clock: s.clock, Log: s.log, Retention: s.cfg.HistoryRetention, Epoch: lease.Epoch()})
	s.owner = newOwner(s)
	if err := s.owner.loadState(ctx); err != nil {
		return err
	}
	if err := s.openHosts(ctx, legacySocket); err != nil {
		return err
	}
	if err := s.openServices(ctx); err != nil {
		return err
	}
	s.openForOperators(reverts)
	return s.topology.Revoke(s.owner.hosts.RevokedKeys())
}

// tellRegistry puts on record what the disk had lost of hosts, tokens and the like.
func (s *Server) tellRegistry(ctx context.Context) error {
	for _, bucket := range slices.Sorted(maps.Keys(s.store.Mended)) {
		if err := s.tellMended(ctx, strings.ToLower(strings.TrimPrefix(bucket, "AFLOAT_")), s.store.Mended[bucket]); err != nil {
			return err
		}
	}
	return nil
}

// tellMended puts on record that the second copy had what the disk damaged.
func (s *Server) tellMended(ctx context.Context, what string, entries int) error {
	s.log.Error("repaired damaged data in the store from its second copy; check the disk", "what", what, "entries", entries)
	return s.recorder.Record(ctx, audit.Entry{Who: audit.ServerActor(), What: "store.mended", Target: what, When: time.Now().UTC(), Outcome: audit.Done,
		Reason: fmt.Sprintf("damaged on disk; entries restored from the second copy: %d", entries)})
}

func newOwner(s *Server) *owner {
	o := &owner{
		server: s, store: s.store, log: s.log, epoch: s.lease.Epoch(), view: index.NewView(),
		permits: permits{issued: map[string]issued{}}, every: snapshotEvery, inPlace: indexStep, answers: make(chan func() error, 1),
	}
	o.view.Limit(s.cfg.Rate)
	o.view.Metrics = map[string][]gate.Metric{} // not known yet, also for rollouts that run already
	o.view.ErrorBudgets, o.view.Loads = map[string]gate.Reading{}, plan.Loads{}
	o.view.Archive()
	if s.cfg.Shard != "" {
		o.view.Beside(*s.shard.Board())
	}
	return o
}

// loadState rebuilds the state from the newest snapshot that is whole and the
// events behind it, and begins this leader's epoch in the log.
func (o *owner) loadState(ctx context.Context) error {
	err := o.rebuild(ctx, o.store.Short)
	if errors.Is(err, store.ErrLost) && !o.store.Short {
		err = o.rebuild(ctx, true)
	}
	if err != nil {
		return fmt.Errorf("rebuild state: %w", err)
	}
	for _, d := range o.pending { // what a crash kept out of the audit
		for _, e := range auditlog.EntriesOf(d.seq, d.record) {
			if err := o.server.recorder.Record(ctx, e); err != nil {
				return err
			}
		}
	}
	o.pending = nil
	if err := o.server.clock.Start(o.server.dir.Root, o.state.At()); err != nil {
		return err
	}
	o.looked = o.server.clock.Now()
	o.calendar.Ahead = o.server.clock.Ahead()
	o.view.Dated(o.calendar)
	o.view.Vague(o.server.clock.Since())
	if o.history.Seen >= o.epoch { // the disk lost the record of the epochs, not the log
		if o.epoch, err = o.server.lease.Raise(ctx, o.history.Seen); err != nil {
			return err
		}
	}
	return o.history.Lead(ctx, o.epoch, o.looked)
}

// rebuild reads the state from the disk. A damaged log is mended first.
func (o *owner) rebuild(ctx context.Context, damaged bool) error {
	if err := o.loadSnapshot(ctx); err != nil {
		return err
	}
	if damaged {
		n, err := o.store.Events.Mend(ctx, o.whole+1)
		if err != nil {
			return fmt.Errorf("%w; restore a backup with \"afloat backup restore\"", err)
		}
		if err := o.server.tellMended(ctx, "rollout log", n); err != nil {
			return err
		}
	}
	o.pending, o.history = nil, store.History{Log: o.store.Events, Last: o.whole, Apply: o.apply}
	return o.store.Events.Replay(ctx, o.whole, o.history.Take)
}

// loadSnapshot passes over a snapshot that is damaged: the log goes back to the one
// before it, or to its own beginning.
func (o *owner) loadSnapshot(ctx context.Context) error {
	for below := uint64(math.MaxUint64); ; {
		snap, err := o.store.LoadSnapshot(ctx, below)
		if err == nil {
			o.state = state.New()
			if snap.Seq > 0 {
				o.state, err = state.Restore(snap.Data)
			}
		}
		if err == nil {
			o.saved, o.whole = snap.Seq, snap.Seq
			return nil
		}
		if snap.Seq == 0 {
			return err
		}
		o.log.Error("latest snapshot is damaged; using the previous one", "event", snap.Seq, "err", err)
		below = snap.Seq
	}
}
