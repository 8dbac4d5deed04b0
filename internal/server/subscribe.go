package server

import (
	"context"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/ingress"
)

// routes returns the subjects on which hosts' messages arrive.
func (s *Server) routes() []ingress.Route {
	to := func(subject string, handle func(context.Context, *nats.Msg)) ingress.Route {
		r := ingress.Route{Subject: subject, Admit: s.Quotas.Admit, Handle: func(ctx context.Context, m *nats.Msg, _ bool) { handle(ctx, m) }}
		if s.member != nil {
			prefix := toLeader(s.lease.Term())
			r.Subject, r.Admit = prefix+subject, func(m *nats.Msg) bool { m.Subject = strings.TrimPrefix(m.Subject, prefix); return true }
		}
		return r
	}
	all := []ingress.Route{to(wire.AllReports, s.onReport), to(wire.AllRequests, s.onOrders)}
	if s.member != nil {
		return append(all, to(beatsTo, s.onBeats), to(refusedTo, s.onRefused))
	}
	return append(all, ingress.Route{Subject: wire.AllBeats, Admit: s.Quotas.Admit, Handle: s.onBeat()})
}
