package server

import (
	"cmp"
	"context"
	"time"

	"github.com/afloat-project/afloat/api"
)

// Status describes the server, without Shortfalls. It fails when the owner does not answer.
func (s *Server) Status(ctx context.Context) (api.Status, error) {
	v := api.Status{Version: s.cfg.Version, Epoch: s.lease.Epoch(), CAHash: s.identity.CA().Hash(),
		Connected: s.NATS.Connections()}
	v.Stopped, v.StoppedAt = s.StopNotice()
	v.HTTPS, v.NATS = s.Addresses()
	if s.member != nil {
		v.Leader, v.Connected, v.Cluster = s.member.relay.node, 0, s.member.Trouble()
		for _, one := range s.member.peers.list(time.Now()) {
			if one.Away {
				one.Connected = 0 // they count where they have gone
			}
			if !one.Away && one.Gateway == "" && !one.Provider && s.provided() {
				v.Cluster = cmp.Or(v.Cluster, "server "+one.Node+" lacks the --provider that another has: no machine is replaced while it leads")
			}
			v.Servers, v.Connected = append(v.Servers, one.Peer), v.Connected+one.Connected
		}
	}
	return ask(ctx, s, func(o *owner) (api.Status, error) {
		v.Hosts, v.Held, v.Shards, v.Beats = len(o.view.ByID), o.held, o.shards(), o.beats
		return v, nil
	})
}
