package server

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/store"
)

// A stored report can be weeks old, because heartbeats are not stored.
func TestHostsGetTimeToReconnectAfterARestart(t *testing.T) {
	s := start(t, t.TempDir(), nil)
	g := s.join(t, enrol.TokenOptions{Mode: fleet.ModeAct})
	s.join(t, enrol.TokenOptions{Mode: fleet.ModeAct}) // never reports
	g.say(t, nil)
	var stored []store.LastReport
	readBack := func() {
		var err error
		stored, err = s.store.Reports(t.Context())
		check(t, err)
	}
	polltest.Until(t, "the stored report", func() bool { readBack(); return len(stored) == 1 })
	old := stored[0].At.Add(-14 * 24 * time.Hour)
	check(t, s.store.SaveReport(store.LastReport{At: old, Report: stored[0].Report}))
	polltest.Until(t, "the backdated report", func() bool { readBack(); return stored[0].At.Equal(old) })
	s.stop()

	s = start(t, s.dir, nil)
	f, err := s.Census(t.Context())
	check(t, err)
	if f.Fleet.Silent != 1 {
		t.Errorf("%d hosts are offline just after the start, want only the one that never reported", f.Fleet.Silent)
	}
	later := s.clock.Now().Add(inventory.OfflineAfter + time.Second)
	offline, err := ask(t.Context(), s.Server, func(o *owner) (bool, error) { return o.hosts.Host(g.id).Offline(later), nil })
	check(t, err)
	if !offline {
		t.Error("a host that does not reconnect never counts as offline")
	}
}

func TestOfflineHostStaysOfflineAfterARestart(t *testing.T) {
	s := newSkipping(t)
	steady := s.add(enrol.TokenOptions{})
	s.add(enrol.TokenOptions{})
	s.pass(40*time.Minute, steady)
	s.restart()
	if f, err := s.Census(t.Context()); err != nil || f.Fleet.Silent != 1 {
		t.Errorf("%d hosts are offline just after the restart, want 1 (%v)", f.Fleet.Silent, err)
	}
}
