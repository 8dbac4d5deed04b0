package answer

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/host/compare"
	"github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/signals"
	"github.com/afloat-project/afloat/internal/model/software"
)

// request is an endpoint that is safe to ask.
type request struct {
	software.Endpoint
	subject signals.Subject
	holder  holder
	// file is compare.Bound.File.
	file   uint32
	behind backends
}

// backends are the local services to which a site passes requests on.
type backends []holder

func (all backends) each(part func(holder) string) (names []string) {
	for _, h := range all {
		names = append(names, part(h))
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

func (all backends) units() []string    { return all.each(func(h holder) string { return h.unit }) }
func (all backends) programs() []string { return all.each(func(h holder) string { return h.program }) }

func (all backends) include(units []string) bool {
	return !slices.ContainsFunc(units, func(name string) bool { return !slices.Contains(all.units(), name) })
}

// requests returns what may be asked now.
func (s *survey) requests(q signals.Query) (all []request) {
	bansLoopback := s.fail2ban && bansLoopback(s.root)
	for _, known := range s.servers {
		shaken := map[software.Socket]bool{}
		for _, e := range known.endpoints {
			h, held := s.holderOf(s.receivers(e.Socket))
			if !held || h.server != known || !s.isLocal(e.Socket) {
				continue
			}
			r := request{Endpoint: e, holder: h, file: s.bound[h.inode].File}
			// fail2ban exempts the addresses of "localhost", which may lack ::1.
			mayBeBanned := s.fail2ban && (bansLoopback || e.Address.Addr().Is6())
			allowed := !mayBeBanned || !protocols[e.Protocol].hasJails
			if e.Protocol == software.HTTP {
				allowed = allowed && !q.NoHTTP && s.follow(&r, e.Backends, 0)
			}
			// The older version has other code, and is compared even where no page works.
			isHTTPS := e.Protocol == software.HTTP && e.TLS
			if isHTTPS && !shaken[e.Socket] {
				all, shaken[e.Socket] = append(all, r.only(software.Handshake12)), true
			}
			if allowed {
				all = append(all, r)
			} else if isHTTPS {
				all = append(all, r.only(software.Handshake))
			}
		}
	}
	for i, r := range all {
		all[i].subject = signals.Subject{Kind: signals.Answer, Unit: r.holder.unit, Name: r.name()}
		if r.Application { // it may refuse any name but that of its site
			all[i].Host = siteOf(r, all)
		}
	}
	return all
}

// only returns the request cut short after its handshake.
func (r request) only(handshake software.Protocol) request {
	return request{Endpoint: software.Endpoint{Socket: r.Socket, Protocol: handshake, TLS: true, Host: r.Host}, holder: r.holder, file: r.file}
}

func (r request) isHandshake() bool {
	return r.Protocol == software.Handshake || r.Protocol == software.Handshake12
}

// maxHops bounds a chain of proxies.
const maxHops = 3

// follow adds the services behind some backends to a request. It reports false if the request could leave the host,
// start an idle service, or reach a user's program.
func (s *survey) follow(r *request, next []software.Socket, hops int) bool {
	known, closedPort := len(r.behind), false
	for _, to := range next {
		if hops == maxHops || !s.isLocal(to) {
			return false
		}
		inodes := s.receivers(to)
		if len(inodes) == 0 && to.Address.Addr().IsLoopback() { // "localhost" has two addresses
			inodes = s.receivers(software.Socket{Network: to.Network, Address: netip.AddrPortFrom(netip.IPv6Loopback(), to.Address.Port())})
		}
		// The list of sockets lacks those of other network namespaces, such as a container's.
		if unlisted := len(inodes) == 0 && to.Network == "unix"; unlisted && fileAt(filepath.Join(s.root, to.Path)) != 0 {
			return false
		}
		if len(inodes) == 0 {
			closedPort = closedPort || to.Network == "tcp"
			continue
		}
		h, held := s.holderOf(inodes)
		if !held {
			return false
		}
		r.behind = append(r.behind, h)
		inner := h.server.endpointsAt(s.bound[h.inode].Socket)
		mayForward := h.server != nil || software.NetworkOf(filepath.Base(h.program)).Forwards != nil
		if len(inner) == 0 && mayForward {
			return false
		}
		for _, e := range inner {
			r.Refusals = slices.Concat(r.Refusals, e.Refusals)
			if !s.follow(r, e.Backends, hops+1) {
				return false
			}
		}
	}
	// A closed port beside an open one is a spare. Otherwise the firewall may forward it, as for a node port of Kubernetes.
	return !closedPort || len(r.behind) > known
}

// endpointsAt returns those on the port or path of a socket. The server may be nil.
func (known *server) endpointsAt(at software.Socket) []software.Endpoint {
	if known == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(known.endpoints), func(e software.Endpoint) bool {
		return e.Path != at.Path || e.Address.Port() != at.Address.Port()
	})
}

// siteOf returns the name of a site in front of an application server, or "".
func siteOf(application request, all []request) string {
	for _, r := range all {
		if r.Host != "" && slices.Contains(r.behind, application.holder) {
			return r.Host
		}
	}
	return ""
}

// authority returns the host and port of the request's URL.
func (r request) authority() string {
	if r.Network == "unix" {
		return cmp.Or(r.Host, "localhost")
	}
	standard := ":80"
	if r.TLS {
		standard = ":443"
	}
	return strings.TrimSuffix(net.JoinHostPort(cmp.Or(r.Host, r.Address.Addr().String()), fmt.Sprint(r.Address.Port())), standard)
}

func (r request) scheme() string {
	if r.TLS && !r.isHandshake() {
		return string(r.Protocol) + "s"
	}
	return string(r.Protocol)
}

// name returns the request as a URL. That has only the file name of a Unix socket, whose directory may be a user's.
func (r request) name() string {
	where := r.Address.String()
	if r.Network == "unix" {
		where = fmt.Sprintf("%.64s", strings.ToValidUTF8(filepath.Base(r.Path), "?"))
	} else if r.Protocol == software.HTTP || r.isHandshake() {
		where = r.authority()
	}
	if r.Protocol == software.HTTP {
		where += "/"
	}
	return r.scheme() + "://" + where
}

// isExcused reports whether the file may-be-lost names the request's socket or service.
func (r request) isExcused(patterns []string) bool {
	names := []string{fmt.Sprint(r.Network, ":", r.Address.Port()), fmt.Sprint(r.Network, ":localhost:", r.Address.Port()), "unix:" + r.Path}
	return slices.ContainsFunc(names, func(name string) bool {
		return compare.Entry{Kind: compare.Listener, Name: name, Unit: r.holder.unit}.Matches(patterns)
	})
}

var (
	bansSelf        = lazy.Regexp(`(?mi)^\s*ignoreself\s*[=:]\s*(false|no|off|0)\b`)
	exemptsLoopback = lazy.Regexp(`(?m)^\s*ignoreip\s*[=:].*\b127\.0\.0\.[01]\b`)
)

// bansLoopback reports whether fail2ban has lost its default exemption of the host itself.
func bansLoopback(root string) bool {
	read := unit.Process{UID: uint32(os.Geteuid())}.Running(root).Read
	var config []string
	for _, pattern := range []string{"jail.conf", "jail.local", "jail.d/*.conf", "jail.d/*.local"} {
		texts, _ := read("/etc/fail2ban/" + pattern) // most are optional
		config = append(config, texts...)
	}
	return slices.ContainsFunc(config, bansSelf().MatchString) && !slices.ContainsFunc(config, exemptsLoopback().MatchString)
}
