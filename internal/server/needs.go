package server

import (
	"context"
	"slices"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/catalog"
)

// Needs returns the snapshot from which all answers about the selected hosts' needs and pending updates come.
func (s *Server) Needs(ctx context.Context, sel fleet.Selector) (*catalog.Snapshot, error) {
	snapshot := s.newNeeds()
	err := s.walkParts(ctx, func(o *owner, hosts []fleet.HostID) {
		now, expected := s.clock.Now(), 0
		if sel.All() {
			expected = len(o.view.ByID)
		}
		snapshot.BeginPart(o.state, o.view, hosts, expected, now)
		snapshot.Add(o.state, o.view.Inventory, hosts, sel, now)
	})
	if err != nil {
		return nil, err
	}
	return snapshot, s.addProspects(ctx, snapshot)
}

// NeedsOf is Needs for some hosts.
func (s *Server) NeedsOf(ctx context.Context, ids []fleet.HostID) (*catalog.Snapshot, error) {
	snapshot := s.newNeeds()
	parts := func(*owner) ([][]fleet.HostID, int) { return slices.Collect(slices.Chunk(ids, hostsPerStep)), 1 }
	err := inSteps(ctx, s, parts, func(o *owner, part []fleet.HostID) {
		snapshot.BeginPart(o.state, o.view, part, len(ids), s.clock.Now())
		snapshot.Add(o.state, o.view.Inventory, part, fleet.Selector{}, s.clock.Now())
	})
	if err != nil {
		return nil, err
	}
	return snapshot, s.addProspects(ctx, snapshot)
}

// addProspects completes a snapshot whose hosts have been added.
func (s *Server) addProspects(ctx context.Context, snapshot *catalog.Snapshot) error {
	prospects := snapshot.Prospects()
	if prospects == nil {
		return nil
	}
	return s.walkFleet(ctx, func(o *owner, part []fleet.HostID) bool {
		prospects.Add(o.state, o.view.Inventory, part, s.clock.Now())
		return true
	})
}

func (s *Server) newNeeds() *catalog.Snapshot { return &catalog.Snapshot{Lacking: s.Reports.Lacking} }

// AddConditions sets the condition and the standing of each host that is enrolled.
func (s *Server) AddConditions(ctx context.Context, hosts []api.Host) error {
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
	return nil
}
