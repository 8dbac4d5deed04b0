package client

import (
	"cmp"
	"crypto/tls"
	"errors"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/ordering"
)

// route is one way to a server.
type route struct {
	url   string // tls://HOST:PORT for a NATS port; otherwise that of HTTPS requests and of the WebSocket
	proxy string // URL of an HTTP proxy, "" for a direct connection
	ca    string // see Connection.CA
}

// isNATSPort reports whether r leads to a server's NATS port.
func (r route) isNATSPort() bool { return !strings.HasPrefix(r.url, "http") }

// String omits the proxy's credentials.
func (r route) String() string {
	if proxy, err := url.Parse(r.proxy); err == nil && r.proxy != "" {
		return r.url + " through the proxy " + proxy.Host
	}
	return r.url
}

// transport returns a new HTTP transport for r. pinned is used unless r ends at a reverse proxy.
func (r route) transport(pinned *tls.Config) (*http.Transport, error) {
	const handshakeLimit = 20 * time.Second // a host under emulation needs seconds for TLS
	t := &http.Transport{
		TLSClientConfig: pinned, DialContext: (&net.Dialer{Timeout: dialLimit}).DialContext, TLSHandshakeTimeout: handshakeLimit,
		MaxIdleConns: 1, IdleConnTimeout: transportLife, ResponseHeaderTimeout: 30 * time.Second,
	}
	var err error
	if r.ca != "" {
		t.TLSClientConfig, err = reverseProxyTLS(r.ca)
	}
	if r.proxy != "" {
		t.Proxy = func(*http.Request) (*url.URL, error) { return parseProxy(r.proxy) }
	}
	return t, err
}

var errInvalidProxy = errors.New("the proxy's URL is invalid")

// parseProxy is url.Parse without the URL in its error, because that can contain a password.
func parseProxy(text string) (*url.URL, error) {
	proxy, err := url.Parse(text)
	if err != nil {
		return nil, errInvalidProxy
	}
	return proxy, nil
}

// environmentProxy returns the proxy that HTTPS_PROXY and NO_PROXY select for a URL, or "".
func environmentProxy(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return ""
	}
	proxy, err := http.ProxyFromEnvironment(&http.Request{URL: u})
	if err != nil || proxy == nil {
		return ""
	}
	return proxy.String()
}

// routesTo returns the ways to one HTTP address: the environment's proxy, the saved one, and then
// none, so that a retired proxy does not cut the host off.
func routesTo(address, ca, savedProxy string) (routes []route) {
	for _, proxy := range []string{environmentProxy(address), savedProxy} {
		if proxy != "" {
			routes = appendNew(routes, route{address, proxy, ca})
		}
	}
	return append(routes, route{url: address, ca: ca})
}

// httpsRoutes returns all ways to the servers' HTTPS ports, in the order in which to try them.
func httpsRoutes(id Identity, c Connection) []route {
	var learned, given []route
	for _, address := range shuffled(id.Servers) { // so that hosts spread over a cluster
		learned = appendNew(learned, routesTo(address, "", c.Proxy)...)
	}
	addresses := splitServers(cmp.Or(c.Server, id.Server))
	if c.CA != "" && id.Public != "" {
		addresses = append(addresses, id.Public)
	}
	for _, address := range addresses {
		given = appendNew(given, routesTo(address, c.CA, c.Proxy)...)
	}
	if c.CA != "" { // a host behind a reverse proxy seldom reaches the servers themselves
		return appendNew(given, learned...)
	}
	return appendNew(learned, given...)
}

// natsRoutes returns the servers' NATS ports in random order. They are never reached through a proxy.
func natsRoutes(id Identity) (routes []route) {
	for _, address := range shuffled(id.NATS) {
		routes = appendNew(routes, route{url: address})
	}
	return routes
}

func appendNew(routes []route, more ...route) []route {
	for _, r := range more {
		if !slices.Contains(routes, r) {
			routes = append(routes, r)
		}
	}
	return routes
}

func shuffled(list []string) []string {
	list = slices.Clone(list)
	rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list
}

// moveToFront moves the routes that match before the others, and otherwise keeps the order.
func moveToFront(routes []route, matches func(route) bool) []route {
	others := slices.DeleteFunc(slices.Clone(routes), matches)
	return appendNew(slices.DeleteFunc(routes, func(r route) bool { return !matches(r) }), others...)
}

// demoted are routes that have failed, oldest failure first.
type demoted []route

// add makes r the last route to be tried.
func (d *demoted) add(r route) {
	const most = 256 // more than any host knows; it bounds those that no longer exist
	d.remove(r)
	*d = append((*d)[max(0, len(*d)-most):], r)
}

func (d *demoted) remove(r route) {
	*d = slices.DeleteFunc(*d, func(other route) bool { return other == r })
}

// sort moves the demoted routes to the end, so that each route gets its turn before a failed one gets another.
func (d demoted) sort(routes []route) []route {
	ordering.Sort(routes, func(a, b route) int { return cmp.Compare(slices.Index(d, a), slices.Index(d, b)) })
	return routes
}

// routeErrors are the failures of several routes, in one line.
type routeErrors []error

func (e routeErrors) Error() string {
	texts := make([]string, len(e))
	for i, err := range e {
		texts[i] = err.Error()
	}
	return strings.Join(texts, "; ")
}

func (e routeErrors) Unwrap() []error { return e }
