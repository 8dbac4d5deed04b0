package server

import (
	"context"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/scope"
)

// Host returns the host with that ID or name. A revoked host is found only by its ID.
func (s *Server) Host(ctx context.Context, name string) (api.Host, error) {
	id, err := s.FindHost(ctx, name)
	if err != nil {
		return api.Host{}, err
	}
	return look(ctx, s, func(o *owner) (api.Host, error) { return o.show(o.hosts[id], s.clock.Read()), nil })
}

// HostsAfter returns up to limit selected hosts whose ID is greater than after, ordered by ID.
func (s *Server) HostsAfter(ctx context.Context, sel fleet.Selector, after fleet.HostID, limit int) ([]api.Host, error) {
	rest := func(o *owner) ([]fleet.HostID, int) {
		i, _ := slices.BinarySearch(o.view.Hosts(), after)
		return o.view.Hosts()[i:], hostsPerStep
	}
	out, sc := []api.Host{}, scope.Of(ctx)
	err := stepWhile(ctx, s, rest, func(o *owner, id fleet.HostID) bool {
		if len(out) >= limit {
			return false
		}
		if h := o.hosts[id]; id > after && h.in(sc) && h.reg.Revoked.IsZero() && sel.Matches(h.status.Labels) {
			out = append(out, o.show(h, s.clock.Read()))
		}
		return true
	})
	return out, err
}

// FindBundle returns the digest of the bundle with that digest, digest prefix or name.
func (s *Server) FindBundle(ctx context.Context, name string) (bundle.Digest, error) {
	return look(ctx, s, func(o *owner) (bundle.Digest, error) { return o.findBundle(name) })
}

// StopNotice returns the emergency stop as text, and when it was set. Both are zero if there is none.
func (s *Server) StopNotice() (text string, at time.Time) {
	if stop := s.Stopped(); stop != nil {
		return stop.String(), stop.At.UTC()
	}
	return "", time.Time{}
}
