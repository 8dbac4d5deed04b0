package inventory

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/wire"
)

// playMachines starts with machine a, and plays events: "B" is a report of machine b, "b" its request
// for orders, "+b" its heartbeat, "." a second and "~" three minutes. Machine r is a's restarted agent.
func playMachines(events string) (m *Machines, accepted wire.Report, everShared bool) {
	now := time.Unix(1e9, 0)
	report := func(name byte) wire.Report {
		if name == 'a' || name == 'r' {
			return wire.Report{Boot: "a", Name: string(name)}
		}
		return wire.Report{Boot: string(name), Name: string(name), Crashes: []wire.Crash{{ID: "boot-a", Kind: wire.CrashUnorderedBoot}, {ID: "oops", Kind: wire.CrashOops}}}
	}
	accepted = report('a')
	m = NewMachines('a', accepted, now)
	for _, event := range strings.Fields(events) {
		name := strings.ToLower(event)[len(event)-1]
		switch {
		case event == "." || event == "~":
			now = now.Add(map[string]time.Duration{".": time.Second, "~": 3 * time.Minute}[event])
			if p := m.Probe(now); p.Successor != nil {
				accepted = *p.Successor
			}
		case event[0] == '+':
			m.Beat(report(name).Boot, now)
		case event[0] == name:
			m.Asked(Session(name), now)
		case m.Report(Session(name), report(name), now):
			accepted = report(name)
		}
		everShared = everShared || !m.SharedSince().IsZero()
	}
	return m, accepted, everShared
}

func TestMachines(t *testing.T) {
	const clone = "B a b . a b . a b . a b "
	for _, c := range []struct {
		name, events, current string
		shared, everShared    bool
	}{
		{name: "a new boot waits for the probes", events: "B . b . b . b", current: "a"},
		{name: "a reboot", events: "B . b . b . b .", current: "b"},
		{name: "a reboot with a late heartbeat", events: "B +a b . b . b . b .", current: "b"},
		{name: "a restarted agent", events: "R +a r +a r +a r +a r +a r", current: "r"},
		{name: "a restarted agent with a late report", events: "R A r . r . r . r .", current: "r"},
		{name: "a snapshot of the boot before", events: "B . . . . +b A . a . a . a . +a", current: "a"},
		{name: "a crash loop", events: "B . . . . C . . . . D . . . . E . . . . F . . . .", current: "f"},
		{name: "a clone that stops at once", events: "B a b . a . a . a . . . ~", current: "a"},
		{name: "a clone", events: clone, current: "a", shared: true, everShared: true},
		{name: "a clone of a slow host", events: "B a b a b . . . . . . . . a b a b", current: "a", shared: true, everShared: true},
		{name: "a clone by its heartbeats", events: "B" + strings.Repeat(" +a +b", 4), current: "a", shared: true, everShared: true},
		{name: "containers with one boot ID", events: "R a r a r a r a r", current: "r", shared: true, everShared: true},
		{name: "many clones", events: "B C b c D c d E d e F e f", current: "a", shared: true, everShared: true},
		{name: "the original survives", events: clone + "a ~", current: "a", everShared: true},
		{name: "the clone survives", events: clone + "~", current: "b", everShared: true},
	} {
		m, accepted, everShared := playMachines(c.events)
		if shared := !m.SharedSince().IsZero(); accepted.Name != c.current || shared != c.shared || everShared != c.everShared || len(m.all) > maxMachines {
			t.Errorf("%s: the report of %s counts, shared %v, ever shared %v, %d machines", c.name, accepted.Name, shared, everShared, len(m.all))
		}
	}
}

func TestAnAnnouncedRebootCountsAtOnce(t *testing.T) {
	now := time.Unix(1e9, 0)
	if m := NewMachines(1, wire.Report{Boot: "a", Going: wire.GoingReboot}, now); !m.Report(2, wire.Report{Boot: "b"}, now) {
		t.Error("the report of the next boot is held")
	}
}

func TestAReconnectCostsNoProbe(t *testing.T) {
	now := time.Unix(1e9, 0)
	m := NewMachines(1, wire.Report{Boot: "a"}, now)
	m.Report(2, wire.Report{Boot: "a"}, now)
	if first, later := m.Probe(now.Add(time.Second)), m.Probe(now.Add(OfflineAfter+time.Second)); first != (Probe{}) || later != (Probe{Done: true}) {
		t.Errorf("the probes are %+v and %+v", first, later)
	}
}

func TestOnlyACopysUnexpectedRebootIsFalse(t *testing.T) {
	if m, _, _ := playMachines("B"); len(m.FalseCrashes(nil)) > 0 {
		t.Error("the crash of a host that may have rebooted is dismissed")
	}
	m, _, _ := playMachines("B a b a b a b a b")
	if got := m.FalseCrashes(nil); !slices.Equal(got, []string{"boot-a"}) {
		t.Errorf("false crashes %v, want boot-a", got)
	}
	var known []string
	for i := range maxFalseCrashes {
		known = append(known, fmt.Sprint(i))
	}
	if got := m.FalseCrashes(known); len(got) != maxFalseCrashes || !slices.Contains(got, "boot-a") {
		t.Errorf("a full list becomes %v", got)
	}
}

func TestACrashOfTheOriginalDuringAConflictIsReal(t *testing.T) {
	const clone = "B a b a b a b a b "
	for events, rebooted := range map[string]bool{clone + "a . C c": true, clone + "b": false} {
		m, _, _ := playMachines(events)
		if p := m.Probe(time.Unix(1e9, 0).Add(3 * time.Minute)); p.Successor == nil || p.Rebooted != rebooted {
			t.Errorf("%s: %+v", events, p)
		}
	}
}

func TestAContainerGoesDownWhenItWasLastHeard(t *testing.T) {
	kernelBooted := time.Unix(1e9, 0)
	last, back := kernelBooted.Add(9*time.Hour), kernelBooted.Add(9*time.Hour+time.Minute)
	h := &HostStatus{Heard: last, BootTime: kernelBooted.Unix()}
	h.booted(&wire.Report{Boot: "b", UptimeS: back.Sub(kernelBooted).Seconds()}, back)
	if !h.Down.Equal(last) {
		t.Errorf("it went down at %s, want %s", h.Down, last)
	}
}

func TestOnlyABootBesideTheOriginalIsACopy(t *testing.T) {
	for events, want := range map[string]string{"B": "[]", "B a b a b a b a b": "[b]", "B a b a b a b a b a . C c": "[b]"} {
		m, _, _ := playMachines(events)
		if got := fmt.Sprint(m.Copies(nil)); got != want {
			t.Errorf("%s: got %s, want %s", events, got, want)
		}
	}
}
