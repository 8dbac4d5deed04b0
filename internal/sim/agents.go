package sim

import (
	"errors"
	"math"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/base/splitmix"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Agents are virtual hosts that follow a server outside of the simulation. A host is named by its
// place in the fleet. The caller carries the messages, and provides the time.
type Agents struct {
	w *world
	s *shard
}

// Orders is a server's answer to one host.
type Orders struct {
	Desired  wire.Desired
	Packages *packages.Set
	Permit   bool
	Refresh  wire.RefreshOrder
	// Monitor is nil unless the server asks for the host's health.
	Monitor *wire.Monitor
}

// NewAgents boots the hosts of a fleet under the given IDs. They have no pending reboot or restart.
func NewAgents(f Fleet, ids []fleet.HostID, now time.Time) *Agents {
	w := newWorld(Options{Fleet: f, shardSize: math.MaxInt32}, []ordered{{read: &policy.Policy{Target: policy.Target{Action: policy.Live}}}})
	w.start, w.facts, w.answers = now, true, make([]Orders, len(ids))
	for i := range w.hosts {
		h := &w.hosts[i]
		h.id, h.boots, h.since, h.rebootedFor, h.restartedFor = ids[i], 1, -time.Hour, 1, 1
	}
	w.bundles = map[bundle.Digest]map[bundle.Digest]converge.Bundle{}
	w.shards = []shard{{w: w}} // one, also for a fleet that has no hosts yet
	return &Agents{w, &w.shards[0]}
}

// Add boots one more host of the fleet's first group, and returns its place.
func (a *Agents) Add(id fleet.HostID, labels fleet.Labels) int {
	w := a.w
	i, g := len(w.hosts), &w.o.Fleet.Groups[0]
	w.hosts = append(w.hosts, host{id: id, i: int32(i), chance: splitmix.New(w.o.Seed, i), group: g, labels: labels, kernel: g.id, standard: g.id.Release,
		boots: 1, since: w.now - time.Hour, rebootedFor: 1, restartedFor: 1})
	if w.parts != nil {
		w.hosts[i].parts = &hostParts{panicAt: map[int]time.Duration{}}
	}
	w.answers, w.index[id] = append(w.answers, Orders{}), int32(i)
	return i
}

// ordersOf returns the answer of the simulated server, or the last one of the server that Agents follow.
func (w *world) ordersOf(h *host) Orders {
	if w.answers != nil {
		return w.answers[h.i]
	}
	d := w.state.Desired(h.id)
	d.Epoch, d.Mode = w.epoch, fleet.ModeAct
	o := Orders{Desired: d, Permit: w.state.PermitsHost(d.Rollout, h.id)}
	if len(w.state.Refreshes()) > 0 {
		o.Refresh = command.RefreshOrder(w.state, w.view.Host(h.id), w.at(w.now))
	}
	if d.Action == wire.ActionPackages {
		o.Packages = w.state.PackageSet(h.id)
	}
	if checks, asked := w.state.ControlChecks(h.id); asked {
		o.Monitor = &wire.Monitor{Host: h.id, Checks: checks}
	}
	return o
}

// Stock lets the hosts fetch a bundle. It fits every kernel of its release.
func (a *Agents) Stock(d bundle.Digest, m bundle.Manifest) {
	m.Kernel = kernelOf(m.Kernel.Release)
	a.w.bundles[d] = map[bundle.Digest]converge.Bundle{d: {Manifest: &m}}
}

// Order gives a host new orders.
func (a *Agents) Order(i int, o Orders) {
	a.w.answers[i] = o
	a.s.ask(&a.w.hosts[i], a.w.now)
}

// Run plays the hosts up to a time, and passes their reports on. An error is a bug in the agent or the simulator.
func (a *Agents) Run(until time.Time, report func(i int, r wire.Report)) error {
	a.w.now = max(a.w.now, until.Sub(a.w.start))
	a.s.until(a.w.now)
	for _, m := range a.s.said {
		h := &a.w.hosts[m.host]
		if h.given || m.report != nil {
			a.w.heard(h, m.at)
		}
		if h.given = m.report != nil && !h.down; m.report != nil {
			report(int(m.host), *m.report)
		}
	}
	broken := a.s.broken
	if a.s.said, a.s.broken = nil, nil; len(broken) > 0 {
		return errors.New(strings.Join(broken, "; "))
	}
	return nil
}

// RunToNews plays the hosts until one sends a report or goes down, at most up to limit, and returns
// the time reached. The next call of Run delivers the reports.
func (a *Agents) RunToNews(limit time.Time) time.Time {
	for end := limit.Sub(a.w.start); len(a.s.said) == 0; {
		at, ok := a.s.queue.next()
		if !ok || at > end {
			return limit
		}
		a.w.now = max(a.w.now, at)
		a.s.until(at)
	}
	return a.w.at(a.w.now)
}

// Next returns when a host next does something by itself.
func (a *Agents) Next() time.Time {
	at, ok := a.w.first()
	if !ok {
		at = forever
	}
	return a.w.at(at)
}

// Online reports whether a host is up.
func (a *Agents) Online(i int) bool { return !a.w.hosts[i].down }

// Resend makes a host report although it has no news.
func (a *Agents) Resend(i int) {
	if h := &a.w.hosts[i]; !h.down {
		if h.pkgs != nil {
			h.pkgs.expires = 0
		}
		h.told = told{}
		h.tell(a.s, a.w.now)
	}
}

// Outdate makes a host's services run replaced code until they restart.
func (a *Agents) Outdate(i int) {
	a.w.hosts[i].restartedFor = 0
	a.Resend(i)
}

// SetRole makes a host report that it is active or passive.
func (a *Agents) SetRole(i int, role string) {
	if a.w.roles == nil {
		a.w.roles = map[int32]string{}
	}
	a.w.roles[int32(i)] = role
	a.Resend(i)
}

// PowerOff cuts a host's power for a time.
func (a *Agents) PowerOff(i int, lasts time.Duration) { a.w.hosts[i].die(a.s, a.w.now, lasts) }

// ShutDown switches a host off for a time, after its agent has told the server.
func (a *Agents) ShutDown(i int, lasts time.Duration) {
	if h := &a.w.hosts[i]; !h.down {
		h.leaves(a.s, wire.GoingOff, a.w.now)
		h.die(a.s, a.w.now, lasts)
	}
}

// Crash makes a host's kernel panic.
func (a *Agents) Crash(i int) { a.w.hosts[i].crash(a.s, a.w.now) }

// Inject replaces the faults. They must have no time. Those of a live patch concern the bundle bad.
func (a *Agents) Inject(bad bundle.Digest, f ...Fault) { a.w.blamed, a.w.faults = bad, f }
