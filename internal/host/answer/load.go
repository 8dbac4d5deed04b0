package answer

import (
	"context"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/host/procnet"
	"github.com/afloat-project/afloat/internal/model/signals"
	"github.com/afloat-project/afloat/internal/model/software"
)

// Clients can keep every worker of a service busy. Its answers then say nothing about an update.

// isOverloaded reports whether other clients may be why a request has got no answer, or a gateway's error.
func (s *survey) isOverloaded(r request, got result, all []request) bool {
	if got.slow {
		return s.hasClients(all)
	}
	hasQueue := func(h holder) bool { return s.bound[h.inode].Waiting > 0 }
	return got.relayed && slices.ContainsFunc(r.behind, hasQueue)
}

// hasClients reports whether another machine is connected to the port of any request, or just was.
// One service may pass its clients' load on to all the others.
func (s *survey) hasClients(all []request) (found bool) {
	_ = procnet.Each(s.root, "tcp", func(c procnet.Socket) bool { // without the table, the answer counts
		from := c.Remote.Addr()
		isRemote := c.State != procnet.Listening && !from.IsLoopback() && !slices.Contains(s.addresses, from)
		found = found || isRemote && slices.ContainsFunc(all, func(r request) bool { return r.Address.Port() == c.Local.Port() })
		return !found
	})
	return found
}

// The least numbers of open connections at which a server may be at its limit. Exim allows 20 by default, and a worker
// of nginx 512, of which a proxied request takes two.
const fullServer, fullWebServer = 16, 250

// isFull reports whether a service has so many connections that it may close a new one for that reason. One limit may
// cover all its ports, so those count too, unless they still answer. A broken handshake leaves no connection open.
func (s *survey) isFull(ctx context.Context, r request, all []request, limit time.Duration) bool {
	enough, total := fullServer, 0
	if r.Protocol == software.HTTP || r.isHandshake() {
		enough = fullWebServer
	}
	byPort := s.connectionsOf(r.holder.unit)
	for _, open := range byPort {
		total += open
	}
	for port, open := range byPort {
		if total < enough { // no further request can change that
			return false
		}
		i := slices.IndexFunc(all, func(other request) bool {
			return other.holder.unit == r.holder.unit && other.Network == "tcp" && other.Address.Port() == port
		})
		canAsk := i >= 0 && port != r.Address.Port()
		if canAsk && all[i].make(ctx, limit).state == signals.Works {
			total -= open
		}
	}
	return total >= enough
}

// connectionsOf counts the open connections to each TCP port of a service.
func (s *survey) connectionsOf(unit string) map[uint16]int {
	ports, open := map[uint16]bool{}, map[uint16]int{}
	for inode, h := range s.holders {
		if b := s.bound[inode]; h.unit == unit && b.Network == "tcp" {
			ports[b.Address.Port()] = true
		}
	}
	_ = procnet.Each(s.root, "tcp", func(c procnet.Socket) bool { // without the table, the answer counts
		if c.State == procnet.Established && ports[c.Local.Port()] {
			open[c.Local.Port()]++
		}
		return true
	})
	return open
}
