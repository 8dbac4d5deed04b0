package server

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/clock"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

// machine has a wall clock that people set, and a time since its boot that they cannot.
type machine struct {
	mu   sync.Mutex // guards all below
	wall time.Time
	up   time.Duration
}

func (m *machine) clock(boot string) *clock.Clock {
	return &clock.Clock{Boot: boot, Wall: func() time.Time { m.mu.Lock(); defer m.mu.Unlock(); return m.wall },
		Up: func() time.Duration { m.mu.Lock(); defer m.mu.Unlock(); return m.up }}
}

func (m *machine) pass(d, set time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.wall, m.up = m.wall.Add(d+set), m.up+d
}

// TestSetClockEndsNoSoak: a wall clock that is set neither ends a soak nor freezes
// the rollout, and windows wait with the reason.
func TestSetClockEndsNoSoak(t *testing.T) {
	t.Parallel()
	m := &machine{wall: time.Now(), up: time.Hour}
	s := start(t, t.TempDir(), func(c *Config) { c.clock = m.clock("a") })
	g, _ := s.readyForRollout(t)
	other := s.join(t, enrol.TokenOptions{Mode: fleet.ModeAct})
	other.say(t, nil)
	if _, err := s.Command(t.Context(), operator, state.Command{Verb: state.Start,
		Policy: "name: p\ntarget: {live: p}\nwaves: [{name: canary, size: 1, soak: 10m}, {size: 100%, soak: 10m}]\n"}); err != nil {
		t.Fatal(err)
	}
	first, second := g, other
	polltest.Until(t, "the server to reconcile", func() bool {
		if d, _ := other.orders(t); d.Live != "" {
			first, second = other, g
		}
		d, _ := first.orders(t)
		return d.Live != ""
	})
	d, _ := first.orders(t)
	apply := func(x *guest, d wire.Desired) {
		x.say(t, func(r *wire.Report) {
			r.Phase, r.Generation = wire.PhaseApplied, d.Generation
			r.Live = []wire.LivePatch{{Name: "afloat_test", Enabled: true, Bundle: d.Live}}
		})
	}
	apply(first, d)
	turns := func() {
		for range 3 { // each waits for the one before, and for what it stored
			if err := tell(t.Context(), s.Server, func(o *owner) {
				if err := o.turn(t.Context(), s.clock.Now()); err != nil {
					t.Error(err)
				}
			}); err != nil {
				t.Fatal(err)
			}
		}
	}
	soaks := func() bool {
		st, _, err := s.Rollout(t.Context(), "r1")
		return err == nil && st.Waves[0].State == "soaking"
	}
	polltest.Until(t, "the server to reconcile", soaks)
	m.pass(5*time.Second, time.Hour)
	turns()
	if d, _ := second.orders(t); !soaks() || d.Live != "" {
		t.Error("a clock that was set an hour forward ended a soak of ten minutes")
	}
	all, err := s.Hosts(t.Context(), fleet.Selector{})
	if err != nil || m.clock("").Wall().Sub(all[0].Seen) > time.Minute {
		t.Errorf("people are told that a host was seen at %s, %v", all[0].Seen, err)
	}
	m.pass(5*time.Second, -5*time.Hour)
	turns()
	m.pass(12*time.Minute, 0)
	turns() // for that long the server was not there, and has heard nobody
	apply(first, d)
	second.say(t, nil)
	polltest.Until(t, "a live patch order", func() bool { d, _ := second.orders(t); return d.Live != "" })
	records, err := s.Audit(t.Context(), 0, 1000)
	if err != nil {
		t.Fatal(err)
	}
	set := 0
	for _, r := range records {
		if r.What == "server.clock" && strings.Contains(r.Reason, "clock jumped") {
			set++
		}
	}
	if set != 2 {
		t.Errorf("%d records say that the clock was set, want 2", set)
	}
}

// TestHostFromSnapshot: a host that went back to an earlier moment of the same
// boot is taken as it is now; a report that was on its way for long is not.
func TestHostFromSnapshot(t *testing.T) {
	m := &machine{wall: time.Now(), up: time.Hour}
	s := start(t, t.TempDir(), func(c *Config) { c.clock = m.clock("a") })
	g := s.join(t, enrol.TokenOptions{})
	g.seq = 100
	g.say(t, func(r *wire.Report) { r.Reason = "now" })
	says := func() string {
		all, err := s.Hosts(t.Context(), fleet.Selector{})
		if err != nil {
			t.Fatal(err)
		}
		return all[0].Report.Reason
	}
	g.seq = 50
	g.say(t, func(r *wire.Report) { r.Reason = "then" })
	if got := says(); got != "now" {
		t.Errorf("a late report counts: %q", got)
	}
	m.pass(time.Minute, 0)
	g.say(t, func(r *wire.Report) { r.Reason = "then, and later" })
	if got := says(); got != "then, and later" {
		t.Errorf("the host is %q to the server", got)
	}
}

// TestRebootEndsNoSoak: a machine that comes back with a wall clock an hour ahead
// ends no soak, also when the server is restarted once more.
func TestRebootEndsNoSoak(t *testing.T) {
	t.Parallel()
	m := &machine{wall: time.Now(), up: time.Hour}
	s := start(t, t.TempDir(), func(c *Config) { c.clock = m.clock("a") })
	g := s.readyToPatch(t)
	s.join(t, enrol.TokenOptions{Mode: fleet.ModeAct}) // keeps the rollout from being complete
	if _, err := s.Command(t.Context(), operator, state.Command{Verb: state.Start,
		Policy: "name: p\ntarget: {live: p}\nwaves: [{name: one, size: 1, soak: 10m}, {name: all, size: 100%, soak: 10m}]\n"}); err != nil {
		t.Fatal(err)
	}
	polltest.Until(t, "a live patch order", func() bool { d, _ := g.orders(t); return d.Live != "" })
	d, _ := g.orders(t)
	applied := func(r *wire.Report) {
		r.Phase, r.Generation = wire.PhaseApplied, d.Generation
		r.Live = []wire.LivePatch{{Name: "afloat_test", Enabled: true, Bundle: d.Live}}
	}
	g.say(t, applied)
	wave := func() explain.WaveStatus {
		st, _, err := s.Rollout(t.Context(), "r1")
		if err != nil {
			t.Fatal(err)
		}
		return st.Waves[0]
	}
	polltest.Until(t, "the server to reconcile", func() bool { return wave().State == "soaking" })
	m.pass(time.Second, time.Hour)
	for range 2 {
		s.stop()
		s = start(t, s.dir, func(c *Config) { c.clock = m.clock("b") })
	}
	g.connect(t, s.url(t))
	g.say(t, applied)
	var w explain.WaveStatus
	polltest.Until(t, "the server to reconcile", func() bool { w = wave(); return w.State == "over" || w.SoakUntil.After(s.Now()) })
	if w.State != "soaking" {
		t.Errorf("a reboot with a wrong clock ended a soak of ten minutes: %+v", w)
	}
	m.pass(10*time.Minute, 0)
	polltest.Until(t, "the server to reconcile", func() bool { // and when it is over, it is over: then the rollout is retired
		g.say(t, applied)
		st, _, err := s.Rollout(t.Context(), "r1")
		return err != nil || st.Waves[0].State == "over"
	})
}
