package measure

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const (
	// minLifetime is how long a unit must have run for its mean to be more than its start-up.
	minLifetime = 10 * time.Second
	// minSegments is the fewest TCP segments that give a share of retransmissions.
	minSegments = 100
	// keptSamples covers the longest period that is judged, although hosts are not in step.
	keptSamples = gate.MaxUseSamples * 3 / 2
)

// host is one measured host.
type host struct {
	gate.HostUse
	// wave is that of a changed host.
	wave int
	// first and last are nil until the first reading. lastAt is when last arrived.
	first, last *wire.Usage
	lastAt      time.Time
	// serving is whether the host was in rotation at lastAt.
	serving bool
}

// add takes a reading. It ignores one that comes early because another rollout samples more often.
func (h *host) add(u *wire.Usage, role string, serving bool, every time.Duration, now time.Time) {
	switch {
	case h.first == nil:
		h.first, h.Before, h.Role = u, pastUse(u), role
	case u.Boot == h.last.Boot && u.Uptime-h.last.Uptime < every*3/4:
		return
	case role != h.Role: // a failover gave it other work, so its past says nothing
		h.Samples = nil
	case u.Boot == h.last.Boot && serving && h.serving:
		h.Samples = append(h.Samples, gate.UseSample{From: h.lastAt, To: now, Units: useBetween(h.last, u)})
		h.Samples = slices.Delete(h.Samples, 0, max(0, len(h.Samples)-keptSamples))
	}
	h.last, h.lastAt, h.serving = u, now, serving
}

// affected returns the figures that the change can affect: those of the units that have restarted,
// the retransmissions, and for a change to the running kernel the other figures of the whole host.
func (h *host) affected(kernel bool) []gate.Figure {
	rebooted := h.first.Boot != h.last.Boot
	var units []string
	for _, name := range slices.Sorted(maps.Keys(h.last.Units)) {
		if restart.RunsUsersJobs(name) {
			continue
		}
		if before, ran := h.first.Units[name]; ran && (rebooted || before.Started != h.last.Units[name].Started) {
			units = append(units, name)
		}
	}
	if kernel {
		units = append(units, gate.WholeHost)
	}
	resources := []gate.Resource{gate.CPU, gate.Memory, gate.CPUPressure, gate.MemoryPressure}
	if !rebooted { // the page cache can take hours to fill again
		resources = append(resources, gate.IOPressure)
	}
	var figures []gate.Figure
	for _, unit := range units {
		for _, r := range resources {
			figures = append(figures, gate.Figure{Unit: unit, Resource: r})
		}
	}
	return append(figures, gate.Figure{Unit: gate.WholeHost, Resource: gate.Retransmissions})
}

// pastUse returns the mean of each unit since it started. A host may be changed seconds after it
// is first measured, so this is the only past that every host has.
func pastUse(u *wire.Usage) map[string]gate.PastUse {
	zero := wire.Counters{Pressure: &wire.Pressure{}}
	past := map[string]gate.PastUse{}
	if u.Uptime >= minLifetime {
		past[gate.WholeHost] = gate.PastUse{Use: hostUse(&wire.Usage{Kernel: zero}, u), Lifetime: u.Uptime}
	}
	for name, c := range u.Units {
		if lifetime := u.Uptime - c.Started; lifetime >= minLifetime {
			past[name] = gate.PastUse{Use: unitUse(zero, c, lifetime), Lifetime: lifetime}
		}
	}
	return past
}

// useBetween returns the means between two readings of one boot, without the units that restarted meanwhile.
func useBetween(a, b *wire.Usage) map[string]gate.Use {
	all := map[string]gate.Use{gate.WholeHost: hostUse(a, b)}
	for name, c := range b.Units {
		if before, ran := a.Units[name]; ran && before.Started == c.Started {
			all[name] = unitUse(before, c, b.Uptime-a.Uptime)
		}
	}
	return all
}

func hostUse(a, b *wire.Usage) gate.Use {
	elapsed := b.Uptime - a.Uptime
	use := unitUse(a.Kernel, b.Kernel, elapsed)
	if b.Segments < a.Segments || b.Retransmitted < a.Retransmitted {
		return use
	}
	sent := float64(b.Segments - a.Segments)
	use[gate.Traffic] = sent / elapsed.Seconds()
	if sent >= minSegments {
		use[gate.Retransmissions] = float64(b.Retransmitted-a.Retransmitted) / sent
	}
	return use
}

func unitUse(a, b wire.Counters, elapsed time.Duration) (use gate.Use) {
	for i := range use {
		use[i] = math.NaN()
	}
	share := func(from, to time.Duration) float64 {
		if to < from || from < 0 { // the counter was reset
			return math.NaN()
		}
		return float64(to-from) / float64(elapsed)
	}
	if b.CPU > 0 {
		use[gate.CPU] = share(a.CPU, b.CPU)
	}
	if b.Memory > 0 {
		use[gate.Memory] = float64(b.Memory)
	}
	if a.Pressure != nil && b.Pressure != nil {
		use[gate.CPUPressure] = share(a.Pressure.CPU, b.Pressure.CPU)
		use[gate.MemoryPressure] = share(a.Pressure.Memory, b.Pressure.Memory)
		use[gate.IOPressure] = share(a.Pressure.IO, b.Pressure.IO)
	}
	return use
}
