package sim

import (
	"fmt"
	"time"

	"github.com/afloat-project/afloat/internal/engine/rollout"
)

// NightResult is what two weeks of a fleet came to.
type NightResult struct {
	Hosts int
	// LostFix are hosts that did not run the good fix in the end, or for longer
	// than an hour while they were up.
	LostFix int
	// BadPatch is how the rollout of the bad patch ended.
	BadPatch rollout.Phase
	// FalseReverts is how often the good fix was taken off.
	FalseReverts int
	// Broken lists the invariants that did not hold.
	Broken []string
}

func (n NightResult) String() string {
	return fmt.Sprintf("night: hosts=%d lost_fix=%d bad_patch=%s false_reverts=%d", n.Hosts, n.LostFix, n.BadPatch, n.FalseReverts)
}

const (
	nightDays = 14
	nightFix  = "name: fix\ntarget: {live: fix}\nwaves: [{name: canary, size: 1, soak: 30m}, {size: 10%, soak: 30m}, {size: 100%}]\n"
	nightBad  = "name: bad\ntarget: {live: bad}\nwaves: [{name: canary, size: 1, soak: 30m}, {size: 10%, soak: 30m}, {size: 100%}]\n"
)

// Night lets a fleet live for two weeks: a fix goes out, its owners boot all
// hosts again and again, half of them with agents that cannot tell a shutdown
// from a power cut; hosts, racks and then everything lose power, the server
// restarts, and a bad patch comes.
func Night(seed uint64, hosts int) (NightResult, error) { return night(seed, hosts, false) }

// night with every boot a crash is how it was when one reboot took a fix off a fleet.
func night(seed uint64, hosts int, everyBootIsACrash bool) (NightResult, error) {
	o := Options{Policy: nightFix, Fleet: Generated(hosts), Seed: seed, Check: true, Horizon: nightDays * 24 * time.Hour,
		Also: []Start{{At: 9 * 24 * time.Hour, Policy: nightBad}}, Blame: 1, whole: true, bare: true, everyBootIsACrash: everyBootIsACrash}
	for _, text := range []string{
		"reboots@2h+5m", "reboots@30h+5m", "reboots:50%@72h+20m", "reboots@168h+2m", "reboots@214h+10m", "reboots@290h+5m",
		"down:10%@1h+10m", "down:30%@50h+20m", "down@100h+30m?zone=z1", "down@150h+15m", "down@217h+5m?zone=z0", "down:1host@300h+6h",
		"server-crash@31h+5m", "server-crash@216h+2m", "leak:20",
	} {
		f, err := ParseFault(text)
		if err != nil {
			return NightResult{}, err
		}
		o.Faults = append(o.Faults, f)
	}
	without := make([]time.Duration, hosts) // since when a host is up without the fix, 0 for not
	lost := map[int]bool{}
	var last *world
	o.step = func(w *world) {
		last = w
		for i := range w.hosts {
			switch h := &w.hosts[i]; {
			case h.down || h.gone || h.runs(goodDigest) || w.state.Host(h.id).Rollout == "": // not its turn yet
				without[i] = 0
			case without[i] == 0:
				without[i] = w.now
			case w.now-without[i] > time.Hour:
				lost[i] = true
			}
		}
	}
	res, err := Run(o)
	if err != nil {
		return NightResult{}, err
	}
	out := NightResult{Hosts: hosts, LostFix: max(len(lost), hosts-res.Running), BadPatch: last.state.Rollout("r2").Phase, Broken: res.Broken}
	if res.Phase != rollout.PhaseComplete {
		out.FalseReverts = 1
	}
	return out, nil
}
