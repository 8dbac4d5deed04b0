package measure

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const shop = "shop.service"

// rates are what a simulated host uses in one second.
type rates struct{ cpu, kernel, memory, ioWait, segments, lost float64 }

// trial is a fleet in which the first hosts are changed at time 0.
type trial struct {
	changed, unchanged int
	soak               time.Duration
	// live is set for a live patch, which restarts nothing.
	live, reboot bool
	// noise is the standard deviation of the logarithm of a host's use from sample to sample, and spread that between hosts.
	noise, spread float64
	// effect changes the rates of host i at a time, which is negative for its past. It may be nil.
	effect func(i int, at time.Duration, r *rates)
	// edit changes a reading before it is sent. It may be nil.
	edit func(i int, u *wire.Usage)
}

// machine keeps the counters of a simulated host.
type machine struct {
	host
	size        float64
	now         wire.Usage
	unit        wire.Counters
	ioWait      time.Duration
	sent, again float64
}

func (m *machine) run(r rates, d time.Duration) {
	m.now.Uptime += d
	m.unit.CPU += time.Duration(r.cpu * float64(d))
	m.unit.Memory = uint64(r.memory)
	m.now.Kernel.CPU += time.Duration(r.kernel * float64(d))
	m.ioWait += time.Duration(r.ioWait * float64(d))
	m.sent += r.segments * d.Seconds()
	m.again += r.lost * r.segments * d.Seconds()
}

func (m *machine) read() *wire.Usage {
	u, unit := m.now, m.unit
	unit.Pressure = &wire.Pressure{IO: m.ioWait}
	u.Segments, u.Retransmitted, u.Units = uint64(m.sent), uint64(m.again), map[string]wire.Counters{shop: unit}
	return &u
}

// play returns the text of the first hold within the soak, or "", and whether any host was compared.
func (tr trial) play(seed uint64) (hold string, compared bool) {
	rng := rand.New(rand.NewPCG(seed, 1))
	vary := func(sigma float64) float64 { return math.Exp(sigma * rng.NormFloat64()) }
	start, every := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), gate.SampleEvery(tr.soak)
	c := gate.UseComparison{Every: every}
	machines := make([]*machine, tr.changed+tr.unchanged)
	step := func(i int, at, d time.Duration, load float64) {
		m := machines[i]
		noise := tr.noise
		if at < 0 { // a mean over days varies less, but a host's share of the work drifts
			noise /= 2
		}
		r := rates{cpu: 0.2 * m.size * load * vary(noise), kernel: 0.1 * m.size * load * vary(noise), memory: 300e6 * m.size * vary(noise/2),
			ioWait: 0.03 * vary(2*noise), segments: 2000 * load, lost: 0.003 * vary(3*noise)}
		if tr.effect != nil {
			tr.effect(i, at, &r)
		}
		m.run(r, d)
		u := m.read()
		if tr.edit != nil {
			tr.edit(i, u)
		}
		m.add(u, "", true, every, start.Add(max(at, 0)))
	}
	for i := range machines {
		m := &machine{size: vary(tr.spread), now: wire.Usage{Boot: "first"}}
		m.Host, m.Since, machines[i] = fleet.HostID(fmt.Sprint("h", i)), start, m
		step(i, -1, time.Duration(48+rng.IntN(500))*time.Hour, 1)
		if i >= tr.changed {
			c.Unchanged = append(c.Unchanged, &m.HostUse)
			continue
		}
		c.Changed = append(c.Changed, &m.HostUse)
		if tr.reboot {
			m.now, m.sent, m.again = wire.Usage{Boot: "second"}, 0, 0
		}
		if !tr.live {
			m.unit, m.ioWait = wire.Counters{Started: m.now.Uptime}, 0
		}
	}
	hour := vary(2 * tr.noise) // the load of this time of day
	for at := every; at < tr.soak; at += every {
		load := hour * vary(2*tr.noise)
		for i, m := range machines {
			step(i, at, every, load)
			m.Judged = m.affected(tr.live)
		}
		found, peers := c.Judge()
		compared = compared || len(peers) > 0
		if found != nil {
			return gate.Decide(policy.Gate{}, gate.Facts{Action: !tr.live, Resources: gate.Resources{Excess: found}}).Why(), true
		}
	}
	return "", compared
}

func (tr trial) holds(runs int) (n int) {
	for seed := range uint64(runs) {
		if hold, _ := tr.play(seed); hold != "" {
			n++
		}
	}
	return n
}

// onChanged applies an effect to the first n hosts after the change.
func onChanged(n int, effect func(at time.Duration, r *rates)) func(int, time.Duration, *rates) {
	return func(i int, at time.Duration, r *rates) {
		if i < n && at >= 0 {
			effect(at, r)
		}
	}
}

// warmUp is a harmless restart: a compiler and cold caches at first, and memory that grows back.
func warmUp(at time.Duration, r *rates) {
	cold := math.Exp(-at.Seconds() / 8)
	r.cpu *= 1.05 + 5*cold
	r.ioWait += 0.8 * cold
	r.memory *= 1 - 0.7*cold
}

func TestHarmlessChangesOnNoisyHostsAreRarelyHeld(t *testing.T) {
	const runs = 1000
	total := 0
	for _, tr := range []trial{
		{changed: 1, unchanged: 2, soak: time.Minute},
		{changed: 1, unchanged: 3, soak: time.Minute},
		{changed: 2, unchanged: 4, soak: 2 * time.Minute, reboot: true},
		{changed: 1, unchanged: 3, soak: 2 * time.Minute, live: true},
	} {
		tr.noise, tr.spread = 0.15, 0.3
		if !tr.live {
			tr.effect = onChanged(tr.changed, warmUp)
		}
		n := tr.holds(runs)
		t.Logf("%d changed and %d unchanged hosts: %d false holds in %d rollouts", tr.changed, tr.unchanged, n, runs)
		total += n
	}
	if total > 4 {
		t.Errorf("%d false holds in %d rollouts, want at most 1 in 1,000", total, 4*runs)
	}
}

func TestTwiceTheProcessorTimeIsHeldDespiteNoise(t *testing.T) {
	const runs = 200
	tr := trial{changed: 1, unchanged: 3, soak: time.Minute, noise: 0.1, spread: 0.05, effect: onChanged(1, func(at time.Duration, r *rates) {
		warmUp(at, r)
		r.cpu *= 2
	})}
	n := tr.holds(runs)
	t.Logf("%d of %d rollouts were held", n, runs)
	if n < runs*95/100 {
		t.Errorf("%d of %d rollouts were held, want at least 95%%", n, runs)
	}
}

func TestWhatHoldsAndWhatDoesNot(t *testing.T) {
	double := func(_ time.Duration, r *rates) { r.cpu *= 2 }
	slowDisk := func(_ time.Duration, r *rates) { r.ioWait = 0.5 }
	busyKernel := func(_ time.Duration, r *rates) { r.kernel *= 2 }
	for name, c := range map[string]struct {
		trial
		want       string
		uncompared bool
	}{
		"twice the processor time": {trial: trial{changed: 1, unchanged: 3, effect: onChanged(1, double)},
			want: "shop.service uses more processor time on 1 updated host (h0): 40% of a core, against 20% before and 20% on 3 unchanged hosts"},
		"after a reboot": {trial: trial{changed: 1, unchanged: 2, reboot: true, effect: onChanged(1, double)}, want: "shop.service uses more processor time"},
		"at night": {trial: trial{changed: 1, unchanged: 3, effect: func(i int, at time.Duration, r *rates) {
			if at >= 0 && i > 0 {
				r.cpu /= 2
			}
		}}, want: "shop.service uses more processor time"},
		"a memory leak": {trial: trial{changed: 1, unchanged: 3, effect: onChanged(1, func(at time.Duration, r *rates) { r.memory += 15e6 * at.Seconds() })},
			want: "shop.service uses more memory"},
		"retransmissions under a live patch": {trial: trial{changed: 1, unchanged: 3, live: true, effect: onChanged(1, func(_ time.Duration, r *rates) { r.lost = 0.05 })},
			want: "TCP retransmits more on 1 patched host (h0): 5.0% of segments, against 0.3% before and 0.3% on 3 unchanged hosts"},
		"a busy kernel on two hosts": {trial: trial{changed: 2, unchanged: 3, live: true, effect: onChanged(2, busyKernel)}, want: "the kernel uses more processor time on 2 patched hosts"},
		"pressure on two hosts":      {trial: trial{changed: 2, unchanged: 3, effect: onChanged(2, slowDisk)}, want: "shop.service waits longer for I/O"},

		"a busy kernel on one host":     {trial: trial{changed: 1, unchanged: 3, live: true, effect: onChanged(1, busyKernel)}},
		"pressure on one host":          {trial: trial{changed: 1, unchanged: 3, effect: onChanged(1, slowDisk)}},
		"cold caches after a reboot":    {trial: trial{changed: 2, unchanged: 3, reboot: true, effect: onChanged(2, slowDisk)}},
		"a unit that was not restarted": {trial: trial{changed: 1, unchanged: 3, live: true, effect: onChanged(1, double)}},
		"one busy host of three":        {trial: trial{changed: 3, unchanged: 3, effect: onChanged(1, double)}},
		"a wave of load on all hosts":   {trial: trial{changed: 1, unchanged: 3, effect: onChanged(4, double)}},
		"twice the traffic":             {trial: trial{changed: 1, unchanged: 3, effect: onChanged(1, func(_ time.Duration, r *rates) { r.cpu, r.segments = 2*r.cpu, 2*r.segments })}},
		"a slow warm-up":                {trial: trial{changed: 1, unchanged: 3, effect: onChanged(1, func(at time.Duration, r *rates) { r.cpu *= 1 + 10*math.Exp(-at.Seconds()/25) })}},
		"a short job": {trial: trial{changed: 1, unchanged: 3, effect: onChanged(1, func(at time.Duration, r *rates) {
			if at > 30*time.Second && at < 42*time.Second {
				r.cpu += 1
			}
		})}},
		"a host that was always busier": {trial: trial{changed: 1, unchanged: 3, effect: func(i int, _ time.Duration, r *rates) {
			if i == 0 {
				r.cpu *= 3
			}
		}}},
		"an idle unit": {trial: trial{changed: 1, unchanged: 3, effect: func(i int, at time.Duration, r *rates) {
			if r.cpu = 0.001; i == 0 && at >= 0 {
				r.cpu = 0.02
			}
		}}},

		"one unchanged host": {trial: trial{changed: 1, unchanged: 1, effect: onChanged(1, double)}, uncompared: true},
		"a unit that the others lack": {trial: trial{changed: 1, unchanged: 3, effect: onChanged(1, double), edit: func(i int, u *wire.Usage) {
			if i > 0 {
				u.Units = nil
			}
		}}, uncompared: true},
	} {
		c.soak = time.Minute
		hold, compared := c.play(1)
		if !strings.HasPrefix(hold, c.want) || c.want == "" && hold != "" {
			t.Errorf("%s: the hold is %q, want %q", name, hold, c.want)
		}
		if compared == c.uncompared {
			t.Errorf("%s: compared is %v", name, compared)
		}
	}
}

func TestSamplesNeedAServingHostWithTheSameRole(t *testing.T) {
	var m machine
	for i, step := range []struct {
		role    string
		serving bool
		samples int
	}{{"passive", true, 0}, {"passive", true, 1}, {"passive", false, 1}, {"passive", true, 1}, {"passive", true, 2}, {"active", true, 0}, {"active", true, 0}} {
		m.run(rates{cpu: 1}, time.Minute)
		u := m.read()
		m.add(u, step.role, step.serving, time.Minute, time.Time{}.Add(u.Uptime))
		if len(m.Samples) != step.samples {
			t.Errorf("after reading %d there are %d samples, want %d", i, len(m.Samples), step.samples)
		}
	}
}
