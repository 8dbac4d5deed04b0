// Package sim runs a virtual fleet in virtual time: hosts with the agent's own
// brain (converge), the server's own turn (control), and faults drawn from a
// seed. The same seed gives the same run.
package sim

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/syntax"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Fleet describes a virtual fleet: groups of like hosts.
type Fleet struct {
	Groups []Group `yaml:"groups"`
	// Live is the kernel (release) that live patches are built for, default
	// that of the first group.
	Live string `yaml:"live"`
	// Services by the value of the label service.
	Services map[string]Service `yaml:"services"`
}

// Group is like hosts. Labels may hold {n}, the host's number in the group,
// and {n/40}, that number divided: rack: r{n/40}.
type Group struct {
	Name   string            `yaml:"name"`
	Hosts  int               `yaml:"hosts"`
	Labels map[string]string `yaml:"labels"`
	Kernel string            `yaml:"kernel"` // release, default 6.1.0-55-amd64
	// CrashesPerYear of a healthy host.
	CrashesPerYear float64 `yaml:"crashesPerYear"`
	// Times are how long the hosts take for what they are ordered to do.
	Times `yaml:",inline"`
	// Abilities of the agents beside live patches, default all; [live] for none.
	Abilities []string `yaml:"abilities"`
	// Image the machines were made from, default image-1.
	Image string `yaml:"image"`
	// Hot are the modules that are exchanged under load.
	Hot []string `yaml:"hot"`
	// Observe keeps the hosts' agents from acting.
	Observe bool `yaml:"observe"`
	// Foreign is a live patch of somebody else that the hosts carry.
	Foreign string `yaml:"foreign"`

	id    *kernel.ID
	takes takes
	able  []wire.Action
}

// Times of a group's hosts, as durations. Spread is the share by which each
// may be shorter or longer, default 0.
type Times struct {
	Drain   string `yaml:"drain"`   // until out of rotation, default 30s
	Boot    string `yaml:"boot"`    // down when it boots, default 3m
	Replace string `yaml:"replace"` // down while the machine is made anew, default 10m
	Act     string `yaml:"act"`     // to exchange a module or restart a unit, default 10s
	Verify  string `yaml:"verify"`  // for the probes, default 20s
	Warm    string `yaml:"warm"`    // back in rotation until at full strength, default 0s
	Spread  string `yaml:"spread"`

	Kexec      string `yaml:"kexec"`      // in place of Boot, default 1m
	SoftReboot string `yaml:"softReboot"` // in place of Boot, default 15s
}

// takes are the Times of a group, read.
type takes struct {
	drain, boot, replace, act, verify, warm time.Duration
	kexec, soft                             time.Duration
	spread                                  float64
}

func (t Times) read() (out takes, err error) {
	for _, x := range []struct {
		name, text string
		usual      time.Duration
		into       *time.Duration
	}{
		{"drain", t.Drain, 30 * time.Second, &out.drain}, {"boot", t.Boot, 3 * time.Minute, &out.boot},
		{"replace", t.Replace, 10 * time.Minute, &out.replace}, {"act", t.Act, 10 * time.Second, &out.act},
		{"verify", t.Verify, 20 * time.Second, &out.verify}, {"warm", t.Warm, 0, &out.warm},
		{"kexec", t.Kexec, time.Minute, &out.kexec}, {"softReboot", t.SoftReboot, 15 * time.Second, &out.soft},
	} {
		if *x.into = x.usual; x.text == "" {
			continue
		}
		if *x.into, err = humanize.ParseDuration(x.text); err != nil {
			return out, fmt.Errorf("read %s: %w", x.name, err)
		}
		if *x.into < 0 {
			return out, fmt.Errorf("read %s: the duration %s is negative", x.name, x.text)
		}
	}
	if out.boot == 0 || out.replace == 0 {
		return out, errors.New("boot and replace must be longer than 0s")
	}
	if out.kexec == 0 {
		return out, errors.New("kexec must be longer than 0s")
	}
	if t.Spread != "" {
		out.spread, err = parseShare(t.Spread)
	}
	if err == nil && out.spread >= 1 {
		err = fmt.Errorf("read spread: %s is too large, expected less than 100%%", t.Spread)
	}
	return out, err
}

// out is how long a host is out of service for an action, on average.
func (t takes) out(a wire.Action) time.Duration {
	if a == wire.ActionLive {
		return 1500 * time.Millisecond // the middle of what load draws
	}
	return t.drain + t.verify + t.warm + t.of(a)
}

// MaxHosts bounds a virtual fleet, maxCrashes the crashes of a healthy host in a year.
const (
	MaxHosts   = 5_000_000
	maxCrashes = 100_000
)

// ParseFleet reads a fleet from YAML and refuses unknown fields.
func ParseFleet(data []byte) (Fleet, error) {
	var f Fleet
	if err := syntax.Unmarshal(data, &f); err != nil {
		return f, fmt.Errorf("read fleet: %w", err)
	}
	return f, f.Check()
}

// Check refuses a fleet that cannot be.
func (f Fleet) Check() error {
	for _, g := range f.Groups {
		if g.Hosts < 0 || g.Hosts > MaxHosts {
			return fmt.Errorf("read fleet: group %s: %d hosts, expected 0 to %d", g.Name, g.Hosts, MaxHosts)
		}
		if !(g.CrashesPerYear >= 0 && g.CrashesPerYear <= maxCrashes) {
			return fmt.Errorf("read fleet: group %s: %v crashes per year, expected 0 to %d", g.Name, g.CrashesPerYear, maxCrashes)
		}
	}
	if n := f.Size(); n < 1 || n > MaxHosts {
		return fmt.Errorf("read fleet: %d hosts, expected 1 to %d", n, MaxHosts)
	}
	if err := f.checkServices(); err != nil {
		return err
	}
	for _, g := range f.Groups {
		if _, err := g.read(); err != nil {
			return fmt.Errorf("read fleet: group %s: %w", g.Name, err)
		}
		if _, err := g.abilities(); err != nil {
			return fmt.Errorf("read fleet: group %s: %w", g.Name, err)
		}
	}
	return nil
}

func (g Group) abilities() ([]wire.Action, error) {
	if g.Abilities == nil {
		return wire.Actions(), nil
	}
	var out []wire.Action
	for _, name := range g.Abilities {
		switch a := wire.Action(name); {
		case slices.Contains(wire.Actions(), a):
			out = append(out, a)
		case name != wire.ActionLive.String():
			return nil, fmt.Errorf("unknown ability %q, expected live or one of %v", name, wire.Actions())
		}
	}
	return out, nil
}

// ceiling returns the highest mode that the group's agents allow.
func (g *Group) ceiling() fleet.Mode {
	if g.Observe {
		return fleet.ModeObserve
	}
	return fleet.ModeAct
}

// Size is how many hosts the fleet has.
func (f Fleet) Size() int {
	n := 0
	for _, g := range f.Groups {
		n += g.Hosts
	}
	return n
}

// Generated is a fleet of n hosts in services, racks and zones.
func Generated(n int) Fleet {
	rc := max(1, n/100)
	if n < 20 {
		rc = 0
	}
	common := func(tier string) map[string]string {
		return map[string]string{"env": "prod", "tier": tier, "service": "s{n%50}", "rack": tier + "-r{n/40}", "zone": "z{n%3}", "hardware": "h{n%4}"}
	}
	f := Fleet{Groups: []Group{{Name: "prod", Hosts: n - rc, CrashesPerYear: 0.05, Labels: common("prod")}}}
	if rc > 0 {
		f.Groups = append(f.Groups, Group{Name: "rc", Hosts: rc, CrashesPerYear: 0.05, Labels: common("rc")})
	}
	return f
}

// label appends a label's pattern to out, with the number of a host filled in.
func label(out []byte, pattern string, n int) []byte {
	for i := 0; i < len(pattern); i++ {
		if pattern[i] != '{' || i+2 >= len(pattern) || pattern[i+1] != 'n' {
			out = append(out, pattern[i])
			continue
		}
		value, end := n, i+2
		if op := pattern[i+2]; op == '/' || op == '%' {
			by := 0
			for end = i + 3; end < len(pattern) && pattern[end] >= '0' && pattern[end] <= '9'; end++ {
				by = by*10 + int(pattern[end]-'0')
			}
			if by = max(1, by); op == '/' {
				value = n / by
			} else {
				value = n % by
			}
		}
		if end >= len(pattern) || pattern[end] != '}' {
			out = append(out, pattern[i])
			continue
		}
		out, i = strconv.AppendInt(out, int64(value), 10), end
	}
	return out
}

// hosts makes the virtual hosts.
func (f Fleet) hosts() []host {
	out := make([]host, 0, f.Size())
	intern, text := map[string]string{}, []byte(nil)
	for g := range f.Groups {
		group := &f.Groups[g]
		group.takes, _ = group.read() // both were checked when the fleet was read
		group.able, _ = group.abilities()
		id := kernelOf(cmp.Or(group.Kernel, usualKernel))
		group.id = &id
		for n := range group.Hosts {
			labels := make(fleet.Labels, len(group.Labels))
			for k, pattern := range group.Labels {
				text = label(text[:0], pattern, n)
				v, ok := intern[string(text)]
				if !ok {
					v = string(text)
					intern[v] = v
				}
				labels[k] = v
			}
			if l, ok := f.load(labels["service"], Started()); ok {
				labels["load"] = loadLabel(l)
			}
			out = append(out, host{id: fleet.HostID(group.Name + "-" + strconv.Itoa(n)), group: group, labels: labels, kernel: group.id, standard: group.id.Release})
		}
	}
	return out
}

const usualKernel = "6.1.0-55-amd64"

// kernelOf is the identity of a kernel of that release.
func kernelOf(release string) kernel.ID {
	return kernel.ID{Release: release, Version: "#1 SMP simulated", BuildID: "5e" + release}
}

// WithWaves gives a policy that names no waves those that suit the fleet.
func (f Fleet) WithWaves(source []byte) []byte {
	return policy.WithWaves(source, func(s fleet.Selector) (n int) {
		hosts := f.described()
		for i := range hosts {
			if s.Matches(hosts[i].labels) {
				n++
			}
		}
		return n
	})
}

// Warnings describes the selectors of a policy that probably do not fit this fleet, and what is not simulated.
func (f Fleet) Warnings(p *policy.Policy) (warnings []string) {
	if p.Packages.From != "" {
		warnings = append(warnings, "warning: the simulation takes every version as proven by "+p.Packages.From+" (packages.from)")
	}
	return append(warnings, fleet.Warnings(p.Selectors(), func(yield func(fleet.Labels) bool) {
		hosts := f.described()
		for i := range hosts {
			if !yield(hosts[i].labels) {
				return
			}
		}
	})...)
}

// Work is the fleet as a forecast sees it. Each host is out for the given time;
// for 0, as long as one of its group takes for the target on average.
func (f Fleet) Work(t policy.Target, takes time.Duration) []plan.Work {
	hosts := f.described()
	out := make([]plan.Work, len(hosts))
	for i := range hosts {
		out[i] = plan.Work{Labels: hosts[i].labels, Takes: cmp.Or(takes, hosts[i].group.takes.out(t.Kind().Action))}
	}
	return out
}
