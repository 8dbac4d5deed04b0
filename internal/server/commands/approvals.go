package commands

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/contact"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/refusal"
	"github.com/afloat-project/afloat/internal/server/scope"
)

// ConfirmApproval carries out a request, or confirms an urgent change, as its second operator.
// few is set if that operator is limited to some hosts.
func (s *Desk) ConfirmApproval(ctx context.Context, who audit.Actor, a state.Approval, why string, few bool) error {
	return s.actOnApproval(ctx, who, "approval.confirm", a, why, func() (err error) {
		if err := command.CheckConfirmer(a, who.Individual()); err != nil {
			return refusal.From(err)
		}
		switch {
		case a.Done:
			return s.closeApproval(ctx, who, a)
		case a.Verb == state.Accept:
			_, err = s.accept(ctx, who, a.Need)
		default:
			c := state.Command{Verb: state.Revert, Rollout: a.Rollout, Packages: a.Packages, DowngradeData: a.DowngradeData, Reason: a.Reason, Few: a.Few || few}
			if a.Local {
				c.Select = a.Select
			}
			_, err = s.Command(ctx, who, c)
		}
		return err
	})
}

// CancelApproval drops a request.
func (s *Desk) CancelApproval(ctx context.Context, who audit.Actor, a state.Approval, why string) error {
	return s.actOnApproval(ctx, who, "approval.cancel", a, why, func() error {
		if a.Done {
			return refusal.New(reason.InvalidState, `ask a second operator to run "afloat approval confirm `+a.ID+`"`, "cannot cancel %s: the change has been carried out", a.ID)
		}
		return s.closeApproval(ctx, who, a)
	})
}

func (s *Desk) actOnApproval(ctx context.Context, who audit.Actor, what string, a state.Approval, why string, do func() error) error {
	if len(why) > state.MaxSaid {
		return refusal.New(reason.InvalidRequest, "", "the reason is too long: %d bytes (limit: %d)", len(why), state.MaxSaid)
	}
	return s.auditor.Act(ctx, who, what, cmp.Or(a.Rollout, a.Need.Subject, a.Bundle), func() (string, error) {
		return fmt.Sprintf("%s (%s, by %s): %s", a.ID, s.queries.ShowApproval(a).Change, a.By, cmp.Or(why, command.NoReason)), do()
	})
}

func (s *Desk) closeApproval(ctx context.Context, who audit.Actor, a state.Approval) error {
	_, err := s.submit(ctx, state.Command{Verb: state.CloseApproval, By: who.Name, Person: who.Individual(), Closes: a.ID})
	return err
}

// WithdrawAsOperator is Withdraw for an operator. A withdrawal reverts the patch on its hosts, and
// counts as an urgent revert: it is never delayed, and a large one then awaits a second operator.
func (s *Desk) WithdrawAsOperator(ctx context.Context, who audit.Actor, prefix, why string) (api.Bundle, error) {
	hosts, large := 0, false
	if digest, err := s.bundles.FindBundle(ctx, prefix); err == nil && s.planner.RequiresSecondPerson() && !scope.HasLegacyRights(ctx) { // Withdraw audits a wrong name
		hosts, large, err = s.hostsRunning(ctx, digest)
		if err != nil {
			return api.Bundle{}, err
		}
	}
	b, err := s.bundles.Withdraw(ctx, who, prefix, why)
	if err != nil || !large {
		return b, err
	}
	opens := &state.Approval{Verb: state.Withdraw, Hosts: hosts, Bundle: b.Manifest.Name + " (" + bundle.Digest(b.Digest).Short() + ")"}
	c := state.Command{Verb: state.OpenApproval, By: who.Name, Person: who.Individual(), Reason: state.Clip(why, state.MaxAcceptanceText), Opens: opens}
	if _, err := s.submit(context.WithoutCancel(ctx), c); err != nil {
		return b, fmt.Errorf("the bundle is withdrawn, but no second operator was asked to confirm that: %w", err)
	}
	return b, nil
}

// hostsRunning counts the hosts that run a bundle, and reports whether they are more than one operator may change alone.
func (s *Desk) hostsRunning(ctx context.Context, digest bundle.Digest) (hosts int, large bool, err error) {
	err = s.loop.Walk(ctx, func(f *loop.Fleet, h *contact.Host) {
		if slices.ContainsFunc(h.Status().Report.Live, func(l wire.LivePatch) bool { return l.Bundle == digest && l.Enabled }) {
			hosts++
			large = command.ExceedsAlone(f.Inventory, s.alone, hosts)
		}
	})
	return hosts, large, err
}
