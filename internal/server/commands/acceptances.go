package commands

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/audit"
)

// AcceptNeed stores an acceptance for the hosts of req.Select, and returns its ID.
func (s *Desk) AcceptNeed(ctx context.Context, who audit.Actor, req api.AcceptRequest) (id string, err error) {
	return s.accept(ctx, who, state.Acceptance{Subject: req.Subject, Select: req.Select, Reason: req.Reason, Until: s.clock.At(req.Until)})
}

func (s *Desk) accept(ctx context.Context, who audit.Actor, a state.Acceptance) (id string, err error) {
	err = s.auditor.Act(ctx, who, "need.accept", a.Subject, func() (_ string, err error) {
		id, err = s.submit(ctx, state.Command{Verb: state.Accept, By: who.Name, Person: who.Individual(), Reason: a.Reason, Acceptance: &a})
		return fmt.Sprintf("%s, until %s, on %.300s: %s", id, s.clock.Shown(a.Until).UTC().Format(time.RFC3339), cmp.Or(a.Select, "all hosts"), a.Reason), err
	})
	return id, err
}

// WithdrawAcceptance ends an acceptance early.
func (s *Desk) WithdrawAcceptance(ctx context.Context, who audit.Actor, a api.Acceptance, why string) error {
	return s.auditor.Act(ctx, who, "need.withdraw", a.Subject, func() (string, error) {
		_, err := s.submit(ctx, state.Command{Verb: state.WithdrawAcceptance, By: who.Name, Person: who.Individual(), Reason: why, Acceptance: &state.Acceptance{ID: a.ID}})
		return a.ID + ": " + cmp.Or(why, command.NoReason), err
	})
}
