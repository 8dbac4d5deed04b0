package query

import (
	"context"
	"slices"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/standing"
)

// Needs returns the snapshot from which all answers about the selected hosts' needs and pending updates come.
func (s *Service) Needs(ctx context.Context, sel fleet.Selector) (*standing.Snapshot, error) {
	expected := 0
	if sel.All() {
		expected = s.edge.Enrolled()
	}
	snapshot := s.newNeeds(expected)
	snapshot.Select = sel.String()
	err := s.loop.WithIndex(nil).WalkParts(ctx, func(f *loop.Fleet, hosts []fleet.HostID) {
		now := s.clock.Now()
		snapshot.BeginPart(f.State, f.Index, hosts, now)
		snapshot.Add(f.State, f.Inventory, hosts, sel, now)
	})
	if err != nil {
		return nil, err
	}
	return snapshot, s.addProspects(ctx, snapshot)
}

// NeedsOf is Needs for some hosts.
func (s *Service) NeedsOf(ctx context.Context, ids []fleet.HostID) (*standing.Snapshot, error) {
	snapshot := s.newNeeds(len(ids))
	parts := func(*loop.Fleet) ([][]fleet.HostID, int) {
		return slices.Collect(slices.Chunk(ids, loop.HostsPerStep)), 1
	}
	err := loop.InSteps(ctx, s.loop.WithIndex(nil), parts, func(f *loop.Fleet, part []fleet.HostID) {
		snapshot.BeginPart(f.State, f.Index, part, s.clock.Now())
		snapshot.Add(f.State, f.Inventory, part, fleet.Selector{}, s.clock.Now())
	})
	if err != nil {
		return nil, err
	}
	return snapshot, s.addProspects(ctx, snapshot)
}

// addProspects completes a snapshot whose hosts have been added.
func (s *Service) addProspects(ctx context.Context, snapshot *standing.Snapshot) error {
	prospects := snapshot.Prospects()
	if prospects == nil {
		return nil
	}
	return s.loop.WalkFleet(ctx, func(f *loop.Fleet, part []fleet.HostID) bool {
		return prospects.Add(f.State, f.Inventory, part, s.clock.Now())
	})
}

func (s *Service) newNeeds(hosts int) *standing.Snapshot {
	snapshot := &standing.Snapshot{Lacking: s.reports.Lacking}
	snapshot.Reserve(hosts)
	return snapshot
}

// AddConditions sets the condition, the standing and the CVEs of each host that is enrolled.
func (s *Service) AddConditions(ctx context.Context, hosts []api.Host) error {
	ids := make([]fleet.HostID, len(hosts))
	for i := range hosts {
		ids[i] = fleet.HostID(hosts[i].ID)
	}
	snapshot, err := s.NeedsOf(ctx, ids)
	if err != nil {
		return err
	}
	verdicts := snapshot.Verdicts()
	for i := range hosts {
		if len(verdicts) > 0 && verdicts[0].ID == ids[i] {
			hosts[i].Condition, hosts[i].Standing, verdicts = verdicts[0].Condition, verdicts[0].Standing, verdicts[1:]
		}
	}
	return s.addCVEs(ctx, hosts, ids)
}
