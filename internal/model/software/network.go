package software

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// Network is what a program's listening sockets mean for the other hosts that run it.
type Network struct {
	// Names is a pattern of its executables, and of its services without instance and ".service".
	Names  string
	Quorum Quorum
	// Forwards reports whether it passes plain TCP on, so that other hosts may reach any port through it.
	// It is nil for a program that never does. When says the same for people.
	Forwards func(Running) bool
	When     string
}

// Quorum says whether the hosts of a program may need a majority to work.
type Quorum int

// The values of Quorum.
const (
	UnknownQuorum Quorum = iota
	// NoQuorum is a program that works on each host by itself, however it is configured.
	NoQuorum
	// Clustered is a program that may be a member of a cluster, even if it listens only on loopback.
	Clustered
)

// Running is a process of a program.
type Running struct {
	// Program is the path of its executable, and Args are the words of its command line.
	Program string
	Args    []string
	// Read returns the texts of a file, or of those in one directory that match a pattern.
	// It leaves out those that it cannot read or trust, and reports false then.
	Read func(pattern string) ([]string, bool)
	// Variable returns a value of its environment.
	Variable func(name string) string
	// Sockets are those on which it or its workers listen. Only Answer.Endpoints gets them.
	Sockets []Socket
}

func noQuorum(names string) Network  { return Network{Names: names, Quorum: NoQuorum} }
func clustered(names string) Network { return Network{Names: names, Quorum: Clustered} }

// networkPattern has one group for each of its rows.
type networkPattern struct {
	names *regexp.Regexp
	rows  []Network
}

var networks = sync.OnceValue(func() (all networkPattern) {
	var groups []string
	for _, p := range Programs() {
		if p.Network.Names != "" {
			groups = append(groups, "("+strings.ReplaceAll(p.Network.Names, "(", "(?:")+")")
			all.rows = append(all.rows, p.Network)
		}
	}
	all.names = regexp.MustCompile(`^(?:` + strings.Join(groups, "|") + `)$`)
	return all
})

// NetworkOf returns what is known of an executable's or a service's base name, or the zero value.
func NetworkOf(name string) Network {
	groups := networks().names.FindStringSubmatch(name)
	if groups == nil {
		return Network{}
	}
	return networks().rows[slices.Index(groups[1:], name)]
}

func always(Running) bool { return true }

// sshForwards reports whether an SSH client has a forward on its command line. Peers are alike, so one
// that leads to a peer implies one that leads here.
func sshForwards(p Running) bool {
	return slices.ContainsFunc(p.Args, func(arg string) bool {
		options, isOption := strings.CutPrefix(arg, "-")
		byLetter := isOption && strings.ContainsAny(options, "RL")
		lower := strings.ToLower(arg)
		return byLetter || strings.Contains(lower, "remoteforward") || strings.Contains(lower, "localforward")
	})
}

// valuesOf returns the words that follow an option.
func (p Running) valuesOf(option string) (values []string) {
	for i := 1; i < len(p.Args); i++ {
		if p.Args[i-1] == option {
			values = append(values, p.Args[i])
		}
	}
	return values
}

// nginxConfig returns nginx's configuration.
func nginxConfig(p Running) directives {
	file := p.lastValue("-c", "")
	if file == "" && !p.hasOption("-c") && path.Dir(p.Program) == "/usr/sbin" { // a local build has another default
		file = "/etc/nginx/nginx.conf"
	}
	if !path.IsAbs(file) {
		return directives{{name: unread}}
	}
	return p.load(file, path.Dir(file), syntax{splitNginx, []string{"include"}})
}

// nginxForwards reports whether nginx has a stream block, or its configuration is unknown.
func nginxForwards(p Running) bool { return nginxConfig(p).has("stream", unread) }

// haproxyConfig returns HAProxy's configuration, or "" if that is unknown.
func haproxyConfig(p Running) string {
	if slices.Contains(p.Args, "--") {
		return ""
	}
	var config []string
	for _, file := range p.valuesOf("-f") {
		texts, ok := p.Read(file)
		if !ok { // it may be a directory
			texts, ok = p.Read(path.Join(file, "*.cfg"))
		}
		if !ok || !path.IsAbs(file) {
			return ""
		}
		config = append(config, texts...)
	}
	return strings.Join(config, "\n")
}

// haproxyForwards reports whether HAProxy accepts connections in another mode than HTTP, or its configuration is unknown.
func haproxyForwards(p Running) bool {
	config := haproxyConfig(p)
	return config == "" || slices.ContainsFunc(haproxySections(config), func(s directive) bool { return isFrontend(s) && !speaksHTTP(s) })
}

// haproxySections returns the proxies. Each has the settings of its defaults before its own.
// It does not follow "from", so such a section has only its own.
func haproxySections(config string) (all directives) {
	var defaults directives
	for line := range strings.Lines(config) {
		words := wordsOf(line)
		if len(words) == 0 {
			continue
		}
		d := directive{name: words[0], args: words[1:]}
		if slices.Contains([]string{"defaults", "frontend", "listen", "backend", "global", "peers", "ring", "log-forward"}, d.name) {
			all = append(all, d)
		} else if len(all) > 0 {
			all[len(all)-1].block = append(all[len(all)-1].block, d)
		}
	}
	for i, section := range all {
		switch {
		case section.name == "defaults":
			defaults = section.block
		case !slices.Contains(section.args, "from"):
			inherited := defaults.where(func(d directive) bool { return d.name != "mode" || !section.block.has("mode") })
			all[i].block = slices.Concat(inherited, section.block)
		}
	}
	return all.named("frontend", "listen", "backend")
}

func isFrontend(section directive) bool { return section.name != "backend" }

// speaksHTTP reports whether a proxy has the mode http, also in each conditional block. HAProxy's default is tcp.
func speaksHTTP(section directive) bool {
	modes := section.block.named("mode")
	return len(modes) > 0 && len(modes.with("http")) == len(modes)
}
