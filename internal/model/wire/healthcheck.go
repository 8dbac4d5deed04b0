package wire

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// HealthCheck is one entry of a policy's checks. It is data: the agent decides how to run it.
type HealthCheck struct {
	Kind   HealthCheckKind `json:"kind,omitempty" since:"2"`
	Target string          `json:"target,omitempty" since:"2"`
}

// HealthCheckKind is the key of a check in a policy.
type HealthCheckKind string

// The kinds of HealthCheck.
const (
	HTTPCheck HealthCheckKind = "http" // Target is a URL
	TCPCheck  HealthCheckKind = "tcp"  // Target is HOST:PORT
	UnitCheck HealthCheckKind = "unit" // Target is a systemd unit
)

// HealthChecks are the checks of one policy.
type HealthChecks []HealthCheck

// MaxHealthChecks limits the checks of a policy.
const MaxHealthChecks = 16

// CheckSupport says whether an agent runs the checks of policies. It is "" if the agent is too old.
type CheckSupport string

// The values of CheckSupport.
const (
	ChecksOn  CheckSupport = "on"
	ChecksOff CheckSupport = "off"
)

// ChecksProtocol is the first protocol whose agents read Desired.Checks. Older ones ignore the field.
const ChecksProtocol = 6

func (c HealthCheck) String() string { return string(c.Kind) + " " + c.Target }

// NeedsChecks reports whether the order must not be carried out by an agent that would skip its checks.
func (d *Desired) NeedsChecks() bool { return len(d.Checks) > 0 && !d.Reverting }

// Key identifies a list of checks, whichever policy has it. It is "" for none.
func (all HealthChecks) Key() string {
	if len(all) == 0 {
		return ""
	}
	return fmt.Sprintf("%.8x", sha256.Sum256(fmt.Append(nil, all)))
}

// Validate rejects too many checks, and invalid ones.
func (all HealthChecks) Validate() error {
	if len(all) > MaxHealthChecks {
		return fmt.Errorf("too many checks: %d (limit: %d)", len(all), MaxHealthChecks)
	}
	for _, c := range all {
		if _, err := c.Host(); err != nil {
			return fmt.Errorf("check %.80q: %w", c, err)
		}
	}
	return nil
}

// Host validates the check, and returns the name or address that it connects to. A unit check has none.
func (c HealthCheck) Host() (string, error) {
	if err := checkName(c.Target, maxName); err != nil {
		return "", err
	}
	switch c.Kind {
	case HTTPCheck:
		u, err := url.Parse(c.Target)
		switch {
		case err != nil || u.Scheme != "http" && u.Scheme != "https" || strings.HasSuffix(u.Host, ":"):
			return "", errors.New("expected a URL such as http://localhost:8080/healthz")
		case u.User != nil:
			return "", errors.New("the URL must not contain credentials, because policies and reports show it")
		}
		return u.Hostname(), checkEndpoint(u.Hostname(), cmp.Or(u.Port(), "80"))
	case TCPCheck:
		u, err := url.Parse("tcp://" + c.Target)
		if err != nil || u.Host != c.Target || u.Port() == "" || strings.Count(u.Host, ":") > 1 && u.Host[0] != '[' {
			return "", errors.New("expected HOST:PORT, such as localhost:5432")
		}
		return u.Hostname(), checkEndpoint(u.Hostname(), u.Port())
	case UnitCheck:
		suffix := path.Ext(c.Target)
		name := strings.TrimSuffix(c.Target, suffix)
		if !slices.Contains([]string{".service", ".socket", ".timer", ".path", ".mount", ".automount", ".swap", ".target"}, suffix) || strings.HasSuffix(name, "@") {
			return "", errors.New("expected the full name of one unit, such as shop.service or postgresql@15-main.service")
		}
		return "", checkUnitName(name)
	}
	return "", errors.New("unknown kind of check")
}

// Port returns the port that a valid check connects to, or "" for a unit check.
func (c HealthCheck) Port() string {
	target := c.Target
	if c.Kind == TCPCheck {
		target = "tcp://" + target
	}
	u, err := url.Parse(target)
	if err != nil {
		return ""
	}
	return cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme])
}

var endpointHost = lazy.Regexp(`^([A-Za-z0-9_][A-Za-z0-9_.-]*|[0-9A-Fa-f]*:[0-9A-Fa-f]*:[0-9A-Fa-f:.]*)$`)

func checkEndpoint(host, port string) error {
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return fmt.Errorf("port %q is not a number from 1 to 65535", port)
	}
	if !endpointHost().MatchString(host) {
		return errors.New("expected localhost, or another name or address of the host itself")
	}
	return nil
}

// With returns the checks and those others that they lack, as many as an order can have.
func (all HealthChecks) With(others HealthChecks) HealthChecks {
	for _, c := range others {
		if len(all) < MaxHealthChecks && !slices.Contains(all, c) {
			all = append(slices.Clip(all), c)
		}
	}
	return all
}
