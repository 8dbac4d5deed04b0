package replace

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/clock"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/task"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/auditlog"
	"github.com/afloat-project/afloat/internal/server/cluster"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/identity"
	"github.com/afloat-project/afloat/internal/server/loop"
)

// RegistryConfig is what a Registry uses.
type RegistryConfig struct {
	Loop     loop.Writer
	Identity *identity.Manager
	Topology cluster.Topology
	Brake    *cluster.EmergencyStop
	Auditor  auditlog.Auditor
	Clock    *clock.Clock
}

// Registry is the server's Fleet: it finds the hosts that are to be replaced, and gives their places to new machines.
type Registry struct {
	loop     loop.Writer
	identity *identity.Manager
	topology cluster.Topology
	brake    *cluster.EmergencyStop
	auditor  auditlog.Auditor
	clock    *clock.Clock

	// leaves has the requests whose hosts may leave. Only the event loop uses it.
	leaves map[string]bool
}

// NewRegistry returns a Registry.
func NewRegistry(c RegistryConfig) *Registry {
	return &Registry{
		loop: c.Loop, identity: c.Identity, topology: c.Topology, brake: c.Brake, auditor: c.Auditor, clock: c.Clock,
		leaves: map[string]bool{},
	}
}

// Replacements are the hosts that are to be replaced now.
func (s *Registry) Replacements(ctx context.Context) ([]Order, error) {
	return loop.Ask(ctx, s.loop.Reader, func(f *loop.Fleet) ([]Order, error) { return s.replacements(f), nil })
}

func (s *Registry) replacements(f *loop.Fleet) (out []Order) {
	wanted := false
	for _, r := range f.State.Watched(s.clock.Now()) {
		wanted = wanted || r.Policy.Target.Action == policy.Replace
	}
	if !wanted {
		clear(s.leaves)
		return nil
	}
	joined := heirs(f)
	for id, h := range f.Hosts.All() {
		was := f.State.Decided(id)
		if !replaced(was) || !h.Enrolled() {
			continue
		}
		request := requestOf(id, was.Act.Nonce)
		r, heir := f.State.Rollout(was.Rollout), f.Hosts.Host(joined[request])
		order := Order{Shift: r.Policy.Shift, Heir: joined[request], Up: heir != nil && heir.HasReported(), Request: Request{
			ID: request, Image: was.Act.Name, Host: Host{ID: id, Name: h.Name(), Labels: h.Registration().Labels}}}
		switch stop := s.brake.Stopped(); {
		case stop != nil:
			order.Held = stop.String()
		case !was.Act.WayBack && !f.State.Permits(r.ID):
			order.Held = fmt.Sprintf("rollout %s is not running: %s", r.ID, r.Hold.String()+r.Reason)
		}
		order.Dead = h.HasReported() && h.QuietFor(r.Policy.Timeouts.Silent, s.clock.Now())
		order.Left = h.Status().Report.Phase == wire.PhasePerforming && h.Status().Report.Generation == was.Generation
		out = append(out, order)
	}
	return out
}

// heirs are the machines that have joined by an invitation, by the requests.
func heirs(f *loop.Fleet) map[string]fleet.HostID {
	heirs := map[string]fleet.HostID{}
	for id, h := range f.Hosts.All() {
		if request := h.Registration().Labels[identity.LabelRequest]; request != "" && h.Enrolled() {
			heirs[request] = id
		}
	}
	return heirs
}

// Heir is the machine that has joined by a request's invitation, "" for none.
func (s *Registry) Heir(ctx context.Context, request string) (fleet.HostID, error) {
	return loop.Ask(ctx, s.loop.Reader, func(f *loop.Fleet) (fleet.HostID, error) { return heirs(f)[request], nil })
}

// replaced says that another machine is to take the host's place.
func replaced(h *state.Host) bool {
	return h != nil && h.Act != nil && h.Act.Action == wire.ActionReplace && h.Act.Nonce != "" && !h.Act.CalledOff && !h.Act.TakenOver && h.Phase.Acting()
}

// requestOf names the replacement of a host by an order. Others may have orders of that nonce.
func requestOf(id fleet.HostID, nonce string) string { return string(id) + "-" + nonce }

// MayLeave says whether a host may begin to do what it is ordered to. One that is replaced
// leaves only when another does its work; without a provider somebody else sees to that. Only the event loop may call it.
func (s *Registry) MayLeave(d wire.Desired) bool {
	return d.Action != wire.ActionReplace || !s.topology.HasProvider() || s.leaves[requestOf(d.Host, d.Nonce)]
}

// invited is how long a machine may take to join after it was asked for.
const invited = 24 * time.Hour

// Invite makes the token by which a new machine joins. It only reports until it takes its place.
func (s *Registry) Invite(ctx context.Context, order Order) (Join, error) {
	token, _, err := s.identity.NewToken(ctx, audit.ServerActor(), enrol.TokenOptions{TTL: invited, Labels: fleet.Labels{identity.LabelRequest: order.ID}})
	return Join{Server: s.topology.JoinAt(), Token: token.String()}, err
}

// Progress notes how far a replacement is, and lets the old host leave when it may.
func (s *Registry) Progress(ctx context.Context, p Progress) error {
	return s.loop.Edit(ctx, func(f *loop.Editor) {
		is := inventory.Replacement{Nonce: strings.TrimPrefix(p.Request, requestOf(p.Host, "")), Says: p.Says, Failed: p.Failed}
		if f.Inventory.Replacements[p.Host] != is {
			f.Inventory.Replacing(p.Host, is)
			f.Wake()
		}
		if p.Go && !s.leaves[p.Request] {
			s.leaves[p.Request] = true
			f.Roster.Nudge(p.Host)
		}
	})
}

// Succeed gives a new machine the labels and the mode of the host whose place it takes. The
// rollout follows from that: Succeed is to be called until it has.
func (s *Registry) Succeed(ctx context.Context, old, heir fleet.HostID) (bool, error) {
	type places struct {
		done  bool
		place enrol.Registration
		has   fleet.Labels
	}
	p, err := loop.Ask(ctx, s.loop.Reader, func(f *loop.Fleet) (places, error) {
		was, is := f.Hosts.Host(old), f.Hosts.Host(heir)
		if was == nil || is == nil {
			return places{}, errors.New("the old or the new machine is no longer enrolled")
		}
		return places{f.State.Host(old).Gone == heir, was.Registration(), is.Registration().Labels}, nil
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
	return false, s.auditor.Act(ctx, audit.ServerActor(), "host.replace", string(old), func() (string, error) {
		return "by " + string(heir), s.identity.ChangeHost(ctx, heir, func(r *enrol.Registration) { r.Labels, r.Mode = labels, p.place.Mode })
	})
}

// Dismiss revokes a machine that is taken away.
func (s *Registry) Dismiss(ctx context.Context, id fleet.HostID, reason string) error {
	known, err := loop.Ask(ctx, s.loop.Reader, func(f *loop.Fleet) (bool, error) {
		h := f.Hosts.Host(id)
		return h != nil && h.Enrolled(), nil
	})
	if err != nil || !known {
		return err
	}
	_, err = s.identity.RevokeHost(ctx, audit.ServerActor(), string(id), reason, true)
	return err
}

// CheckBrake fails while everything is stopped.
func (s *Registry) CheckBrake() error {
	if stop := s.brake.Stopped(); stop != nil {
		return errors.New(stop.String())
	}
	return nil
}

// answerWithin is how long a host that was woken may take to ask for its orders.
const answerWithin = 10 * time.Second

// Answers wakes a host, and fails unless it is heard of after that.
func (s *Registry) Answers(ctx context.Context, id fleet.HostID) error {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	for since, pause := s.clock.Now(), 10*time.Millisecond; task.Sleep(ctx, pause); pause *= 2 {
		if heard, err := loop.Change(ctx, s.loop, func(f *loop.Editor) (bool, error) { return wake(f, id, since) }); heard || err != nil {
			return err
		}
	}
	return fmt.Errorf("no report within %s", humanize.Duration(answerWithin))
}

// wake nudges a host unless it was heard of since a time, and says whether it was.
func wake(f *loop.Editor, id fleet.HostID, since time.Time) (bool, error) {
	h := f.Hosts.Host(id)
	if h == nil || !h.Enrolled() {
		return false, errors.New("the host is no longer enrolled")
	}
	if !h.Seen().After(since) {
		f.Roster.Nudge(id)
	}
	return h.Seen().After(since), nil
}

// Uninvite revokes the tokens by which a machine could still join for a request.
func (s *Registry) Uninvite(ctx context.Context, request string) error {
	tokens, err := s.identity.Tokens(ctx)
	for _, t := range tokens {
		if t.State == enrol.Valid && t.Labels[identity.LabelRequest] == request {
			err = errors.Join(err, s.identity.RevokeToken(ctx, audit.ServerActor(), t.ID))
		}
	}
	return err
}
