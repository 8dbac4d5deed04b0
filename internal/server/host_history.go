package server

import (
	"context"

	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/scope"
)

// SelectHosts implements hosthistory.Hosts. A revoked host keeps its last labels.
func (s *Server) SelectHosts(ctx context.Context, sel fleet.Selector, among []fleet.HostID) (map[fleet.HostID]bool, error) {
	return look(ctx, s, func(o *owner) (map[fleet.HostID]bool, error) {
		enrolled, sc := map[fleet.HostID]bool{}, scope.Of(ctx)
		for _, id := range among {
			if h := o.hosts[id]; h.in(sc) && sel.Matches(h.status.Labels) {
				enrolled[id] = h.reg.Revoked.IsZero()
			}
		}
		return enrolled, nil
	})
}
