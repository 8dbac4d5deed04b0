package full

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// The suite's timers. The defaults are 20 to 60 times as long.
const (
	noiseVerify = 30 * time.Second
	noiseSettle = time.Second
	noiseWatch  = 10 * time.Second // also the soak of each wave
	noiseProven = 20 * time.Second
)

// noiseCycle consecutive seeds make 60 runs with only good updates, and each of badRuns.
const noiseCycle = 80

// noiseFleetSize is the number of web servers in a fleet.
const noiseFleetSize = 3

// strike is a disturbance at a moment.
type strike struct {
	disturbance
	at moment
	// lasts is the time from the end of the step that it hits to its own end. It ends sooner if the run does.
	lasts time.Duration
}

// noisePlan is all that a seed decides.
type noisePlan struct {
	seed  uint64
	fleet bool
	bad   *noiseDamage // nil if all updates are good
	// updatesApp adds a good update that restarts its own service.
	updatesApp bool
	strikes    []strike
	// turn is the number of hosts that pass a moment undisturbed.
	turn int
	// delay is the time from the start of a watch to its disturbances.
	delay time.Duration
}

func drawPlan(seed uint64) noisePlan {
	random := rand.New(rand.NewPCG(seed, 0))
	p := noisePlan{seed: seed, fleet: seed%5 == 0}
	if seed%4 == 3 {
		run := badRuns[seed%noiseCycle/4]
		p.bad, p.fleet = run.bad, run.fleet
	} else {
		p.updatesApp, p.delay = random.IntN(2) == 0, time.Duration(random.IntN(3000))*time.Millisecond
	}
	if p.fleet && p.bad == nil {
		p.turn = random.IntN(noiseFleetSize)
	}
	// The first disturbance takes turns, so that every cycle has them all.
	goodRuns := seed - seed/4
	order := append([]int{int(goodRuns % uint64(len(disturbances)))}, random.Perm(len(disturbances))...)
	want := 2 + random.IntN(2)
	for _, i := range order {
		d := disturbances[i]
		s := strike{disturbance: d, at: d.moments[random.IntN(len(d.moments))]}
		s.lasts = []time.Duration{3 * time.Second, 10 * time.Second, noiseVerify + 10*time.Second}[random.IntN(3)]
		if p.fleet && d.fleetLimit > 0 && s.at != inWatch {
			s.lasts = min(s.lasts, d.fleetLimit)
		}
		if len(p.strikes) < want && p.admits(s) {
			p.strikes = append(p.strikes, s)
		}
	}
	return p
}

// admits reports whether a strike can hit beside the plan's others, and leaves the second run undisturbed by anything costly.
func (p noisePlan) admits(s strike) bool {
	if p.bad != nil && p.bad.stays && s.at == inWatch { // a broken host has no watch
		return false
	}
	if p.bad != nil && p.bad.shared && (s.remote || s.at == storeDown) {
		return false
	}
	if p.bad != nil && p.bad.needsPeers && s.costly { // it may set one of them aside
		return false
	}
	cancelsWatch := func(first, second strike) bool { return first.costly && first.at != inWatch && second.at == inWatch }
	return !slices.ContainsFunc(p.strikes, func(other strike) bool {
		return other.subject == s.subject || other.costly && s.costly || cancelsWatch(other, s) || cancelsWatch(s, other)
	})
}

// goodUpdates returns the packages that every web server must get.
func (p noisePlan) goodUpdates() []string {
	names := []string{"libcipher", "pager", "tool"}
	if p.updatesApp {
		names = append(names, "app")
	}
	if slices.ContainsFunc(p.strikes, func(s strike) bool { return s.at == storeDown }) {
		names = append(names, "store")
	}
	return names
}

// watch returns the length of a lone host's watch, and of the canary's soak.
func (p noisePlan) watch() time.Duration {
	switch {
	case p.bad == nil || p.bad.soak == 0:
		return noiseWatch
	case p.bad.needsPeers:
		return p.bad.soak
	}
	return slowDamage
}

// updatesDatabase reports whether the shared database is a host of the rollout, and gets the bad update.
func (p noisePlan) updatesDatabase() bool { return p.fleet && p.bad != nil && p.bad.shared }

func (p noisePlan) String() string {
	parts := []string{"alone", "good updates"}
	if p.fleet {
		parts[0] = fmt.Sprintf("fleet, host %d", p.turn+1)
	}
	if p.bad != nil {
		parts[1] = p.bad.name
	}
	for _, s := range p.strikes {
		text := fmt.Sprintf("%s at %s", s.name, s.at)
		if s.end != "" {
			text += " for " + s.lasts.String()
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, "; ")
}

// TestNoisePlans checks that a cycle has what the suite promises, wherever it starts.
func TestNoisePlans(t *testing.T) {
	for from := uint64(0); from < 100_000; from += 997 {
		good, goodFleets, drawn := 0, 0, map[string]bool{}
		for seed := from; seed < from+noiseCycle; seed++ {
			p := drawPlan(seed)
			if len(p.strikes) < 2 || p.String() != drawPlan(seed).String() {
				t.Fatalf("seed %d has too few disturbances, or does not repeat: %s", seed, p)
			}
			if p.bad != nil {
				continue
			}
			good++
			if p.fleet {
				goodFleets++
			}
			for _, s := range p.strikes {
				drawn[s.name] = true
			}
		}
		if good != 60 || goodFleets != 12 || len(drawn) != len(disturbances) {
			t.Fatalf("the cycle from seed %d has %d good runs, %d of them in a fleet, and the disturbances %v", from, good, goodFleets, drawn)
		}
	}
}
