package server

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/nearest"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/scope"
	"github.com/afloat-project/afloat/internal/server/view"
)

// Rollouts lists all rollouts, oldest first.
func (s *Server) Rollouts(ctx context.Context) ([]explain.Status, error) {
	out := []explain.Status{}
	all := func(o *owner) ([]string, int) { // the status of each counts all hosts
		return slices.Clone(o.state.RolloutIDs), 1 + hostsPerStep/(1+len(o.view.ByID))
	}
	err := inSteps(ctx, s, all, func(o *owner, id string) {
		if o.rolloutIn(scope.Of(ctx), id) != nil {
			st, _, _ := o.statusOf(id, s.clock.Now())
			out = append(out, st)
		}
	})
	return out, err
}

// Shortfalls are the complete rollouts that some of their hosts lack.
func (s *Server) Shortfalls(ctx context.Context, counted ...explain.Status) ([]explain.Shortfall, error) {
	return look(ctx, s, func(o *owner) ([]explain.Shortfall, error) {
		all := explain.Shortfalls(o.state, o.view, s.clock.Now(), counted...)
		return slices.DeleteFunc(all, func(x explain.Shortfall) bool { return o.rolloutIn(scope.Of(ctx), x.Rollout) == nil }), nil
	})
}

// Rollout is one rollout with its hosts.
func (s *Server) Rollout(ctx context.Context, id string) (explain.Status, []api.RolloutHost, error) {
	st, members, _, err := s.Follow(ctx, id, 0)
	return st, members, err
}

// FindRollout takes the name of a rollout for its id. Whatever is no name stays as it is.
func (s *Server) FindRollout(ctx context.Context, name string) (string, error) {
	return s.FindRolloutFor(ctx, name, "")
}

// FindRolloutFor is FindRollout for a command.
func (s *Server) FindRolloutFor(ctx context.Context, name string, verb state.Verb) (string, error) {
	if state.IsID(name) {
		return name, nil
	}
	return look(ctx, s, func(o *owner) (string, error) {
		var ids []string
		for _, r := range o.state.Rollouts() {
			if r.Policy.Name == name && scope.Of(ctx).Covers(r.Policy.Select) {
				ids = append(ids, r.ID)
			}
		}
		if len(ids) > 1 && o.state.Standing[name] != nil {
			ids = meantRuns(o.state, ids, verb)
		}
		if len(ids) > 1 {
			return "", refuse(reason.AmbiguousName, "use one of these IDs: "+strings.Join(ids, ", "), "rollout name %q is ambiguous: %d rollouts have it", name, len(ids))
		}
		return append(ids, name)[0], nil
	})
}

// meantRuns narrows the runs of a stored policy to those that are under way, or else to the latest.
// A revert must name its run, because the culprit is often an earlier one.
func meantRuns(s *state.State, ids []string, verb state.Verb) []string {
	meant := slices.DeleteFunc(slices.Clone(ids), func(id string) bool {
		if verb == state.Resume {
			return !s.Rollout(id).Stopped()
		}
		return !command.Active(s.Rollout(id))
	})
	switch {
	case verb == state.Revert:
		return ids
	case len(meant) == 0:
		return ids[len(ids)-1:]
	}
	return meant
}

// Nobody is a cursor for who does not want to know of the hosts: in a large fleet they take long.
const Nobody = math.MaxUint64

// Follow is Rollout with those of its hosts that changed since the cursor, which
// an earlier call returned; 0 is for all of them, and Nobody for none.
func (s *Server) Follow(ctx context.Context, id string, cursor uint64) (explain.Status, []api.RolloutHost, uint64, error) {
	v, err := look(ctx, s, func(o *owner) (followedView, error) {
		v, now := followedView{moves: o.moves}, s.clock.Now()
		if sc := scope.Of(ctx); o.rolloutIn(sc, id) == nil {
			var known []string
			for _, r := range o.state.Rollouts() {
				if sc.Covers(r.Policy.Select) {
					known = append(known, r.ID, r.Policy.Name)
				}
			}
			return v, notFound(cmp.Or(nearest.DidYouMean(id, known), "run \"afloat rollout list\""), "rollout", id)
		}
		v.st, _, v.whole = o.statusOf(id, now)
		if !v.whole {
			return v, nil
		}
		err := o.safely(func() {
			v.owing, v.owes = explain.Deadlines(o.state, o.view.Inventory, id, now)
			v.rest, v.going = explain.RestOf(o.state, o.view, id, now)
		})
		if err != nil { // the answer to an abort or revert comes from here too, and must not fail
			v = followedView{st: v.st}
			v.st.Fault = err.Error()
		}
		return v, nil
	})
	if _, unknown := errors.AsType[*RefusedError](err); unknown {
		if old, found := s.retired(ctx, id); found == nil {
			return old, []api.RolloutHost{}, 0, nil
		}
	}
	if err != nil {
		return v.st, nil, 0, err
	}
	members := []api.RolloutHost{}
	if v.whole && cursor != Nobody {
		changed, next, err := s.follow(ctx, id, cursor, v.moves)
		if err != nil {
			err = noteFault(ctx, &v.st, err)
			return v.st, members, cursor, err
		}
		members, cursor = changed, next
	}
	if v.owes {
		if o := s.outlook(v.owing); o.Late > 0 {
			v.st.Debt, v.st.Times.DebtDue, v.st.Times.DebtEnds = o.Text(), o.Due, o.Ends
		}
	}
	if v.going {
		eta := s.eta(id, v.rest)
		if v.st.ETA = eta.Text(); eta.Stuck == "" {
			v.st.Times.Done, v.st.Times.Over, v.st.Times.Earliest = eta.Done, eta.Over, eta.Least
		}
	}
	return v.st, members, cursor, nil
}

// noteFault turns a panic in a rollout's details into the Fault of its status, so that an abort or revert
// is still offered and answered. It returns the errors that end the whole request.
func noteFault(ctx context.Context, st *explain.Status, err error) error {
	if err == nil || ctx.Err() != nil || errors.Is(err, errEnded) {
		return err
	}
	st.Fault = err.Error()
	return nil
}

// followedView is what the owner knows of a rollout, with what is played from there.
type followedView struct {
	st                 explain.Status
	moves              uint64
	owing              explain.Owing
	rest               explain.Rest
	whole, owes, going bool
}

// Evidence is what the gate's verdict on a rollout rests on.
func (s *Server) Evidence(ctx context.Context, id string) (explain.Evidence, error) {
	return look(ctx, s, func(o *owner) (explain.Evidence, error) {
		e, ok := explain.EvidenceOf(o.state, o.view, id, s.clock.Now())
		if !ok || o.rolloutIn(scope.Of(ctx), id) == nil {
			return explain.Evidence{}, refuse(reason.NotFound, "run \"afloat rollout list\"; for a retired rollout, \"afloat audit\" lists the crashes", "rollout %q not found, or no longer monitored", id)
		}
		return e, nil
	})
}

// roster returns the hosts of a rollout. Its Rollout is nil for an unknown ID.
func (o *owner) roster(id string, now time.Time) view.Roster {
	return view.Roster{State: o.state, View: o.view, Rollout: o.state.Rollout(id), Now: now, Enrolled: func(id fleet.HostID) (string, fleet.Labels) {
		if h := o.hosts[id]; h != nil {
			return h.reg.Name, h.status.Labels
		}
		return string(id), nil
	}}
}

// ExplainView is everything that says why a host is as it is.
type ExplainView struct {
	Host    api.Host
	Desired wire.Desired
	// Target names the live patch in Desired, "" for none.
	Target  string
	Why     explain.Explanation
	Reasons []string      // beside Why
	Codes   []reason.Code // one for each of Reasons
	// AboutLivePatch is set if the host runs a live patch, or the rollout in Why is one of live patches.
	AboutLivePatch bool
	// DebtSince, DebtDue and DebtEnds are the times that Reasons mention for a reboot debt.
	DebtSince, DebtDue, DebtEnds time.Time
}

func (v *ExplainView) note(code reason.Code, text string) {
	v.Codes, v.Reasons = append(v.Codes, code), append(v.Reasons, text)
}

// Explain says what a host is, what it should be, and what it waits for.
func (s *Server) Explain(ctx context.Context, name string) (ExplainView, error) {
	id, err := s.FindHost(ctx, name)
	if err != nil {
		return ExplainView{}, err
	}
	type known struct {
		view    ExplainView
		debt    explain.RebootDebt
		owing   explain.Owing
		planned bool
	}
	all, err := look(ctx, s, func(o *owner) (known, error) {
		k := known{view: o.explain(o.hosts[id], s.clock.Now()), debt: explain.DebtOf(o.state, o.view.Inventory, id)}
		if k.debt.Rollout != "" {
			k.owing, k.planned = explain.Deadlines(o.state, o.view.Inventory, k.debt.Rollout, s.clock.Now())
		}
		return k, nil
	})
	v, debt := all.view, all.debt
	if debt.Since.IsZero() || err != nil {
		return v, err
	}
	v.DebtSince, v.DebtDue = debt.Since, debt.Due
	why := "the host has needed a reboot (reboot debt) since " + humanize.Time(debt.Since.UTC())
	if !debt.Due.IsZero() {
		why += ", due " + humanize.Time(debt.Due.UTC())
	}
	if all.planned { // else it is due for its CVEs, and nobody reboots it
		if o := s.outlook(all.owing); o.IsLate(id) {
			why, v.DebtEnds = why+"; "+o.Text(), o.Ends
		}
	}
	v.note(reason.RebootOwed, why)
	return v, nil
}

// forecastLife is how long a forecast is reused while its input stays alike.
const forecastLife = 15 * time.Second

// forecast is a result with the input that it was played ahead from.
type forecast[In, Out any] struct {
	from   In
	result Out
}

func (s *Server) eta(id string, rest explain.Rest) explain.ETA {
	type eta = forecast[explain.Rest, explain.ETA]
	f, _ := s.etas.Get(id, func(f eta) bool { return rest.Like(f.from) }, func() (eta, error) { return eta{rest, rest.ETA(s.clock.Now())}, nil })
	return f.result
}

func (s *Server) outlook(o explain.Owing) explain.Outlook {
	type outlook = forecast[explain.Owing, explain.Outlook]
	f, _ := s.outlooks.Get(o.Of, func(f outlook) bool { return o.Like(f.from) }, func() (outlook, error) { return outlook{o, o.Outlook(s.clock.Now())}, nil })
	return f.result
}

func (o *owner) explain(h *host, now time.Time) ExplainView {
	id := h.reg.Host
	v := ExplainView{
		Host:    o.show(h, o.server.clock.Read()),
		Desired: o.desired(h), Why: explain.Explain(o.state, o.view, id, now),
	}
	r := o.state.Rollout(v.Why.Rollout)
	v.AboutLivePatch = len(h.status.Report.Live) > 0 || r != nil && r.Policy.Target.LivePatches()
	if v.Host.Report != nil {
		v.Host.Report.Services = view.HostServices(h.status.Report.Services)
	}
	if e, ok := o.catalog[v.Desired.Live]; ok {
		v.Target = e.Manifest.Name
	}
	if stop := o.server.Stopped(); stop != nil {
		v.note(reason.Stopped, stop.String())
	}
	switch {
	case !h.reg.Revoked.IsZero():
		v.note(reason.NotEnrolled, "the host was revoked at "+humanize.Time(h.reg.Revoked.UTC()))
	case h.status.Report.Phase == wire.PhaseWaiting && !o.mayLeave(v.Desired): // for its successor, as Why says
	case h.status.Report.Reason != "":
		who := "the agent"
		if h.reg.Agentless() {
			who = "FleetLock"
		}
		v.note(explain.AgentCode(h.status.Report), who+` reports phase "`+view.ReportedPhase(v.Host)+`": `+h.status.Report.Reason)
	}
	if d := o.state.Decided(id); d != nil && d.FailedRevert != nil {
		v.note(reason.RevertFailed, "the revert of rollout "+d.FailedRevert.Rollout+" failed: "+strings.TrimPrefix(d.FailedRevert.Reason, state.RevertFailure)+
			`; repair the host, then run "afloat host release `+string(id)+` --reason ..."`)
	}
	if o.held != "" {
		v.note(reason.ServerHeld, o.held)
	}
	return v
}
