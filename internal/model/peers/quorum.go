package peers

import (
	"cmp"
	"slices"

	"github.com/afloat-project/afloat/internal/model/software"
)

// Serving is what a host offers on the network, as far as that shows whether it may be a member of a quorum.
// It is never changed after it was made or decoded.
type Serving struct {
	// Listeners are sorted. There are at most MaxListeners, and Incomplete is set if the host has more.
	Listeners  []Listener `json:"listeners,omitempty" since:"2"`
	Incomplete bool       `json:"incomplete,omitempty" since:"2"`
	// Guests is set if the host runs containers or virtual machines, whose services the agent does not see.
	Guests bool `json:"guests,omitempty" since:"2"`
	// ForwardsTCP is set if a proxy, a tunnel or the kernel may pass other hosts' connections on to loopback.
	ForwardsTCP bool `json:"forwards_tcp,omitempty" since:"2"`
}

// Listener is a program with a listening TCP or UDP socket.
type Listener struct {
	// Program is the base name of its executable. For a socket that no service owns, it is the port, such as "tcp:2049".
	Program string `json:"program,omitempty" since:"2"`
	// Service is the BaseName of its unit. It is "" for a user's unit or job.
	Service string `json:"service,omitempty" since:"2"`
	// Loopback is set if only the host itself can connect.
	Loopback bool `json:"loopback,omitempty" since:"2"`
}

// MaxListeners bounds a report.
const MaxListeners = 64

// Equal reports whether two descriptions are the same. Either may be nil.
func (s *Serving) Equal(o *Serving) bool {
	if s == nil || o == nil {
		return s == o
	}
	sameFlags := s.Incomplete == o.Incomplete && s.Guests == o.Guests && s.ForwardsTCP == o.ForwardsTCP
	return sameFlags && slices.Equal(s.Listeners, o.Listeners)
}

// Quorum names what may make a host a member of a quorum, such as "etcd", or is NoQuorum. The zero value
// stands for an agent that does not report it.
//
// Like Group, it is a host's own claim. So a limit is loosened only if all hosts that it protects have NoQuorum.
type Quorum string

// NoQuorum is the Quorum of a host whose services all work without a majority. No program has that name.
const NoQuorum Quorum = "no quorum"

// The values of Quorum that name no program.
const (
	ofGuests   Quorum = "a container or guest"
	ofUnlisted Quorum = "an unlisted service"
)

// Doubt returns why a majority is kept, to follow "because".
func (q Quorum) Doubt() string {
	if q == "" {
		return "an agent does not report what its host serves"
	}
	return string(q) + " may be a quorum"
}

// Quorum returns what may make the host a member of a quorum. s may be nil.
func (s *Serving) Quorum() Quorum {
	if s == nil {
		return ""
	}
	for _, l := range s.Listeners {
		kind := l.kind()
		reachable := !l.Loopback || s.ForwardsTCP
		unknownAndReachable := kind == software.UnknownQuorum && reachable
		if kind == software.Clustered || unknownAndReachable {
			return Quorum(cmp.Or(l.Service, l.Program))
		}
	}
	switch {
	case s.Guests: // they may be members themselves, or pass connections on to loopback
		return ofGuests
	case s.Incomplete:
		return ofUnlisted
	}
	return NoQuorum
}

// kind returns what the table knows of the program or of its service. If both are known, the cautious answer counts.
func (l Listener) kind() software.Quorum {
	return max(software.NetworkOf(l.Program).Quorum, software.NetworkOf(l.Service).Quorum)
}
