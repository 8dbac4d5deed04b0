// Package compare records what a host has before a change, and finds what it has lost afterwards:
// services, listening sockets, routes, rules, forwarding, firewall chains and mounts.
//
// Take does the costly part, and runs while the host is still in rotation. It leaves out what comes
// and goes by itself. Missing is cheap. Its first call, after the drain, removes what was not stable.
package compare

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// Kind is a kind of thing that a host can lose.
type Kind string

// The kinds, in the order in which losses are reported.
const (
	Service    Kind = "service"
	Listener   Kind = "listener"
	Mount      Kind = "mount"
	Route      Kind = "route"
	Rule       Kind = "rule"
	Forwarding Kind = "forwarding"
	Chain      Kind = "chain"
)

// Entry is one thing that the host has.
type Entry struct {
	Kind Kind `json:"kind"`
	// Name identifies it within its kind, and is what the patterns of may-be-lost match.
	Name string `json:"name"`
	// Unit is the service itself, or the one that listens.
	Unit string `json:"unit,omitempty"`
	// Touched entries count only if the change restarted their unit, or changed its package.
	Touched bool `json:"touched,omitempty"`
	// Supervised is set for the listener of a program that its service starts and restarts by itself.
	Supervised bool `json:"supervised,omitempty"`
	// ThisBoot entries are not expected back after a reboot.
	ThisBoot bool `json:"this_boot,omitempty"`
	// Address and Device are what it cannot exist without. If that has left the host, as a floating
	// address or the interface of a container does, the entry is no loss.
	Address string `json:"address,omitempty"`
	Device  Device `json:"device,omitzero"`
	// Group names the similar entries among which single ones may come and go.
	Group string `json:"group,omitempty"`
}

// String describes the loss of the entry.
func (e Entry) String() string {
	what := strings.ReplaceAll(e.Name, ":", " ")
	switch e.Kind {
	case Service:
		return "unit " + e.Name + " is no longer running"
	case Listener:
		return "unit " + e.Unit + " no longer listens on " + e.Name
	case Mount:
		return e.Name + " is no longer mounted"
	case Forwarding:
		return what + " is turned off"
	case Chain:
		return "firewall " + e.Name + " is gone or empty"
	}
	return e.Name + " is missing"
}

// Observation returns the loss of the entry as a symptom.
func (e Entry) Observation() verdict.Observation {
	s := verdict.Symptom{Code: verdict.NetworkLost}
	switch e.Kind {
	case Service:
		s = verdict.Symptom{Code: verdict.UnitFailed, Unit: e.Unit}
	case Listener:
		s = verdict.Symptom{Code: verdict.ListenerLost, Unit: e.Unit}
	case Mount:
		s = verdict.Symptom{Code: verdict.MountLost, Unit: e.Name}
	}
	return verdict.Observation{Symptom: s, Text: e.String()}
}

// Lasting reports whether the kernel holds the entry, so that restarting the old code may not bring it back.
func (e Entry) Lasting() bool { return e.Kind != Service && e.Kind != Listener }

// Matches reports whether one of the patterns names the entry or its unit.
func (e Entry) Matches(patterns []string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		name := e.Name
		if e.Kind != Mount { // only in a path does * stop at a slash
			pattern, name = strings.ReplaceAll(pattern, "/", "|"), strings.ReplaceAll(name, "/", "|")
		}
		byName, _ := path.Match(pattern, name) // a malformed pattern matches nothing
		byUnit, _ := path.Match(pattern, e.Unit)
		return byName || byUnit && e.Unit != ""
	})
}

// Snapshot is what a host has.
type Snapshot []Entry

// Without returns the snapshot without some of its entries.
func (s Snapshot) Without(gone []Entry) Snapshot {
	return slices.DeleteFunc(slices.Clone(s), func(e Entry) bool { return slices.Contains(gone, e) })
}

// Expected returns the entries that a change must have kept. touched are the units that it affected.
func (s Snapshot) Expected(touched []string, rebooted bool) Snapshot {
	return slices.DeleteFunc(slices.Clone(s), func(e Entry) bool {
		if rebooted {
			return e.ThisBoot
		}
		return e.Touched && !slices.Contains(touched, e.Unit)
	})
}

// Host is the machine that is compared.
type Host struct {
	Root string
	// Ask runs systemctl, and is nil without systemd. Run runs a program that needs CAP_NET_ADMIN.
	Ask, Run boot.Runner
	// Managed reports whether a program makes a mount point on demand.
	Managed func(where string) bool
}

// source reads one or two kinds of entries.
type source struct {
	kinds []Kind
	take  func(*Host, context.Context) ([]Entry, error)
	// missing returns those of some entries that the host lacks now. If it is nil, take tells.
	missing func(*Host, context.Context, []Entry) ([]Entry, error)
}

var sources = []source{
	{[]Kind{Service, Listener}, (*Host).services, (*Host).missingServices},
	{[]Kind{Mount}, (*Host).mounts, (*Host).missingMounts},
	{[]Kind{Route, Rule}, (*Host).routing, nil},
	{[]Kind{Forwarding}, (*Host).forwarding, nil},
	{[]Kind{Chain}, (*Host).chains, nil},
}

// maxEntries bounds what one source adds to a snapshot.
const maxEntries = 2000

// each runs f for all sources at the same time, and joins the results.
func each(f func(source) ([]Entry, error)) ([]Entry, error) {
	found, errs := make([][]Entry, len(sources)), make([]error, len(sources))
	var running sync.WaitGroup
	for i, s := range sources {
		running.Go(func() { found[i], errs[i] = f(s) })
	}
	running.Wait()
	return slices.Concat(found...), errors.Join(errs...)
}

// Take returns what the host has now. After an error, the snapshot lacks the kinds that could not be read.
func (h *Host) Take(ctx context.Context) (Snapshot, error) {
	return each(func(s source) ([]Entry, error) {
		all, err := s.take(h, ctx)
		if err != nil {
			return nil, err
		}
		return all[:min(len(all), maxEntries)], nil
	})
}

// Missing returns the entries of a snapshot that the host has lost.
func (h *Host) Missing(ctx context.Context, before Snapshot) ([]Entry, error) {
	lost, err := each(func(s source) ([]Entry, error) {
		wanted := slices.DeleteFunc(slices.Clone(before), func(e Entry) bool { return !slices.Contains(s.kinds, e.Kind) })
		switch {
		case len(wanted) == 0:
			return nil, nil
		case s.missing != nil:
			return s.missing(h, ctx, wanted)
		}
		now, err := s.take(h, ctx)
		if err != nil {
			return nil, err
		}
		names := map[string]bool{}
		for _, e := range now {
			names[e.Name] = true
		}
		return slices.DeleteFunc(wanted, func(e Entry) bool { return names[e.Name] }), nil
	})
	if err != nil || len(lost) == 0 {
		return nil, err
	}
	links, err := readLinks(h.Root)
	if err != nil {
		return nil, err
	}
	return significant(before, lost, links), nil
}

// largeGroup is the size from which a group may lose up to half of its entries, as the routes to the other nodes of a cluster do.
const largeGroup = 8

// significant drops the losses that something else explains.
func significant(before Snapshot, lost []Entry, now links) []Entry {
	lost = slices.DeleteFunc(lost, func(e Entry) bool {
		return e.Address != "" && !now.addresses[e.Address] || e.Device != Device{} && !now.up[e.Device]
	})
	had, gone := map[string]int{}, map[string]int{}
	for _, e := range before {
		had[e.Group]++
	}
	for _, e := range lost {
		gone[e.Group]++
	}
	return slices.DeleteFunc(lost, func(e Entry) bool {
		return e.Group != "" && had[e.Group] >= largeGroup && 2*gone[e.Group] <= had[e.Group]
	})
}
