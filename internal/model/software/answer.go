package software

import (
	"net/netip"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// Answer is how a program shows on its own sockets that it works. Package answer makes the requests.
type Answer struct {
	// Names is a pattern of the process that opens its sockets: its executable, its name, its script or its main class.
	Names string
	// Opening describes the requests in the reference.
	Opening string
	// Endpoints returns what can be asked of a process. It leaves out the sockets whose protocol is not certain.
	Endpoints func(Running) []Endpoint
}

// Protocol is what a socket speaks. It is also the scheme of its URL.
type Protocol string

// The protocols. Handshake is TLS with nothing after it, and Handshake12 the same in version 1.2.
const (
	Handshake   Protocol = "tls"
	Handshake12 Protocol = "tls1.2"
	HTTP        Protocol = "http"
	SMTP        Protocol = "smtp"
	IMAP        Protocol = "imap"
	POP         Protocol = "pop3"
	Sieve       Protocol = "sieve"
	DNS         Protocol = "dns"
	PostgreSQL  Protocol = "postgresql"
	MySQL       Protocol = "mysql"
	Redis       Protocol = "redis"
	Memcached   Protocol = "memcached"
)

// Socket is an address on which a program listens. The zero value is one that is unknown, or given by a host name.
type Socket struct {
	// Network is tcp, udp or unix. A Unix socket has a Path, and the others an Address.
	Network string
	Address netip.AddrPort
	Path    string
}

func (s Socket) String() string {
	if s.Network == "unix" {
		return s.Path
	}
	return s.Address.String()
}

// Endpoint is one thing that a program can be asked for.
type Endpoint struct {
	// Socket is where the request goes. Its address is never a wildcard.
	Socket
	Protocol Protocol
	// TLS is set if the connection begins with a handshake.
	TLS bool
	// Host is the site's name, or the name to look up. It may be empty.
	Host string
	// Backends are where the program may pass a request on to.
	Backends []Socket
	// Refusals are the HTTP statuses of its rate limits, beside 429.
	Refusals []int
	// Application is set for an application server, whose site has its name in the proxy in front of it.
	Application bool
	// Recursive is set for a DNS server that refuses a query without the flag RD.
	Recursive bool
}

// interpreter matches the programs whose first argument says what they run.
var interpreter = regexpOf(`(python|pypy|ruby)[0-9.]*`)

func regexpOf(names string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(?:` + names + `)$`) })
}

var answerPatterns = sync.OnceValue(func() map[string]func() *regexp.Regexp {
	patterns := map[string]func() *regexp.Regexp{}
	for _, p := range Programs() {
		if p.Answer.Names != "" {
			patterns[p.Name] = regexpOf(p.Answer.Names)
		}
	}
	return patterns
})

// OfProcess returns the row with an Answer for a process, or the zero value. args is called only for an interpreter or for Java.
func OfProcess(executable, name string, args func() []string) Program {
	title, _, _ := strings.Cut(name, " ") // as in "gunicorn: master"
	names := []string{path.Base(executable), strings.TrimSuffix(title, ":")}
	if interpreter().MatchString(names[0]) {
		if words := args(); len(words) > 2 && words[1] == "-m" {
			names = append(names, words[2])
		} else if len(words) > 1 {
			names = append(names, path.Base(words[1]))
		}
	}
	if names[0] == "java" {
		names = slices.DeleteFunc(args(), func(arg string) bool { return !strings.Contains(arg, ".") }) // one is its main class
	}
	for _, p := range Programs() {
		if pattern := answerPatterns()[p.Name]; pattern != nil && slices.ContainsFunc(names, pattern().MatchString) {
			return p
		}
	}
	return Program{}
}

var loopback = netip.AddrFrom4([4]byte{127, 0, 0, 1})

func tcp(address netip.Addr, port uint16) Socket {
	return Socket{Network: "tcp", Address: netip.AddrPortFrom(address, port)}
}

func portOf(text string) uint16 {
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return 0
	}
	return uint16(port)
}

// ports returns one address for each port of a network, lowest port first. It prefers IPv4's loopback, which
// ban lists exempt. A wildcard of IPv6 usually takes IPv4 too.
func (p Running) ports(network string) (chosen []Socket) {
	for _, s := range p.Sockets {
		if s.Address.Addr().IsUnspecified() {
			s.Address = netip.AddrPortFrom(loopback, s.Address.Port())
		}
		if s.Network == network && !s.Address.Addr().IsLinkLocalUnicast() {
			chosen = append(chosen, s)
		}
	}
	slices.SortFunc(chosen, func(a, b Socket) int {
		byPort, first, second := int(a.Address.Port())-int(b.Address.Port()), a.Address.Addr(), b.Address.Addr()
		switch {
		case byPort != 0:
			return byPort
		case first.IsLoopback() == second.IsLoopback():
			return first.Compare(second)
		case first.IsLoopback():
			return -1
		}
		return 1
	})
	return slices.CompactFunc(chosen, func(a, b Socket) bool { return a.Address.Port() == b.Address.Port() })
}

// paths returns the Unix sockets whose file names match a pattern.
func (p Running) paths(pattern string) (chosen []Socket) {
	for _, s := range p.Sockets {
		if matches, _ := path.Match(pattern, path.Base(s.Path)); matches && s.Network == "unix" { // the patterns are constant
			chosen = append(chosen, s)
		}
	}
	return chosen
}

func (p Running) hasOption(prefixes ...string) bool {
	return slices.ContainsFunc(p.Args, func(arg string) bool {
		return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(arg, prefix) })
	})
}

// lastValue returns the last value of an option, or a default.
func (p Running) lastValue(option, otherwise string) string {
	values := append([]string{otherwise}, p.valuesOf(option)...)
	return values[len(values)-1]
}

// text returns what can be read of some files, without the lines that are comments.
func (p Running) text(patterns ...string) string {
	var all strings.Builder
	for _, pattern := range patterns {
		texts, _ := p.Read(pattern)
		for line := range strings.Lines(strings.Join(texts, "\n") + "\n") {
			if !strings.HasPrefix(strings.TrimSpace(line), "#") {
				all.WriteString(line)
			}
		}
	}
	return all.String()
}

// speaking returns an endpoint like e for each of some sockets.
func speaking(e Endpoint, sockets ...Socket) (all []Endpoint) {
	for _, e.Socket = range sockets {
		all = append(all, e)
	}
	return all
}
