package software

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// site is one virtual host on one address of a web server.
type site struct {
	// address may be a wildcard.
	address netip.AddrPort
	names   []string
	// isDefault is set if it gets the requests for names that no site has. Otherwise the first on its address does.
	isDefault, tls bool
	backends       []Socket
	refusals       []int
}

// elsewhere is a backend that may be on another host.
var elsewhere = Socket{}

// hostName matches a site's name that is no pattern and has no variable.
var hostName = lazy.Regexp(`^[A-Za-z0-9][A-Za-z0-9_.-]{0,252}$`)

func (s site) host() string {
	for _, name := range s.names {
		if name = strings.TrimPrefix(name, "."); hostName().MatchString(name) { // for nginx, ".example.org" includes example.org
			return strings.ToLower(name)
		}
	}
	return ""
}

// maxSites bounds the sites of one server that get requests.
const maxSites = 32

// endpointsOf returns one endpoint for each site and port, IPv4 first. It leaves out a site that no request can name.
func endpointsOf(sites []site) (all []Endpoint) {
	defaults := map[netip.AddrPort]int{}
	slices.SortStableFunc(sites, func(a, b site) int { return a.address.Addr().BitLen() - b.address.Addr().BitLen() })
	for i, s := range sites {
		if _, known := defaults[s.address]; !known || s.isDefault {
			defaults[s.address] = i
		}
	}
	for i, s := range sites {
		address := s.address.Addr()
		if address == netip.IPv6Unspecified() {
			address = netip.IPv6Loopback()
		} else if address.IsUnspecified() {
			address = loopback
			if _, taken := defaults[netip.AddrPortFrom(loopback, s.address.Port())]; taken { // by a status page, for example
				address = loopback.Next()
			}
		}
		e := Endpoint{Socket: tcp(address, s.address.Port()), Protocol: HTTP, TLS: s.tls, Host: s.host(), Backends: s.backends, Refusals: s.refusals}
		reachable := e.Host != "" || defaults[s.address] == i
		repeats := slices.ContainsFunc(all, func(o Endpoint) bool { return o.Host == e.Host && o.Address.Port() == e.Address.Port() })
		if reachable && !repeats && len(all) < maxSites {
			all = append(all, e)
		}
	}
	return all
}

// listenAddress reads "80", ":80", "*:80", "10.0.0.1:80", "[::]:80" or "10.0.0.1". It is not valid for anything else.
func listenAddress(text string, defaultPort uint16) netip.AddrPort {
	host, port := text, defaultPort
	if i := strings.LastIndexByte(text, ':'); i > strings.LastIndexByte(text, ']') {
		host, port = text[:i], portOf(text[i+1:])
	} else if portOf(text) != 0 {
		host, port = "", portOf(text)
	}
	address, _ := netip.ParseAddr(strings.Trim(host, "[]")) // the zero value is not valid
	switch host {
	case "", "*", "_default_":
		address = netip.IPv4Unspecified()
	case "localhost":
		address = loopback
	}
	if port == 0 || !address.IsValid() {
		return netip.AddrPort{}
	}
	return netip.AddrPortFrom(address, port)
}

var (
	namesPath   = lazy.Regexp(`^/|^unix[/@]|unix:`)
	unixBackend = lazy.Regexp(`^(?:[\w+-]+://|proxy:)?(?:unix[:@]|unix/)?/*(/[^:|$]+)(?:[:|].*)?$`)
	urlBackend  = lazy.Regexp(`^(?:proxy:)?(?:([\w+-]+)://)?([^/$]+)`)
)

// backendOf reads the address of a backend in any of the web servers' forms. It looks up no name but "localhost".
func backendOf(text string) Socket {
	isUnix := namesPath().MatchString(text)
	if match := unixBackend().FindStringSubmatch(text); isUnix && match != nil {
		return Socket{Network: "unix", Path: match[1]}
	}
	match := urlBackend().FindStringSubmatch(text)
	if isUnix || match == nil {
		return elsewhere
	}
	address := listenAddress(match[2], cmp.Or(map[string]uint16{"https": 443, "wss": 443, "ajp": 8009, "ldap": 389, "ldaps": 636}[match[1]], 80))
	switch {
	case !address.IsValid():
		return elsewhere
	case address.Addr().IsUnspecified():
		return tcp(loopback, address.Port())
	}
	return tcp(address.Addr(), address.Port())
}

// applicationEndpoints returns all sockets of a server that speaks only HTTP.
func applicationEndpoints(p Running) []Endpoint {
	if p.hasOption("--proxy-protocol") {
		return nil
	}
	e := Endpoint{Protocol: HTTP, TLS: p.hasOption("--certfile", "--ssl-certfile"), Application: true}
	sockets := slices.DeleteFunc(append(p.ports("tcp"), p.paths("*")...), func(s Socket) bool { return strings.HasSuffix(s.Path, ".ctl") })
	return speaking(e, sockets...)
}

const relaysText = "nothing, also through a site in front of it"

// relays is the Endpoints of a proxy whose backends are unknown.
func relays(Running) []Endpoint { return nil }
