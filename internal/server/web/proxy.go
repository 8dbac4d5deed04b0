package web

import (
	"net/http"
	"strings"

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
		edge.CountFor(r, client)
		next.ServeHTTP(w, edge.Relayed(r, client))
	})
}
