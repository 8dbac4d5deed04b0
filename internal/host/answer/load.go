package answer

import (
	"slices"

	"github.com/afloat-project/afloat/internal/host/procnet"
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
