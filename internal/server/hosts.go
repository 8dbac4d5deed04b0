package server

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/clock"
	"github.com/afloat-project/afloat/internal/base/nearest"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/scope"
	"github.com/afloat-project/afloat/internal/server/store"
	"github.com/afloat-project/afloat/internal/server/view"
)

// quietFor reports whether the server has heard nothing from the host for longer than limit.
// Heartbeats are not stored, so the time before a restart or failover does not count.
func (h *host) quietFor(limit time.Duration, now time.Time) bool {
	return now.Sub(h.seen) > limit && now.Sub(h.loaded) > limit
}

// offline is the engine's definition for an enrolled host. A revoked one is no longer in the inventory.
func (o *owner) offline(h *host, now time.Time) bool {
	if h.reg.Revoked.IsZero() {
		return h.status.Offline(now)
	}
	return h.quietFor(inventory.OfflineAfter, now)
}

// Hosts lists the hosts that match, by id. Revoked ones are left out.
func (s *Server) Hosts(ctx context.Context, sel fleet.Selector) ([]api.Host, error) {
	var found []*api.Host // a growing slice of values would be copied in the event loop
	at := s.clock.Read()
	err := s.walk(ctx, func(o *owner, h *host) {
		if sel.Matches(h.status.Labels) {
			found = append(found, new(o.show(h, at)))
		}
	})
	out := make([]api.Host, len(found))
	for i, h := range found {
		out[i] = *h
	}
	return out, err
}

// show is a copy for people, whose clocks are on the wall.
func (o *owner) show(h *host, at clock.Reading) api.Host {
	out := api.Host{ID: string(h.reg.Host), Name: h.reg.Name, Labels: o.server.labelsOf(h.reg), Mode: api.Mode(h.reg.Mode), Joined: h.reg.Joined,
		Seen: at.Shown(h.seen), Silent: o.offline(h, at.Now), Revoked: h.reg.Revoked, LockedSince: h.reg.Locked, EphemeralSeconds: int64(h.reg.Ephemeral / time.Second)}
	out.TimedOut = h.reg.TimedOut()
	if since := o.sharedSince(h.reg.Host); !since.IsZero() {
		out.SharedSince = at.Shown(since)
	}
	if d := o.state.Decided(h.reg.Host); d != nil && d.Quarantine != nil {
		out.QuarantinedSince = d.Quarantine.Since
	}
	if !h.told.IsZero() {
		out.Report, out.Facts = view.ListedReport(h.status.Report), h.status.Report.Selectable().Map()
	}
	if d := o.state.Decided(h.reg.Host); d != nil && d.Act != nil && (d.Phase == rollout.Performing || h.status.Report.Phase == wire.PhasePerforming) {
		out.Action, out.PhaseLabel = api.Action(d.Act.Action), d.Label(rollout.Performing)
	}
	for _, l := range h.status.Report.Live {
		out.Patches = append(out.Patches, o.patchName(l))
	}
	return out
}

// patchName is that of a live patch's set, or of its module if the catalog does not have it.
func (o *owner) patchName(l wire.LivePatch) string {
	return cmp.Or(o.catalog[l.Bundle].Manifest.Name, l.Name)
}

// walkSelected visits and counts the enrolled hosts that match, whatever the context's scope.
func (s *Server) walkSelected(ctx context.Context, sel fleet.Selector, visit func(*owner, *host)) (selected int, err error) {
	err = s.walk(scope.Lift(ctx), func(o *owner, h *host) {
		if sel.Matches(h.status.Labels) {
			selected++
			visit(o, h)
		}
	})
	return selected, err
}

// walkTargets is walkSelected for a command, which is refused if no host matches.
func (s *Server) walkTargets(ctx context.Context, sel fleet.Selector, to string, visit func(*owner, *host)) error {
	selected, err := s.walkSelected(ctx, sel, visit)
	if err != nil || selected > 0 {
		return err
	}
	return s.refuseEmpty(ctx, sel, to)
}

// refuseEmpty returns why a selector matches no host.
func (s *Server) refuseEmpty(ctx context.Context, sel fleet.Selector, to string) error {
	var labels []fleet.Labels
	if err := s.walk(scope.Lift(ctx), func(_ *owner, h *host) { labels = append(labels, h.status.Labels) }); err != nil {
		return err
	}
	why, hint := command.Nobody(sel, labels)
	return refuse(reason.NoMatchingHosts, hint, "cannot %s: %s", to, why)
}

// SetMode raises or lowers how far the selected hosts may go. It returns the
// hosts that were changed. The ceiling on the host itself still holds.
func (s *Server) SetMode(ctx context.Context, who audit.Actor, sel fleet.Selector, mode fleet.Mode) ([]fleet.HostID, error) {
	if mode != fleet.ModeObserve && mode != fleet.ModeAct {
		return nil, refuse(reason.InvalidRequest, "", "invalid mode %q: expected observe or act", mode)
	}
	var ids []fleet.HostID
	err := s.walkTargets(ctx, sel, "set mode", func(_ *owner, h *host) {
		if h.reg.Mode != mode {
			ids = append(ids, h.reg.Host)
		}
	})
	if err != nil {
		return nil, err
	}
	for _, id := range ids {
		err := s.act(ctx, who, "host.mode", string(id), func() (string, error) {
			return string(mode), s.changeHost(ctx, id, func(r *enrol.Registration) { r.Mode = mode })
		})
		if err != nil {
			return nil, err
		}
	}
	return ids, tell(ctx, s, func(o *owner) { o.nudge(ids...) })
}

func (s *Server) changeHost(ctx context.Context, id fleet.HostID, change func(*enrol.Registration)) error {
	s.changing.Lock()
	defer s.changing.Unlock()
	var now enrol.Registration
	err := s.store.ChangeHost(ctx, id, func(r enrol.Registration) (enrol.Registration, error) {
		change(&r)
		now = r
		return r, nil
	})
	if err != nil {
		return err
	}
	return tell(context.WithoutCancel(ctx), s, func(o *owner) { // it is done, whether or not the asker waits
		h := cmp.Or(o.hosts[id], &host{})
		h.reg, o.hosts[id], o.dirty = o.shared.registration(now), h, true
		o.enrol(h)
	})
}

// RevokeHost takes a host's identity away and drops its connection. The token
// that let it in is revoked too, or the same machine could come back under
// another name: unless keepToken says otherwise. It returns that token's id, ""
// when nothing could be done with it any more.
func (s *Server) RevokeHost(ctx context.Context, who audit.Actor, name, reason string, keepToken bool) (token string, err error) {
	err = s.act(ctx, who, "host.revoke", name, func() (string, error) {
		reg, err := s.findRevocable(ctx, name)
		if err != nil {
			return "", err
		}
		by := enrol.ByOperator
		if who.Kind == audit.ActorServer {
			by = enrol.ByServer
		}
		reg, connected, err := s.revokeForGood(ctx, reg, by)
		if err == nil && connected {
			err = s.shutOut(ctx)
		}
		// The token of a host without an agent is that of its whole group, which would never reboot again.
		if err != nil || keepToken || reg.Agentless() || reg.Token == "" {
			return reason, err
		}
		token, err = s.revokeTokenOf(ctx, who, reg)
		return reason, err
	})
	return token, err
}

// markRevoked stores that a host is revoked. The caller then calls shutOut.
func (s *Server) markRevoked(ctx context.Context, id fleet.HostID, by enrol.Revoker) (reg enrol.Registration, err error) {
	err = s.changeHost(ctx, id, func(r *enrol.Registration) {
		r.Revoke(by, s.clock.Wall().UTC())
		reg = *r
	})
	if err == nil {
		s.brake.Forget(id)
		s.unknown.Drop(id)
	}
	return reg, err
}

// RevokeHosts revokes a host, and with sameToken all that its token let in: one
// machine may have joined under several names.
func (s *Server) RevokeHosts(ctx context.Context, who audit.Actor, name, reason string, keepToken, sameToken bool) (done api.RevokeHostResult, err error) {
	found, _ := s.findRevocable(ctx, name) // RevokeHost says what is wrong with the name, and audits it
	first := found.Host
	done.Host = string(first)
	if done.Token, err = s.RevokeHost(ctx, who, name, reason, keepToken); err != nil {
		return done, err
	}
	if done.Left, err = s.sameToken(ctx, first); err != nil || !sameToken {
		return done, err
	}
	for len(done.Left) > 0 {
		id := done.Left[0]
		if _, err = s.RevokeHost(ctx, who, string(id), reason, keepToken); err != nil {
			return done, err
		}
		done.Also, done.Left = append(done.Also, id), done.Left[1:]
	}
	return done, nil
}

// sameToken lists the hosts that came in by the token of id, and are enrolled or may return.
func (s *Server) sameToken(ctx context.Context, id fleet.HostID) ([]string, error) {
	token, err := look(ctx, s, func(o *owner) (string, error) { return cmp.Or(o.hosts[id], &host{}).reg.Token, nil })
	if token == "" {
		return nil, err
	}
	var ids []string
	err = s.walkRegistered(ctx, func(h *host) {
		if h.reg.Token == token && (h.reg.Revoked.IsZero() || h.reg.MayReturn()) {
			ids = append(ids, string(h.reg.Host))
		}
	})
	slices.Sort(ids)
	return ids, err
}

// revokeTokenOf revokes the token that let a host in if it still lets others in.
func (s *Server) revokeTokenOf(ctx context.Context, who audit.Actor, reg enrol.Registration) (string, error) {
	t, err := s.store.Token(ctx, reg.Token)
	if errors.Is(err, store.ErrNotFound) || err == nil && (!t.Renew || t.Revoked) && t.State(len(s.uses.Hosts(t.ID)), s.clock.Wall()) != enrol.Valid {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	return t.ID, s.RevokeToken(ctx, who, t.ID)
}

// FindHost resolves an id, or a name that only one host has.
func (s *Server) FindHost(ctx context.Context, name string) (fleet.HostID, error) {
	isID, err := look(ctx, s, func(o *owner) (bool, error) { return o.hosts[fleet.HostID(name)].in(scope.Of(ctx)), nil })
	if err != nil {
		return "", err
	}
	if isID {
		return fleet.HostID(name), nil
	}
	var found []fleet.HostID
	err = s.walk(ctx, func(_ *owner, h *host) {
		if h.reg.Name == name {
			found = append(found, h.reg.Host)
		}
	})
	switch {
	case err != nil:
		return "", err
	case len(found) == 1:
		return found[0], nil
	case len(found) > 1:
		return "", refuse(reason.AmbiguousName, "use the host ID; run \"afloat host list -o wide\" to see it", "host name %q is ambiguous: %d hosts have it", name, len(found))
	}
	var known []string
	if err := s.walk(ctx, func(_ *owner, h *host) { known = append(known, h.reg.Name) }); err != nil {
		return "", err
	}
	return "", notFound(cmp.Or(nearest.DidYouMean(name, known), "run \"afloat host list\""), "host", name)
}

// nudgeAll wakes every host.
func (o *owner) nudgeAll() {
	for id := range o.hosts {
		o.nudge(id)
	}
}
