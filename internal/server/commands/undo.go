package commands

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/refusal"
	"github.com/afloat-project/afloat/internal/server/remedy"
)

// Undo reverts the steps of a plan, and notes a refusal in each. few is set for an operator who is limited to some hosts.
func (s *Desk) Undo(ctx context.Context, who audit.Actor, p *api.UndoPlan, req api.UndoRequest, few bool) error {
	for i := range p.Steps {
		step := &p.Steps[i]
		_, err := s.Command(ctx, who, state.Command{Verb: state.Revert, Rollout: step.Rollout, Packages: step.Versions, Select: req.Select, Reason: req.Reason, Urgent: req.Urgent, DowngradeData: req.DowngradeData, Few: few})
		step.Refused = refusal.Response(err)
		if err != nil && step.Refused == nil {
			return fmt.Errorf("the undo stopped at rollout %s, and continues if you repeat it: %w", step.Rollout, err)
		}
	}
	for _, version := range p.BlockOnly {
		_, err := s.Command(ctx, who, state.Command{Verb: state.Block, Target: version, Releases: []packages.Release{packages.Release(version)}, Select: req.Select, Reason: req.Reason, Few: few})
		if err != nil {
			return fmt.Errorf("block %s: %w", version, err)
		}
	}
	return nil
}

// Unblock lifts blocks, and returns them.
func (s *Desk) Unblock(ctx context.Context, who audit.Actor, req api.UnblockRequest) ([]api.Block, error) {
	before, err := s.queries.Blocks(ctx)
	if err != nil {
		return nil, err
	}
	name, err := loop.Look(ctx, s.loop.Reader, func(f *loop.Fleet) (string, error) {
		return remedy.BlockedSource(remedy.Fleet{State: f.State, Inventory: f.Inventory, Now: s.clock.Now()}, req.Name, before), nil
	})
	if err != nil {
		return nil, err
	}
	c := state.Command{Verb: state.Allow, Target: name, Select: strings.TrimSpace(req.Select), Reason: cmp.Or(strings.TrimSpace(req.Reason), command.NoReason)}
	if _, err := s.Command(ctx, who, c); err != nil {
		return nil, err
	}
	after, err := s.queries.Blocks(ctx)
	stays := map[[2]string]bool{}
	for _, b := range after {
		stays[[2]string{b.Name, b.Select}] = true
	}
	return slices.DeleteFunc(before, func(b api.Block) bool { return stays[[2]string{b.Name, b.Select}] }), err
}
