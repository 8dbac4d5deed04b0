package server

import (
	"context"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/server/scope"
)

// Status describes the server, without Shortfalls. It fails when the owner does not answer.
func (s *Server) Status(ctx context.Context) (api.Status, error) {
	v := api.Status{Version: s.cfg.Version, Epoch: s.lease.Epoch(), CAHash: s.identity.CA().Hash(),
		Connected: s.NATS.Connections()}
	v.Stopped, v.StoppedAt = s.StopNotice()
	v.HTTPS, v.NATS = s.Addresses()
	v.WriteFailures, v.FailedWrites = s.writeFailures()
	s.topology.Describe(&v)
	status, err := ask(ctx, s, func(o *owner) (api.Status, error) {
		v.Hosts, v.Held, v.Shards, v.Beats = len(o.view.ByID), o.held, o.shards(), o.beats
		return v, nil
	})
	if err == nil && scope.Of(ctx).Limited() {
		err = s.limitStatus(ctx, &status)
	}
	return status, err
}
