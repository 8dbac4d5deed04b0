package software

import (
	"cmp"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// This file finds the sites in the configuration of each web server. A site has the backends of all its paths,
// because a request for "/" can be rewritten to any. What cannot be read counts as a backend elsewhere.

func nginxEndpoints(p Running) []Endpoint {
	http := nginxConfig(p).named("http").blocks()
	shared := http.deep("server", "upstream")
	var sites []site
	withTLS, withProxyProtocol := map[netip.AddrPort]bool{}, map[netip.AddrPort]bool{} // one site sets these for its address
	for _, server := range http.named("server") {
		settings := server.block.deep()
		s := site{backends: nginxBackends(settings, http.named("upstream")), refusals: nginxRefusals(shared, server.block)}
		for _, d := range server.block.named("server_name") {
			s.names = append(s.names, d.args...)
		}
		// A file that cannot be read may have the default site. With 444, a rate limit closes the connection.
		unknownDefault := http.has(unread) && s.host() == ""
		if unknownDefault || slices.Contains(s.refusals, 444) {
			s.backends = append(s.backends, elsewhere)
		}
		listens := server.block.named("listen")
		if len(listens) == 0 && !server.block.has(unread) {
			listens = directives{{args: []string{"80"}}}
		}
		for _, l := range listens {
			s.address, s.isDefault = listenAddress(l.arg(0), 80), slices.Contains(l.args, "default_server") || slices.Contains(l.args, "default")
			withTLS[s.address] = withTLS[s.address] || slices.Contains(l.args, "ssl") || server.block.last("ssl").arg(0) == "on"
			withProxyProtocol[s.address] = withProxyProtocol[s.address] || slices.Contains(l.args, "proxy_protocol")
			if s.address.IsValid() && !slices.Contains(l.args, "quic") {
				sites = append(sites, s)
			}
		}
	}
	for i, s := range sites {
		sites[i].tls = withTLS[s.address]
	}
	return endpointsOf(slices.DeleteFunc(sites, func(s site) bool { return withProxyProtocol[s.address] }))
}

func nginxBackends(settings, upstreams directives) (all []Socket) {
	if settings.has(unread) {
		return []Socket{elsewhere}
	}
	for _, d := range settings.where(func(d directive) bool { return strings.HasSuffix(d.name, "_pass") }) {
		var group directives
		if match := urlBackend().FindStringSubmatch(d.arg(0)); match != nil {
			group = upstreams.with(match[2]).blocks()
		}
		if len(group) == 0 {
			all = append(all, backendOf(d.arg(0)))
		}
		for _, server := range group.named("server", unread) {
			all = append(all, backendOf(server.arg(0)))
		}
	}
	return all
}

// nginxRefusals returns the statuses with which any location of a server may refuse a request. shared are the directives outside of it.
func nginxRefusals(shared, server directives) (statuses []int) {
	for _, limit := range []string{"limit_req", "limit_conn"} {
		if !shared.has(limit) && !server.deep().has(limit) {
			continue
		}
		inherited := slices.Concat(shared, server).last(limit + "_status")
		for _, d := range append(server.deep().named(limit+"_status"), inherited) {
			status, _ := strconv.Atoi(d.arg(0)) // it may not be set
			statuses = append(statuses, cmp.Or(status, 503))
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(statuses)))
}

// apacheConfig returns Apache's configuration.
func apacheConfig(p Running) directives {
	root, file := "/etc/httpd", "conf/httpd.conf"
	if path.Base(p.Program) == "apache2" {
		root, file = cmp.Or(p.Variable("APACHE_CONFDIR"), "/etc/apache2"), "apache2.conf"
	}
	read := p.Read
	p.Read = func(pattern string) ([]string, bool) {
		if texts, ok := read(pattern); ok || strings.Contains(pattern, "*") {
			return texts, ok
		}
		texts, ok := read(path.Join(pattern, "*")) // it may be a directory
		return texts, ok && len(texts) > 0
	}
	return p.load(p.lastValue("-f", file), p.lastValue("-d", root), syntax{splitApache, []string{"include", "includeoptional"}})
}

// apacheEndpoints takes every condition, such as IfModule, as true.
func apacheEndpoints(p Running) []Endpoint {
	shared := apacheConfig(p).deep("virtualhost", "macro")
	if len(shared) == 0 || len(shared.named("remoteipproxyprotocol").with("on")) > 0 {
		return nil
	}
	var sites []site
	for _, socket := range p.ports("tcp") {
		port := socket.Address.Port()
		var own []site
		for _, host := range shared.named("virtualhost") {
			for _, arg := range host.args {
				if address := listenAddress(strings.TrimSuffix(arg, ":*"), port); address.Port() == port {
					own = append(own, apacheSite(address, host.block.deep(), shared))
				}
			}
		}
		if len(own) == 0 { // the main server answers
			own = append(own, apacheSite(socket.Address, nil, shared))
		}
		for i, s := range own {
			if s.address.Addr().IsUnspecified() && socket.Address.Addr() != loopback { // Listen has narrowed it
				own[i].address = socket.Address
			}
		}
		sites = append(sites, own...)
	}
	return endpointsOf(sites)
}

var apacheName = lazy.Regexp(`^\w+://|:\d+$`)

func apacheSite(address netip.AddrPort, own, shared directives) site {
	settings := slices.Concat(shared.where(func(d directive) bool { return d.name != unread }), own)
	s := site{address: address, tls: len(directives{settings.last("sslengine"), settings.last("gnutlsenable")}.with("on")) > 0}
	for _, d := range own.named("servername", "serveralias") {
		s.names = append(s.names, apacheName().ReplaceAllString(d.arg(0), ""))
	}
	for _, d := range settings {
		if target := apacheTarget(d); target != "" && !strings.Contains(target, "balancer://") { // its members follow
			s.backends = append(s.backends, backendOf(target))
		}
	}
	unknownDefault := shared.has(unread, "use") && s.host() == ""
	// mod_evasive takes requests for the "/" of several sites for an attack, and runs a command against their address.
	// mod_qos refuses with the status 500.
	mayBan := slices.ContainsFunc(shared.named("loadmodule"), func(d directive) bool {
		return strings.HasPrefix(d.arg(0), "evasive") || d.arg(0) == "qos_module"
	})
	mayInherit := shared.has(unread) && len(shared.named("loadmodule").with("proxy_module")) > 0
	unknownBackends := mayInherit || own.has(unread, "use") || settings.has("jkmount", "proxyremote", "fastcgiexternalserver")
	if unknownDefault || unknownBackends || mayBan {
		s.backends = append(s.backends, elsewhere)
	}
	return s
}

var proxyFlag = lazy.Regexp(`(?i)[\[,](p|proxy)[,\]]`)

// apacheTarget returns the URL to which a directive passes requests, or "".
func apacheTarget(d directive) string {
	switch d.name {
	case "proxypass", "proxypassmatch", "balancermember":
		for _, arg := range slices.Backward(d.args) {
			if strings.Contains(arg, "://") || strings.HasPrefix(arg, "${") {
				return arg
			}
		}
	case "sethandler", "addhandler":
		if strings.HasPrefix(d.arg(0), "proxy:") {
			return d.arg(0)
		}
	case "rewriterule":
		if proxyFlag().MatchString(d.arg(2)) {
			return d.arg(1)
		}
	}
	return ""
}

var caddyAddress = lazy.Regexp(`^(?:(https?)://)?([^:/{,]*)(?::(\d+))?,?$`)

// caddyEndpoints gives a site the backends of all snippets if it imports one.
func caddyEndpoints(p Running) []Endpoint {
	file := p.lastValue("--config", "")
	if !strings.HasPrefix(path.Base(file), "Caddyfile") || slices.Contains(p.Args, "--resume") {
		return nil
	}
	isSnippet := func(d directive) bool { return strings.HasPrefix(d.name, "(") }
	config := p.load(file, path.Dir(file), syntax{splitLines, []string{"import"}})
	if len(config) > 0 && len(config.blocks()) == 0 { // a single site needs no braces
		config = directives{{name: config[0].name, args: config[0].args, block: config[1:]}}
	}
	options, snippets := config.named("").blocks(), config.where(isSnippet).blocks().deep()
	standard := map[string]uint16{"http": cmp.Or(portOf(options.last("http_port").arg(0)), 80), "https": cmp.Or(portOf(options.last("https_port").arg(0)), 443)}
	var sites []site
	for _, block := range config.where(func(d directive) bool { return d.name != "" && len(d.block) > 0 && !isSnippet(d) }) {
		settings := block.block.deep()
		if settings.has(unread) && len(snippets) > 0 { // the name of a snippet is no file
			settings = slices.Concat(settings.where(func(d directive) bool { return d.name != unread }), snippets)
		}
		for _, address := range append([]string{block.name}, block.args...) {
			match := caddyAddress().FindStringSubmatch(address)
			if match == nil {
				continue
			}
			scheme, name := match[1], match[2]
			port := cmp.Or(portOf(match[3]), standard[cmp.Or(scheme, "https")])
			automatic := scheme == "" && name != "" && port != standard["http"]
			withTLS := scheme == "https" || port == standard["https"] || automatic
			for _, socket := range p.ports("tcp") {
				if socket.Address.Port() == port {
					sites = append(sites, site{address: socket.Address, names: []string{name}, isDefault: name == "", tls: withTLS, backends: caddyBackends(settings)})
				}
			}
		}
	}
	return endpointsOf(slices.DeleteFunc(sites, func(s site) bool { return s.host() == "" && !s.isDefault }))
}

func caddyBackends(settings directives) (all []Socket) {
	if settings.has(unread, "dynamic") {
		return []Socket{elsewhere}
	}
	for _, d := range settings.named("reverse_proxy", "php_fastcgi", "forward_auth", "to") {
		for _, arg := range d.args {
			if isMatcher := strings.ContainsAny(arg[:min(len(arg), 1)], "/*@"); !isMatcher {
				all = append(all, backendOf(arg))
			}
		}
	}
	return all
}

var (
	lighttpdInclude = lazy.Regexp(`(?m)^\s*include(_shell)?\s+"([^"]*)"`)
	lighttpdPort    = lazy.Regexp(`server\.port\s*:?=\s*"?(\d+)`)
	lighttpdSocket  = lazy.Regexp(`\$SERVER\["socket"\]\s*==\s*"([^"]*)"\s*\{([^{}]*)`)
	lighttpdHost    = lazy.Regexp(`\$HTTP\["host"\]\s*==\s*"([^":]*)`)
	lighttpdTLS     = lazy.Regexp(`ssl\.engine\s*:?=\s*"enable"`)
	lighttpdList    = lazy.Regexp(`[^()]+`)
	lighttpdBackend = lazy.Regexp(`"(?:host|socket)"\s*=>\s*"?([^",)\s]*)`)
	lighttpdToPort  = lazy.Regexp(`"port"\s*=>\s*"?(\d+)`)
)

// lighttpdEndpoints evaluates no condition, so that each site has all backends. It follows one level of includes.
func lighttpdEndpoints(p Running) []Endpoint {
	file := p.lastValue("-f", "")
	config := p.text(file)
	var backends []Socket
	for _, match := range lighttpdInclude().FindAllStringSubmatch(config, maxNesting) {
		included := match[2]
		if !path.IsAbs(included) {
			included = path.Join(path.Dir(file), included)
		}
		_, readable := p.Read(included)
		if match[1] == "" && readable && !lighttpdInclude().MatchString(p.text(included)) {
			config += p.text(included)
		} else if !strings.HasPrefix(included, "/usr/share/lighttpd/") { // Debian's scripts add only types and IPv6
			backends = append(backends, elsewhere)
		}
	}
	notOnlyHTTP := strings.Contains(config, "sockproxy") || strings.Contains(config, "hap-PROXY")
	if !path.IsAbs(file) || config == "" || notOnlyHTTP {
		return nil
	}
	backends = append(backends, lighttpdBackends(config)...)
	withTLS := map[uint16]bool{}
	for _, match := range lighttpdSocket().FindAllStringSubmatch(config, -1) {
		port := listenAddress(match[1], 80).Port()
		withTLS[port] = withTLS[port] || lighttpdTLS().MatchString(match[2])
	}
	if match := lighttpdPort().FindStringSubmatch(config); match != nil && lighttpdTLS().MatchString(lighttpdSocket().ReplaceAllString(config, "")) {
		withTLS[portOf(match[1])] = true
	}
	var sites []site
	for _, socket := range p.ports("tcp") {
		s := site{address: socket.Address, tls: withTLS[socket.Address.Port()], backends: backends}
		if strings.Contains(config, "evasive.max-conns-per-ip") {
			s.refusals = []int{403}
		}
		sites = append(sites, s)
		for _, match := range lighttpdHost().FindAllStringSubmatch(config, maxSites) {
			s.names = match[1:]
			sites = append(sites, s)
		}
	}
	return endpointsOf(sites)
}

func lighttpdBackends(config string) (all []Socket) {
	for _, settings := range lighttpdList().FindAllString(config, -1) {
		match := lighttpdBackend().FindStringSubmatch(settings)
		if match == nil {
			continue
		}
		if port := lighttpdToPort().FindStringSubmatch(settings); port != nil && !strings.HasPrefix(match[1], "/") {
			match[1] += ":" + port[1]
		}
		all = append(all, backendOf(match[1]))
	}
	return all
}

var (
	xmlComment      = lazy.Regexp(`(?s)<!--.*?-->`)
	tomcatConnector = lazy.Regexp(`<Connector\s[^>]*>`)
	tomcatPort      = lazy.Regexp(`\sport\s*=\s*["'](\d+)`)
	tomcatTLS       = lazy.Regexp(`\sSSLEnabled\s*=\s*["']true`)
)

// tomcatEndpoints leaves out AJP, and the port for a shutdown.
func tomcatEndpoints(p Running) []Endpoint {
	known := map[uint16]Endpoint{}
	for _, arg := range p.Args {
		base, ok := strings.CutPrefix(arg, "-Dcatalina.base=")
		if !ok || !path.IsAbs(base) {
			continue
		}
		config := xmlComment().ReplaceAllString(p.text(path.Join(base, "conf/server.xml")), "")
		for _, connector := range tomcatConnector().FindAllString(config, maxSites) {
			if port := tomcatPort().FindStringSubmatch(connector); port != nil && !strings.Contains(strings.ToLower(connector), "ajp") {
				known[portOf(port[1])] = Endpoint{Protocol: HTTP, TLS: tomcatTLS().MatchString(connector), Application: true}
			}
		}
	}
	return p.onPorts(known)
}

// haproxyEndpoints counts a frontend that tracks its clients as leading elsewhere: its rules may deny or ban them.
func haproxyEndpoints(p Running) []Endpoint {
	sections := haproxySections(haproxyConfig(p))
	var sites []site
	for _, front := range sections.where(func(s directive) bool { return isFrontend(s) && speaksHTTP(s) }) {
		settings := front.block
		var backends []Socket
		for _, d := range front.block.named("default_backend", "use_backend") {
			back := sections.with(d.arg(0)).where(func(s directive) bool { return s.name != "frontend" })
			settings = slices.Concat(settings, back.blocks())
			if len(back) == 0 { // its name comes from the request
				backends = append(backends, elsewhere)
			}
		}
		tracks := func(d directive) bool { return strings.Contains(strings.Join(d.args, " "), "track-sc") }
		if settings.has("server-template", "dispatch") || slices.ContainsFunc(settings, tracks) {
			backends = append(backends, elsewhere)
		}
		for _, server := range settings.named("server") {
			backends = append(backends, backendOf(server.arg(1)))
		}
		for _, bind := range front.block.named("bind") {
			for text := range strings.SplitSeq(bind.arg(0), ",") {
				if address := listenAddress(text, 0); address.IsValid() && !slices.Contains(bind.args, "accept-proxy") {
					sites = append(sites, site{address: address, tls: slices.Contains(bind.args, "ssl"), backends: backends})
				}
			}
		}
	}
	return endpointsOf(sites)
}
