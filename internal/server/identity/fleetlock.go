package identity

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/engine/control"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/edge"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/loop"
)

// LockClient is how a host without an agent names itself, by the FleetLock protocol.
type LockClient struct {
	Token wire.Token
	Group string
	ID    string
	From  net.Addr
}

// LockError says why a host without an agent has no leave to reboot, in one of a few kinds.
type LockError struct{ Kind, Reason string }

func (e *LockError) Error() string { return e.Reason }

// Kinds of a LockError.
const (
	LockStranger = "invalid_client_identity" // not a host of this fleet
	LockStopped  = "stopped"
	LockFull     = "failed_lock_semaphore_full" // others of its group are out
	LockBudget   = "failed_lock_budget"         // the services cannot spare it
)

// Lock gives a host leave to reboot. It is durable before Lock returns, and holds until
// Unlock: to ask again changes nothing.
func (s *Manager) Lock(ctx context.Context, c LockClient) error {
	id, err := s.lockClient(ctx, c)
	if err != nil {
		return err
	}
	if stop := s.brake.Stopped(); stop != nil {
		return &LockError{LockStopped, "an emergency stop is in effect: " + stop.Reason}
	}
	answer := make(chan loop.Result[bool], 1)
	if err := s.inTurn(ctx, func(f *loop.Editor) {
		held, err := s.reserve(f, id)
		answer <- loop.Result[bool]{Value: held, Err: err}
	}); err != nil {
		return err
	}
	held, err := loop.Await(ctx, s.loop.Reader, answer)
	if err != nil || held {
		return err
	}
	return s.auditor.Act(ctx, audit.HostActor(string(id)), "host.lock", string(id), func() (string, error) {
		at := time.Now().UTC()
		return "group " + c.Group, s.ChangeHost(ctx, id, func(r *enrol.Registration) {
			if r.Locked.IsZero() {
				r.Locked = at
			}
		})
	})
}

// Unlock takes the leave back from a host that has rebooted. One that has none is fine too.
func (s *Manager) Unlock(ctx context.Context, c LockClient) error {
	id, err := s.lockClient(ctx, c)
	if err != nil {
		return err
	}
	_, err = s.TakeBack(ctx, audit.HostActor(string(id)), id, "group "+c.Group)
	return err
}

// TakeBack ends the leave to reboot of a host without an agent, if it has one.
func (s *Manager) TakeBack(ctx context.Context, who audit.Actor, id fleet.HostID, reason string) (done bool, err error) {
	held, err := loop.Ask(ctx, s.loop.Reader, func(f *loop.Fleet) (bool, error) {
		h := f.Hosts.Host(id)
		return h != nil && h.Enrolled() && h.Agentless() && h.Away(), nil
	})
	if err != nil || !held {
		return false, err
	}
	return true, s.auditor.Act(ctx, who, "host.unlock", string(id), func() (string, error) {
		if err := s.ChangeHost(ctx, id, func(r *enrol.Registration) { r.Locked = time.Time{} }); err != nil {
			return "", err
		}
		return reason, s.loop.Edit(ctx, func(f *loop.Editor) {
			if h := f.Hosts.Host(id); h != nil && h.Enrolled() && h.Registration().Locked.IsZero() {
				f.Roster.Reserve(h, false)
			}
		})
	})
}

// lockClient finds who asks, and enrols a host that comes for the first time. A host stays the same
// when its group gets a new token: its leave would never end otherwise.
func (s *Manager) lockClient(ctx context.Context, c LockClient) (fleet.HostID, error) {
	s.meeting.Lock() // a host that asks twice at once is one host
	defer s.meeting.Unlock()
	var reg enrol.Registration
	err := s.desk.CheckLock(ctx, c.Token, c.Group)
	if err == nil {
		if id, err := loop.Ask(ctx, s.loop.Reader, func(f *loop.Fleet) (fleet.HostID, error) { return f.Hosts.LockHost(c.Group, c.ID), nil }); err != nil || id != "" {
			return id, err
		}
		reg, err = s.desk.LockClient(ctx, c.Token, c.ID, time.Now())
	}
	if r, ok := errors.AsType[*problem.RefusedError](err); ok {
		s.recorder.Refused(audit.Entry{Who: audit.StrangerActor(edge.HostOf(c.From.String())), What: "host.lock", Target: "token " + c.Token.ID, Reason: r.Reason})
		return "", &LockError{LockStranger, r.Reason}
	}
	if err != nil {
		return "", err
	}
	return reg.Host, s.admitted(ctx, reg, c.Token.ID, c.From)
}

// reserve keeps a place for a host that is about to get leave to reboot. held says that it
// has it already.
func (s *Manager) reserve(f *loop.Editor, id fleet.HostID) (held bool, err error) {
	h := f.Hosts.Host(id)
	switch stop := s.brake.Stopped(); {
	case stop != nil: // since the request arrived
		return false, &LockError{LockStopped, "an emergency stop is in effect: " + stop.Reason}
	case h == nil || !h.Enrolled():
		return false, &LockError{LockStranger, "host " + string(id) + " was revoked"}
	case !h.Registration().Locked.IsZero():
		return true, nil
	case h.Away(): // whether it was stored is not known
		return false, nil
	}
	group := h.Status().Labels[enrol.LabelLockGroup]
	slots := cmp.Or(s.slots[group], 1)
	if out := f.Hosts.OutOf(group); len(out) >= slots {
		return false, &LockError{LockFull, fmt.Sprintf("no free reboot slot in group %s (limit: %d); in use by: %s", group, slots, strings.Join(out, ", "))}
	}
	if f.Server.AdmissionsUnsettled() {
		return false, &LockError{LockBudget, "a rollout may have taken other hosts, and the store has not confirmed that yet"}
	}
	if why := control.Spare(f.State, f.Index, id, s.clock.Now()); why != "" {
		return false, &LockError{LockBudget, why}
	}
	f.Roster.Reserve(h, true)
	return false, nil
}
