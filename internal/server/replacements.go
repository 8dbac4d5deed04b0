package server

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/task"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/replace"
)

// labelRequest is the label of a new machine that has no place in the fleet yet. It names
// the request that it was made for.
const labelRequest = "replacement"

// replaceHosts has the provider make the machines that rollouts want, until ctx ends.
func (s *Server) replaceHosts(ctx context.Context) error {
	if s.cfg.Provider == "" || s.cfg.clock != nil { // a simulation makes its own machines
		return nil
	}
	if err := replace.MigrateJobs(ctx, s.dir.Root, s.lease.KeepJob); err != nil {
		return fmt.Errorf("resume unfinished replacements: %w", err)
	}
	r := replace.Replacer{Fleet: s, Provider: replace.Program(s.cfg.Provider), Lease: s.lease, Log: s.log}
	r.Run(ctx)
	return nil
}

// Replacements are the hosts that are to be replaced now.
func (s *Server) Replacements(ctx context.Context) ([]replace.Order, error) {
	return ask(ctx, s, func(o *owner) ([]replace.Order, error) { return o.replacements(), nil })
}

func (o *owner) replacements() (out []replace.Order) {
	wanted := false
	for _, r := range o.state.Watched(o.looked) {
		wanted = wanted || r.Policy.Target.Action == policy.Replace
	}
	if !wanted {
		clear(o.leaves)
		return nil
	}
	heirs := o.heirs()
	for id, h := range o.hosts {
		was := o.state.Decided(id)
		if !replaced(was) || !h.reg.Revoked.IsZero() {
			continue
		}
		request := requestOf(id, was.Act.Nonce)
		r, heir := o.state.Rollout(was.Rollout), o.hosts[heirs[request]]
		order := replace.Order{Shift: r.Policy.Shift, Heir: heirs[request], Up: heir != nil && !heir.told.IsZero(), Request: replace.Request{
			ID: request, Image: was.Act.Name, Host: replace.Host{ID: id, Name: h.reg.Name, Labels: h.reg.Labels}}}
		switch stop := o.server.Stopped(); {
		case stop != nil:
			order.Held = stop.String()
		case !was.Act.WayBack && !o.state.Permits(r.ID):
			order.Held = fmt.Sprintf("rollout %s is not running: %s", r.ID, r.Hold.String()+r.Reason)
		}
		order.Dead = !h.told.IsZero() && h.quietFor(r.Policy.Timeouts.Silent, o.looked)
		order.Left = h.status.Report.Phase == wire.PhasePerforming && h.status.Report.Generation == was.Generation
		out = append(out, order)
	}
	return out
}

// heirs are the machines that have joined by an invitation, by the requests.
func (o *owner) heirs() map[string]fleet.HostID {
	heirs := map[string]fleet.HostID{}
	for id, h := range o.hosts {
		if request := h.reg.Labels[labelRequest]; request != "" && h.reg.Revoked.IsZero() {
			heirs[request] = id
		}
	}
	return heirs
}

// Heir is the machine that has joined by a request's invitation, "" for none.
func (s *Server) Heir(ctx context.Context, request string) (fleet.HostID, error) {
	return ask(ctx, s, func(o *owner) (fleet.HostID, error) { return o.heirs()[request], nil })
}

// replaced says that another machine is to take the host's place.
func replaced(h *state.Host) bool {
	return h != nil && h.Act != nil && h.Act.Action == wire.ActionReplace && h.Act.Nonce != "" && !h.Act.CalledOff && !h.Act.TakenOver && h.Phase.Acting()
}

// requestOf names the replacement of a host by an order. Others may have orders of that nonce.
func requestOf(id fleet.HostID, nonce string) string { return string(id) + "-" + nonce }

// mayLeave says whether a host may begin to do what it is ordered to. One that is replaced
// leaves only when another does its work; without a provider somebody else sees to that.
func (o *owner) mayLeave(d wire.Desired) bool {
	return d.Action != wire.ActionReplace || !o.server.topology.HasProvider() || o.leaves[requestOf(d.Host, d.Nonce)]
}

// invited is how long a machine may take to join after it was asked for.
const invited = 24 * time.Hour

// Invite makes the token by which a new machine joins. It only reports until it takes its place.
func (s *Server) Invite(ctx context.Context, order replace.Order) (replace.Join, error) {
	token, _, err := s.NewToken(ctx, audit.ServerActor(), enrol.TokenOptions{TTL: invited, Labels: fleet.Labels{labelRequest: order.ID}})
	return replace.Join{Server: s.JoinAt(), Token: token.String()}, err
}

// Progress notes how far a replacement is, and lets the old host leave when it may.
func (s *Server) Progress(ctx context.Context, p replace.Progress) error {
	return tell(ctx, s, func(o *owner) {
		is := inventory.Replacement{Nonce: strings.TrimPrefix(p.Request, requestOf(p.Host, "")), Says: p.Says, Failed: p.Failed}
		if o.view.Replacements[p.Host] != is {
			o.view.Replacing(p.Host, is)
			o.dirty = true
		}
		if p.Go && !o.leaves[p.Request] {
			o.leaves[p.Request] = true
			o.nudge(p.Host)
		}
	})
}

// Succeed gives a new machine the labels and the mode of the host whose place it takes. The
// rollout follows from that: Succeed is to be called until it has.
func (s *Server) Succeed(ctx context.Context, old, heir fleet.HostID) (bool, error) {
	type places struct {
		done  bool
		place enrol.Registration
		has   fleet.Labels
	}
	p, err := ask(ctx, s, func(o *owner) (places, error) {
		was, is := o.hosts[old], o.hosts[heir]
		if was == nil || is == nil {
			return places{}, errors.New("the old or the new machine is no longer enrolled")
		}
		return places{o.state.Host(old).Gone == heir, was.reg, is.reg.Labels}, nil
	})
	if err != nil || p.done {
		return p.done, err
	}
	labels := fleet.Labels{}
	maps.Copy(labels, p.place.Labels)
	if labels["name"] == p.place.Name { // the new machine has its own
		delete(labels, "name")
	}
	labels[inventory.LabelReplaces] = string(old)
	if maps.Equal(labels, p.has) {
		return false, nil
	}
	return false, s.act(ctx, audit.ServerActor(), "host.replace", string(old), func() (string, error) {
		return "by " + string(heir), s.changeHost(ctx, heir, func(r *enrol.Registration) { r.Labels, r.Mode = labels, p.place.Mode })
	})
}

// Dismiss revokes a machine that is taken away.
func (s *Server) Dismiss(ctx context.Context, id fleet.HostID, reason string) error {
	known, err := ask(ctx, s, func(o *owner) (bool, error) {
		h := o.hosts[id]
		return h != nil && h.reg.Revoked.IsZero(), nil
	})
	if err != nil || !known {
		return err
	}
	_, err = s.RevokeHost(ctx, audit.ServerActor(), string(id), reason, true)
	return err
}

// CheckBrake fails while everything is stopped.
func (s *Server) CheckBrake() error {
	if stop := s.Stopped(); stop != nil {
		return errors.New(stop.String())
	}
	return nil
}

// answerWithin is how long a host that was woken may take to ask for its orders.
const answerWithin = 10 * time.Second

// Answers wakes a host, and fails unless it is heard of after that.
func (s *Server) Answers(ctx context.Context, id fleet.HostID) error {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	for since, pause := s.clock.Now(), 10*time.Millisecond; task.Sleep(ctx, pause); pause *= 2 {
		if heard, err := ask(ctx, s, func(o *owner) (bool, error) { return o.wake(id, since) }); heard || err != nil {
			return err
		}
	}
	return fmt.Errorf("no report within %s", humanize.Duration(answerWithin))
}

// wake nudges a host unless it was heard of since a time, and says whether it was.
func (o *owner) wake(id fleet.HostID, since time.Time) (bool, error) {
	h := o.hosts[id]
	if h == nil || !h.reg.Revoked.IsZero() {
		return false, errors.New("the host is no longer enrolled")
	}
	if !h.seen.After(since) {
		o.nudge(id)
	}
	return h.seen.After(since), nil
}

// Uninvite revokes the tokens by which a machine could still join for a request.
func (s *Server) Uninvite(ctx context.Context, request string) error {
	tokens, err := s.Tokens(ctx)
	for _, t := range tokens {
		if t.State == enrol.Valid && t.Labels[labelRequest] == request {
			err = errors.Join(err, s.RevokeToken(ctx, audit.ServerActor(), t.ID))
		}
	}
	return err
}
