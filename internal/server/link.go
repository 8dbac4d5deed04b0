package server

import (
	"context"
	"errors"
	"time"

	"github.com/afloat-project/afloat/internal/base/clock"
	"github.com/afloat-project/afloat/internal/engine/control"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// OpenSimulated is Open with a virtual clock, which may jump only inside Step and Pass.
func OpenSimulated(ctx context.Context, cfg Config, c *clock.Clock) (*Server, error) {
	cfg.clock = c
	s, err := Open(ctx, cfg)
	if err == nil {
		s.recorder.Now = c.Wall
	}
	return s, err
}

// Link connects simulated hosts to the event loop, in place of NATS. It is valid only inside Step and Pass.
type Link struct{ o *owner }

// Step runs before, then makes all decisions that are due, and then runs after.
// It reports whether anything was decided, once the audit log has that.
func (s *Server) Step(ctx context.Context, before, after func(Link)) (bool, error) {
	decided, err := ask(ctx, s, func(o *owner) (bool, error) {
		before(Link{o})
		now, last := s.clock.Now(), o.history.Last
		o.looked, o.dirty = now, true
		for first := true; first || o.preparing || o.busy && o.held == ""; first = false {
			o.preparing = false
			if o.busy {
				if err := o.holdDeciding((<-o.answers)(), now); err != nil {
					return false, err
				}
			}
			if err := ctx.Err(); err != nil { // every write would fail, and be tried again
				return false, err
			}
			if err := o.turn(ctx, now); err != nil {
				return false, err
			}
			for o.sweeping {
				o.sweep()
			}
		}
		after(Link{o})
		return o.history.Last != last, nil
	})
	if err != nil || !decided {
		return false, err
	}
	return true, s.recorder.Flush(ctx)
}

// Pass is Step without decisions.
func (s *Server) Pass(ctx context.Context, do func(Link)) error {
	return tell(ctx, s, func(o *owner) {
		do(Link{o})
		o.looked = s.clock.Now()
		for o.sweep(); o.sweeping; {
			o.sweep()
		}
	})
}

// RecordExposure does at once what the server does every few seconds of real time.
func (s *Server) RecordExposure(ctx context.Context) error {
	_, err := s.exposure.Record(ctx)
	return err
}

// SaveSimulated stores the reports and the ages of versions, as a real server does in the background.
// Call it before a simulated server restarts.
func (s *Server) SaveSimulated(ctx context.Context) error {
	_, err := ask(ctx, s, func(o *owner) (struct{}, error) { return struct{}{}, o.hosts.SaveAll(s.clock.Now()) })
	return errors.Join(err, s.Updates.SaveFirstSeen(ctx))
}

// Due returns when time alone next leads to a decision, or the zero time. polls is set while the
// scheduler tries a policy again and again, because it is continuous or its run could not start.
func (l Link) Due() (due time.Time, polls bool) {
	o, now := l.o, l.o.server.clock.Now()
	due, _ = control.Due(o.state, o.view, now)
	next, polls := o.scheduler.Due(o.state, now)
	if due.IsZero() || !next.IsZero() && next.Before(due) {
		due = next
	}
	return due, polls
}

// Report delivers a report. Only SaveSimulated stores it.
func (l Link) Report(r wire.Report) { l.ReportFrom(FirstSession, r) }

// FirstSession is the session of a simulated host. Copies of the host have others.
const FirstSession inventory.Session = 1

// ReportFrom is Report for one of the machines that use an identity.
func (l Link) ReportFrom(from inventory.Session, r wire.Report) {
	_ = l.o.receive(r.Host, from, r, l.o.server.clock.Now()) // an unknown host is listed
	l.o.hosts.SkipSave(r.Host)
}

// Ask stands for one machine's request for orders. It reports whether that machine may start them.
func (l Link) Ask(id fleet.HostID, from inventory.Session) bool {
	if !l.o.hosts.Asked(id, from, l.o.server.clock.Now()) {
		return false
	}
	d := l.o.Desired(l.o.hosts.Host(id))
	return d.Mode == fleet.ModeAct && l.o.Permitted(d.Rollout, id)
}

// ProveEpoch stands for a host that shows an order of that epoch.
func (l Link) ProveEpoch(epoch uint64) { l.o.prove(epoch) }

// EnrollmentDigest returns the digest of an enrolled host's record, as its orders have it.
func (l Link) EnrollmentDigest(id fleet.HostID) string { return l.o.recordDigest(l.o.hosts.Host(id)) }

// Alive stands for all heartbeats of a host since the last Step.
func (l Link) Alive(id fleet.HostID) {
	h, now := l.o.hosts.Host(id), l.o.server.clock.Now()
	l.o.view.Given(id, h.Seen(), now)
	l.o.hosts.NoteSeen(h, now)
}

// AliveUntil stands for a host's future heartbeats, so that Due does not expect it to go offline.
// The host's last contact then lies in the future, until Pause is called.
func (l Link) AliveUntil(id fleet.HostID, until time.Time) {
	l.o.view.Given(id, l.o.server.clock.Now(), until)
}

// Pause takes back the heartbeats of AliveUntil that lie in the future.
func (l Link) Pause(id fleet.HostID) { l.o.view.Lost(id, l.o.server.clock.Now()) }

// Orders returns a host's orders without signatures, and the self-check that it owes.
func (l Link) Orders(id fleet.HostID) (d wire.Desired, set *packages.Set, permit bool, check uint64) {
	o, h := l.o, l.o.hosts.Host(id)
	d = o.Desired(h)
	return d, o.state.PackageSet(id), o.Permitted(d.Rollout, id), h.PendingCheck()
}

// Refresh returns the refresh of its package lists that a host owes.
func (l Link) Refresh(id fleet.HostID) wire.RefreshOrder {
	return l.o.refreshOrder(id, l.o.server.clock.Now())
}

// RecordCheck sees each decision in the event loop. It must call apply, which adds the record to the state.
type RecordCheck func(s *state.State, v *index.View, rec state.Record, apply func() error) error

// CheckRecords passes all later decisions through check.
func (l Link) CheckRecords(check RecordCheck) { l.o.checkRecord = check }

// DecideOnCopies makes the server decide as it does for a large fleet.
func (l Link) DecideOnCopies() { l.o.inPlace = 0 }

// Engine returns what the server has decided and what it knows. The caller must not change them.
func (l Link) Engine() (*state.State, *index.View) { return l.o.state, l.o.view }

// Enrolled reports whether a host has not been revoked.
func (l Link) Enrolled(id fleet.HostID) bool { return l.o.view.Host(id) != nil }

// Manifest returns that of a bundle in the catalog.
func (l Link) Manifest(d bundle.Digest) bundle.Manifest { return l.o.view.Catalog[d].Manifest }
