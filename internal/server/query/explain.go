package query

import (
	"context"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/contact"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/view"
)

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
func (s *Service) Explain(ctx context.Context, name string) (ExplainView, error) {
	id, err := s.loop.FindHost(ctx, name)
	if err != nil {
		return ExplainView{}, err
	}
	type known struct {
		view ExplainView
		debt explain.RebootDebt
	}
	concerned, err := loop.Look(ctx, s.loop, func(f *loop.Fleet) (string, error) { return explain.Concerned(f.State, f.Inventory, id), nil })
	if err != nil {
		return ExplainView{}, err
	}
	all, err := loop.Look(ctx, s.loop.WithIndex(only(concerned)), func(f *loop.Fleet) (known, error) {
		return known{view: s.explain(f, f.Hosts.Host(id), s.clock.Now()), debt: explain.DebtOf(f.State, f.Inventory, id)}, nil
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
	owing, err := s.owing(ctx, debt.Rollout)
	if err != nil {
		return v, err
	}
	if owing.Any() { // else it is due for its CVEs, and nobody reboots it
		if o := s.outlook(owing); o.IsLate(id) {
			why, v.DebtEnds = why+"; "+o.Text(), o.Ends
		}
	}
	v.note(reason.RebootOwed, why)
	return v, nil
}

func (s *Service) explain(f *loop.Fleet, h *contact.Host, now time.Time) ExplainView {
	id := h.ID()
	v := ExplainView{
		Host:    s.show(f, h, s.clock.Read()),
		Desired: f.Server.Desired(h), Why: explain.Explain(f.State, f.Index, id, now),
	}
	r := f.State.Rollout(v.Why.Rollout)
	v.AboutLivePatch = len(h.Status().Report.Live) > 0 || r != nil && r.Policy.Target.LivePatches()
	if v.Host.Report != nil {
		v.Host.Report.Services = view.HostServices(h.Status().Report.Services)
		v.Host.Report.Seen = view.HostSeen(h.Status().Report.Seen)
	}
	if e, ok := f.Inventory.Catalog[v.Desired.Live]; ok {
		v.Target = e.Manifest.Name
	}
	if stop := s.brake.Stopped(); stop != nil {
		v.note(reason.Stopped, stop.String())
	}
	switch {
	case !h.Enrolled():
		v.note(reason.NotEnrolled, "the host was revoked at "+humanize.Time(h.Registration().Revoked.UTC()))
	case h.Status().Report.Phase == wire.PhaseWaiting && !f.Server.MayLeave(v.Desired): // for its successor, as Why says
	case h.Status().Report.Reason != "":
		who := "the agent"
		if h.Agentless() {
			who = "FleetLock"
		}
		v.note(explain.AgentCode(h.Status().Report), who+` reports phase "`+view.ReportedPhase(v.Host)+`": `+h.Status().Report.Reason)
	}
	if d := f.State.Decided(id); d != nil && d.FailedRevert != nil {
		v.note(reason.RevertFailed, "the revert of rollout "+d.FailedRevert.Rollout+" failed: "+strings.TrimPrefix(d.FailedRevert.Reason, state.RevertFailure)+
			`; repair the host, then run "afloat host release `+string(id)+` --reason ..."`)
	}
	if f.Server.Held() != "" {
		v.note(reason.ServerHeld, f.Server.Held())
	}
	return v
}
