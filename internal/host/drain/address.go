package drain

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
)

// address is a socket in the form that package net dials.
type address struct{ network, name string }

const (
	socketForms = "expected an absolute path or HOST:PORT"
	// sunPath is the size of a unix socket's name. HAProxy pads abns@ names to it.
	sunPath = 108
)

var serviceName = lazy.Regexp(`^[a-z][a-z0-9-]*$`)

// parseAddress reads a socket as HAProxy's configuration writes it, with or without a prefix such as ipv4@.
func parseAddress(s string) (address, error) {
	prefix, rest, found := strings.Cut(s, "@")
	switch {
	case strings.HasPrefix(s, "/"):
		return address{"unix", s}, nil
	case !found:
		return parseTCP("tcp", s)
	}
	switch family := strings.TrimPrefix(prefix, "stream+"); family {
	case "ip", "tcp", "mptcp":
		return parseTCP("tcp", rest)
	case "ipv4", "tcp4", "mptcp4":
		return parseTCP("tcp4", rest)
	case "ipv6", "tcp6", "mptcp6":
		return parseTCP("tcp6", rest)
	case "unix", "uxst":
		if !strings.HasPrefix(rest, "/") {
			return address{}, errors.New("the path is relative to HAProxy's directory: expected an absolute path")
		}
		return address{"unix", rest}, nil
	case "abns", "abnsz":
		if rest == "" || len(rest) >= sunPath {
			return address{}, fmt.Errorf("expected a name of 1 to %d bytes after %s@", sunPath-1, prefix)
		}
		if family == "abns" {
			rest += strings.Repeat("\x00", sunPath-1-len(rest))
		}
		return address{"unix", "@" + rest}, nil
	case "fd", "sockpair":
		return address{}, fmt.Errorf("%s@ is a file descriptor inside HAProxy, which no other process can connect to: %s", prefix, socketForms)
	}
	return address{}, fmt.Errorf("%s@ is not a prefix of a TCP or unix stream socket: %s", prefix, socketForms)
}

func parseTCP(network, s string) (address, error) {
	colon := strings.LastIndexByte(s, ':') // HAProxy takes IPv6 addresses without brackets
	if colon < 0 {
		return address{}, errors.New(socketForms)
	}
	host, port := s[:colon], s[colon+1:]
	if strings.HasPrefix(host, "[") && strings.HasSuffix(host, "]") {
		host = host[1 : len(host)-1]
	}
	if host == "" || host == "*" {
		return address{}, errors.New("the host is missing: expected HOST:PORT, with an address at which this host reaches HAProxy")
	}
	if strings.ContainsAny(host, " \t[]@/$,") || strings.Contains(host, ":") && net.ParseIP(strings.Split(host, "%")[0]) == nil {
		return address{}, errors.New(socketForms)
	}
	if n, err := strconv.ParseUint(port, 10, 16); (err != nil || n == 0) && !serviceName().MatchString(port) {
		return address{}, fmt.Errorf("port %q is not a number from 1 to 65535: expected HOST:PORT", port)
	}
	return address{network, net.JoinHostPort(host, port)}, nil
}

func dial(ctx context.Context, socket string) (net.Conn, error) {
	a, err := parseAddress(socket)
	if err != nil {
		return nil, err
	}
	var dialer net.Dialer
	var conn net.Conn
	connect := func(name string) (err error) {
		conn, err = dialer.DialContext(ctx, a.network, name)
		return err
	}
	if strings.HasPrefix(a.name, "/") { // HAProxy's user owns the directory, and could link to another of root's sockets
		err = safefile.Pinned(a.name, connect)
	} else {
		err = connect(a.name)
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && strings.HasPrefix(a.name, "@") {
		op.Addr = &net.UnixAddr{Net: a.network, Name: socket} // without the padding
	}
	return conn, err
}
