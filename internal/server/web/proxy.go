package web

import (
	"context"
	"net/http"
	"strings"

	"github.com/afloat-project/afloat/internal/base/quota"
	"github.com/afloat-project/afloat/internal/server/edge"
)

// behindProxies replaces the address of a trusted proxy with that of its client. Rate limits,
// sessions and the audit all use the result.
func behindProxies(proxies edge.Proxies, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !proxies.Trusts(r.RemoteAddr) {
			next.ServeHTTP(w, r)
			return
		}
		client := proxies.Client(r.RemoteAddr, strings.Join(r.Header.Values("X-Forwarded-For"), ","))
		// The connection limit counts the connection for its latest client. The proxy reuses it
		// for other clients, so nothing learned from its handshake applies to the request.
		visitorOf(r).from.Store(new(quota.Address(client)))
		r = r.WithContext(context.WithValue(r.Context(), visitorKey{}, nil))
		r.RemoteAddr = client
		next.ServeHTTP(w, r)
	})
}
