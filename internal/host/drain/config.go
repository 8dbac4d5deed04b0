package drain

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/input"
)

// ConfigFile is the name of the file in which a host's owner says what sends work to it.
const ConfigFile = "rotation.json"

// Config is what sends work to a host, and what does that work.
type Config struct {
	Servers []Server // the host, in the configuration of each HAProxy in front of it
	Units   []string // systemd units that are stopped once no new work comes
	// Masters are the master CLIs of those HAProxy instances for which one is given, by stats socket.
	Masters map[string]string
	// Provider is the program that moves the guests of this host, "" for none.
	Provider string
	// HookLimit is how long one hook may take.
	HookLimit time.Duration
	// SessionLimit is how long sessions may go on after the host was drained, 0 for ever.
	SessionLimit time.Duration
}

const (
	defaultHookLimit = 10 * time.Minute
	maxLimit         = 24 * time.Hour
	maxConfig        = 64 << 10
	maxServers       = 64
	maxUnits         = 64
)

var (
	serverPattern = regexp.MustCompile(`^[A-Za-z0-9_.:-]{1,128}/[A-Za-z0-9_.:-]{1,128}$`)
	unitPattern   = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9:_.@\\-]{0,200}\.(service|timer|socket|target|path|slice)$`)
)

// readConfig reads a host's configuration. Without a file nothing is configured.
func readConfig(path string) (Config, error) {
	c := Config{HookLimit: defaultHookLimit}
	data, err := input.Text(path, maxConfig)
	if errors.Is(err, fs.ErrNotExist) {
		return c, nil
	}
	if err != nil {
		return c, fmt.Errorf("read what sends work here: %w", err)
	}
	return parseConfig(path, data)
}

// parseConfig reads the text of a configuration. Its errors are *Error.
func parseConfig(path string, data []byte) (Config, error) {
	c := Config{HookLimit: defaultHookLimit}
	err := misplace(0, "is larger than %d bytes", maxConfig)
	if len(data) <= maxConfig {
		err = c.read(data)
	}
	if m, ok := errors.AsType[*misplaced](err); ok {
		before := data[:min(m.at, len(data))]
		line := bytes.Count(before, []byte("\n"))
		return Config{}, &Error{File: path, Line: line + 1, Column: len(before) - bytes.LastIndexByte(before, '\n'), Msg: m.msg}
	}
	return c, err
}

func (c *Config) read(data []byte) error {
	v, err := read(data)
	if err != nil {
		return err
	}
	return v.each(map[string]func(value) error{
		"haproxy":       func(v value) error { return v.elements(c.readProxy) },
		"units":         func(v value) error { return v.elements(c.readUnit) },
		"provider":      c.readProvider,
		"hook_limit":    func(v value) error { return readLimit(v, &c.HookLimit) },
		"session_limit": func(v value) error { return readLimit(v, &c.SessionLimit) },
	})
}

func (c *Config) readProxy(v value) error {
	var socket, master string
	var servers []string
	err := v.each(map[string]func(value) error{
		"socket": func(v value) (err error) { socket, err = readSocket(v); return err },
		"master": func(v value) (err error) { master, err = readSocket(v); return err },
		"servers": func(v value) error {
			return v.elements(func(v value) error {
				s, err := v.string(257)
				if err == nil && !serverPattern.MatchString(s) {
					err = misplace(v.at, "%q: want BACKEND/SERVER, as HAProxy names this host", s)
				}
				servers = append(servers, s)
				return err
			})
		},
	})
	switch {
	case err != nil:
		return err
	case socket == "":
		return misplace(v.at, "socket is missing: the path or HOST:PORT of HAProxy's stats socket")
	case len(servers) == 0:
		return misplace(v.at, "servers is missing: this host's names in that HAProxy, each as BACKEND/SERVER")
	}
	if master != "" {
		if c.Masters == nil {
			c.Masters = map[string]string{}
		}
		c.Masters[socket] = master
	}
	for _, name := range servers {
		backend, server, _ := strings.Cut(name, "/")
		s := Server{Socket: socket, Backend: backend, Name: server}
		if slices.Contains(c.Servers, s) {
			return misplace(v.at, "%s is given twice", s)
		}
		c.Servers = append(c.Servers, s)
	}
	if len(c.Servers) > maxServers {
		return misplace(v.at, "more than %d servers", maxServers)
	}
	return nil
}

func readSocket(v value) (string, error) {
	s, err := v.string(255)
	if err != nil {
		return "", err
	}
	if _, err := parseAddress(s); err != nil {
		return "", misplace(v.at, "%q: %v", s, err)
	}
	return s, nil
}

func (c *Config) readUnit(v value) error {
	unit, err := v.string(210)
	switch {
	case err != nil:
		return err
	case !unitPattern.MatchString(unit):
		return misplace(v.at, "%q: want the whole name of a systemd unit, such as worker.service", unit)
	case slices.Contains(c.Units, unit):
		return misplace(v.at, "%s is given twice", unit)
	case len(c.Units) == maxUnits:
		return misplace(v.at, "more than %d units", maxUnits)
	}
	c.Units = append(c.Units, unit)
	return nil
}

func readLimit(v value, into *time.Duration) error {
	s, err := v.string(50)
	if err != nil {
		return err
	}
	*into, err = time.ParseDuration(s)
	if err != nil || *into < time.Second || *into > maxLimit {
		return misplace(v.at, "%q: want a time from 1s to 24h, such as 10m", s)
	}
	return nil
}

// CheckServer refuses names that are none of a server, or that would say more to HAProxy.
func CheckServer(socket, backend, name string) error {
	if s := backend + "/" + name; !serverPattern.MatchString(s) {
		return fmt.Errorf("%q: want BACKEND/SERVER, as HAProxy names the machine", s)
	}
	if _, err := parseAddress(socket); err != nil {
		return fmt.Errorf("socket %q: %w", socket, err)
	}
	return nil
}
