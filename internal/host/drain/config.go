package drain

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/base/syntax"
)

// ConfigFile holds the configuration of a host whose agent.yaml has no rotation section.
const ConfigFile = "rotation.json"

// Config is what sends work to a host, and what does that work.
type Config struct {
	Servers []Server // the host, in the configuration of each HAProxy in front of it
	Units   []string // systemd units that are stopped once no new work comes
	// HealthURL is nil unless load balancers poll the host's health URL.
	HealthURL *HealthURL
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
	serverPattern = lazy.Regexp(`^[A-Za-z0-9_.:-]{1,128}/[A-Za-z0-9_.:-]{1,128}$`)
	unitPattern   = lazy.Regexp(`^[A-Za-z0-9][A-Za-z0-9:_.@\\-]{0,200}\.(service|timer|socket|target|path|slice)$`)
)

// ReadConfig reads a host's configuration. Without a file nothing is configured.
func ReadConfig(path string) (Config, error) {
	data, err := safefile.Text(path, maxConfig)
	if errors.Is(err, fs.ErrNotExist) {
		return Config{HookLimit: defaultHookLimit}, nil
	}
	if err != nil {
		return Config{}, fmt.Errorf("read the rotation settings: %w", err)
	}
	return parseConfig(path, data)
}

// parseConfig reads the text of a configuration. Its errors wrap *syntax.Error.
func parseConfig(path string, data []byte) (c Config, err error) {
	if err := syntax.Unmarshal(data, &c); err != nil {
		return Config{}, fmt.Errorf("%s: %w", path, err)
	}
	return c, nil
}

// UnmarshalNode implements syntax.Unmarshaler.
func (c *Config) UnmarshalNode(n *syntax.Node) error {
	*c = Config{HookLimit: defaultHookLimit}
	return n.EachField(map[string]func(*syntax.Node) error{
		"haproxy":       func(v *syntax.Node) error { return v.EachItem(c.readProxy) },
		"units":         func(v *syntax.Node) error { return v.EachItem(c.readUnit) },
		"health_url":    c.readHealthURL,
		"provider":      c.readProvider,
		"hook_limit":    func(v *syntax.Node) error { return readLimit(v, &c.HookLimit) },
		"session_limit": func(v *syntax.Node) error { return readLimit(v, &c.SessionLimit) },
	})
}

// text returns a single value of at most limit bytes.
func text(v *syntax.Node, limit int) (string, error) {
	if len(v.Text) > limit {
		return "", v.Errorf("is longer than %d bytes", limit)
	}
	return v.Text, v.Want(syntax.Scalar)
}

func (c *Config) readProxy(v *syntax.Node) error {
	var socket, master string
	var servers []string
	err := v.EachField(map[string]func(*syntax.Node) error{
		"socket": func(v *syntax.Node) (err error) { socket, err = readSocket(v); return err },
		"master": func(v *syntax.Node) (err error) { master, err = readSocket(v); return err },
		"servers": func(v *syntax.Node) error {
			return v.EachItem(func(v *syntax.Node) error {
				s, err := text(v, 257)
				if err == nil && !serverPattern().MatchString(s) {
					err = v.Errorf("%q: expected BACKEND/SERVER, this host's name in HAProxy", s)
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
		return v.Errorf("socket is missing: expected the path or HOST:PORT of HAProxy's stats socket")
	case len(servers) == 0:
		return v.Errorf("servers is missing: expected this host's names in HAProxy, each as BACKEND/SERVER")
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
			return v.Errorf("%s is given twice", s)
		}
		c.Servers = append(c.Servers, s)
	}
	if len(c.Servers) > maxServers {
		return v.Errorf("more than %d servers", maxServers)
	}
	return nil
}

func readSocket(v *syntax.Node) (string, error) {
	s, err := text(v, 255)
	if err != nil {
		return "", err
	}
	if _, err := parseAddress(s); err != nil {
		return "", v.Errorf("%q: %v", s, err)
	}
	return s, nil
}

func (c *Config) readUnit(v *syntax.Node) error {
	unit, err := text(v, 210)
	switch {
	case err != nil:
		return err
	case !unitPattern().MatchString(unit):
		return v.Errorf("%q: expected the full name of a systemd unit, such as worker.service", unit)
	case slices.Contains(c.Units, unit):
		return v.Errorf("%s is given twice", unit)
	case len(c.Units) == maxUnits:
		return v.Errorf("more than %d units", maxUnits)
	}
	c.Units = append(c.Units, unit)
	return nil
}

func readLimit(v *syntax.Node, into *time.Duration) error {
	s, err := text(v, 50)
	if err != nil {
		return err
	}
	*into, err = humanize.ParseDuration(s)
	if errors.Is(err, humanize.ErrAmbiguous) {
		return v.Errorf("%v", err)
	}
	if err != nil || *into < time.Second || *into > maxLimit {
		return v.Errorf("%q: expected a duration from 1s to 24h, such as 10m", s)
	}
	return nil
}

// CheckServer refuses names that are none of a server, or that would say more to HAProxy.
func CheckServer(socket, backend, name string) error {
	if s := backend + "/" + name; !serverPattern().MatchString(s) {
		return fmt.Errorf("%q: expected BACKEND/SERVER, the machine's name in HAProxy", s)
	}
	if _, err := parseAddress(socket); err != nil {
		return fmt.Errorf("socket %q: %w", socket, err)
	}
	return nil
}
