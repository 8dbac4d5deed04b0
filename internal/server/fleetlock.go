package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/control"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/edge"
	"github.com/afloat-project/afloat/internal/server/enrol"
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
func (s *Server) Lock(ctx context.Context, c LockClient) error {
	id, err := s.lockClient(ctx, c)
	if err != nil {
		return err
	}
	if stop := s.Stopped(); stop != nil {
		return &LockError{LockStopped, "an emergency stop is in effect: " + stop.Reason}
	}
	held, err := askInTurn(ctx, s, func(o *owner) (bool, error) { return o.reserve(id, s.clock.Now()) })
	if err != nil || held {
		return err
	}
	return s.act(ctx, audit.HostActor(string(id)), "host.lock", string(id), func() (string, error) {
		at := time.Now().UTC()
		return "group " + c.Group, s.changeHost(ctx, id, func(r *enrol.Registration) {
			if r.Locked.IsZero() {
				r.Locked = at
			}
		})
	})
}

// Unlock takes the leave back from a host that has rebooted. One that has none is fine too.
func (s *Server) Unlock(ctx context.Context, c LockClient) error {
	id, err := s.lockClient(ctx, c)
	if err != nil {
		return err
	}
	_, err = s.takeBack(ctx, audit.HostActor(string(id)), id, "group "+c.Group)
	return err
}

// takeBack ends the leave to reboot of a host without an agent, if it has one.
func (s *Server) takeBack(ctx context.Context, who audit.Actor, id fleet.HostID, reason string) (done bool, err error) {
	held, err := ask(ctx, s, func(o *owner) (bool, error) { h := o.agentless[id]; return h != nil && h.away(), nil })
	if err != nil || !held {
		return false, err
	}
	return true, s.act(ctx, who, "host.unlock", string(id), func() (string, error) {
		if err := s.changeHost(ctx, id, func(r *enrol.Registration) { r.Locked = time.Time{} }); err != nil {
			return "", err
		}
		return reason, tell(ctx, s, func(o *owner) {
			if h := o.agentless[id]; h != nil && h.reg.Locked.IsZero() {
				h.reserved = false
				o.speakFor(h)
				o.dirty = true
			}
		})
	})
}

// lockClient finds who asks, and enrols a host that comes for the first time. A host stays the same
// when its group gets a new token: its leave would never end otherwise.
func (s *Server) lockClient(ctx context.Context, c LockClient) (fleet.HostID, error) {
	s.meeting.Lock() // a host that asks twice at once is one host
	defer s.meeting.Unlock()
	var reg enrol.Registration
	err := s.desk.CheckLock(ctx, c.Token, c.Group)
	if err == nil {
		if id, err := ask(ctx, s, func(o *owner) (fleet.HostID, error) { return o.lockHost(c.Group, c.ID), nil }); err != nil || id != "" {
			return id, err
		}
		reg, err = s.desk.LockClient(ctx, c.Token, c.ID, time.Now())
	}
	if r, ok := errors.AsType[*RefusedError](err); ok {
		s.recorder.Refused(audit.Entry{Who: audit.StrangerActor(edge.HostOf(c.From.String())), What: "host.lock", Target: "token " + c.Token.ID, Reason: r.Reason})
		return "", &LockError{LockStranger, r.Reason}
	}
	if err != nil {
		return "", err
	}
	ticket := s.joining.begin(func() time.Time { return reg.Joined })
	defer s.joining.end(ticket)
	return reg.Host, s.admitted(ctx, ticket, reg, c.Token.ID, c.From)
}

// lockHost is the host without an agent that a group knows by a name, "" for none.
func (o *owner) lockHost(group, name string) fleet.HostID {
	for id, h := range o.agentless {
		if h.reg.Name == name && h.status.Labels[enrol.LabelLockGroup] == group {
			return id
		}
	}
	return ""
}

// reserve keeps a place for a host that is about to get leave to reboot. held says that it
// has it already.
func (o *owner) reserve(id fleet.HostID, now time.Time) (held bool, err error) {
	h := o.agentless[id]
	switch {
	case h == nil:
		return false, &LockError{LockStranger, "host " + string(id) + " was revoked"}
	case !h.reg.Locked.IsZero():
		return true, nil
	case h.reserved: // whether it was stored is not known
		return false, nil
	}
	group := h.status.Labels[enrol.LabelLockGroup]
	slots := cmp.Or(o.server.cfg.Slots[group], 1)
	if out := o.outOf(group); len(out) >= slots {
		return false, &LockError{LockFull, fmt.Sprintf("no free reboot slot in group %s (limit: %d); in use by: %s", group, slots, strings.Join(out, ", "))}
	}
	if why := control.Spare(o.state, o.view, id, now); why != "" {
		return false, &LockError{LockBudget, why}
	}
	h.reserved = true
	o.speakFor(h)
	o.dirty = true
	return false, nil
}

// away says that the host has leave to reboot, or is about to get it.
func (h *host) away() bool { return h.reserved || !h.reg.Locked.IsZero() }

// outOf names the hosts of a group that have leave to reboot.
func (o *owner) outOf(group string) []string {
	var out []string
	for _, h := range o.agentless {
		if h.status.Labels[enrol.LabelLockGroup] == group && h.away() {
			out = append(out, h.reg.Name+since(h.reg.Locked))
		}
	}
	slices.Sort(out)
	return out
}

func since(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return " since " + humanize.Time(t.UTC())
}

// speakFor reports for a host without an agent what is known of it. It is in observe mode,
// so that it speaks for no other host's kernel.
func (o *owner) speakFor(h *host) {
	r := wire.Report{Version: wire.Version, Host: h.reg.Host, Name: h.reg.Name, Boot: "unknown", Mode: fleet.ModeObserve, Phase: wire.PhaseIdle,
		Reason: "no agent; the host requests its reboots through FleetLock"}
	if h.away() {
		r.Phase, r.Out, r.Reason = wire.PhasePerforming, true, "holds a reboot slot"+since(h.reg.Locked)
	}
	h.told, h.seen = o.looked, o.looked
	o.view.Report(r, o.looked)
	o.server.Reports.Heard(o.fleetAt(o.looked), h.reg.Host)
}

// vouch keeps hosts without an agent from counting as silent: they speak only when they reboot.
func (o *owner) vouch(now time.Time) {
	for id, h := range o.agentless {
		h.seen = now
		o.view.Vouch(id, now)
	}
}
