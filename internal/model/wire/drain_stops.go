package wire

import (
	"cmp"
	"fmt"
	"net/url"
	"path"
	"slices"
	"strings"
)

// DrainStop is what one of a host's drain hooks stops and leaves stopped.
type DrainStop struct {
	// Hook is the name of the file in drain.d.
	Hook string `json:"hook,omitempty" since:"2"`
	// Units are full unit names, or patterns with the wildcard *.
	Units []string `json:"units,omitempty" since:"2"`
	// Ports are the TCP ports that close, in decimal.
	Ports []string `json:"ports,omitempty" since:"2"`
}

// MaxDrainStops limits Report.DrainStops, and each list of an entry.
const MaxDrainStops = 32

// Equal reports whether two entries are the same.
func (s DrainStop) Equal(o DrainStop) bool {
	return s.Hook == o.Hook && slices.Equal(s.Units, o.Units) && slices.Equal(s.Ports, o.Ports)
}

// StopsUnit reports whether the hook stops a unit. By convention, name.service stands for the instances of name@.service too.
func (s DrainStop) StopsUnit(unit string) bool {
	names := []string{unit}
	if template, _, instance := strings.Cut(unit, "@"); instance {
		names = append(names, template+path.Ext(unit))
	}
	return slices.ContainsFunc(s.Units, func(pattern string) bool {
		return slices.ContainsFunc(names, func(name string) bool {
			matched, _ := path.Match(pattern, name) // a malformed pattern matches nothing
			return matched || pattern == name
		})
	})
}

// Breaks reports whether a check cannot pass once the hook has run.
func (s DrainStop) Breaks(c HealthCheck) bool {
	if c.Kind == UnitCheck {
		return s.StopsUnit(c.Target)
	}
	return slices.Contains(s.Ports, c.port())
}

// port returns the TCP port that a valid check connects to.
func (c HealthCheck) port() string {
	address := c.Target
	if c.Kind == TCPCheck {
		address = "tcp://" + address
	}
	u, err := url.Parse(address)
	switch {
	case err != nil:
		return ""
	case u.Port() != "":
		return strings.TrimLeft(u.Port(), "0")
	case u.Scheme == "https":
		return "443"
	}
	return "80"
}

func boundDrainStops(all []DrainStop) error {
	if len(all) > MaxDrainStops {
		return fmt.Errorf("too many drain hooks: %d (limit: %d)", len(all), MaxDrainStops)
	}
	for i := range all {
		s := &all[i]
		s.Hook = Line(s.Hook, maxName)
		if err := cmp.Or(checkNames(s.Units, MaxDrainStops), checkNames(s.Ports, MaxDrainStops)); err != nil {
			return fmt.Errorf("drain hook %s: %w", s.Hook, err)
		}
	}
	return nil
}
