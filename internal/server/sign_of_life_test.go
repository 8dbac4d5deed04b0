package server

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

// A wave closes once its hosts are seen after the soak. A host that returns from a crash must
// therefore stay offline for the engine until its report, which has the crash, is accepted.
func TestNewBootIsOnlineOnlyWithItsReport(t *testing.T) {
	s := newSkipping(t)
	id := s.add(enrol.TokenOptions{})
	check(t, s.Pass(t.Context(), func(l Link) {
		o, h, now := l.o, l.o.hosts.Host(id), s.clock.Now()
		request := func(from inventory.Session) {
			o.hosts.Asked(id, from, now)
			if _, err := o.orders(id, wire.Protocol, now); err != nil {
				t.Error(err)
			}
		}
		expect := func(after string, online bool) {
			if got := h.Status().Heard.Equal(now); got != online {
				t.Errorf("after %s: online is %t, want %t", after, got, online)
			}
			now = now.Add(time.Second)
		}
		o.hosts.Receive(h, FirstSession, h.Status().Report, now.Add(-time.Second))
		request(FirstSession)
		expect("a request", true)
		o.hosts.Beat(id, wire.Beat{Boot: h.Status().Report.Boot}, now)
		expect("a heartbeat", true)

		report := h.Status().Report
		report.Boot = "after-the-crash"
		request(FirstSession + 1)
		expect("a request of the new boot", false)
		if err := o.receive(id, FirstSession+1, report, now); err != nil {
			t.Error(err)
		}
		o.hosts.Beat(id, wire.Beat{Boot: report.Boot}, now)
		expect("a heartbeat of the new boot", false)

		for probes := 0; probes < 100 && h.Status().Report.Boot != report.Boot; probes++ {
			now = now.Add(inventory.ProbeEvery)
			o.hosts.ProbeMachines(now)
		}
		expect("its accepted report", true)
	}))
}

func TestChangedHostMustReportAfterAServerStart(t *testing.T) {
	dir := t.TempDir()
	s := start(t, dir, nil)
	g := s.readyToPatch(t)
	_, err := s.Command(t.Context(), operator, state.Command{Verb: state.Start, Policy: onePolicy})
	check(t, err)
	polltest.Until(t, "a live patch order", func() bool { d, _ := g.orders(t); return d.Live != "" })
	s.stop()
	s = start(t, dir, nil)
	check(t, tell(t.Context(), s.Server, func(o *owner) {
		h := o.hosts.Host(g.id)
		now := h.Status().Heard.Add(time.Second)
		permitted := o.hosts.Asked(g.id, FirstSession, now)
		if online := h.Status().Heard.Equal(now); online || !permitted {
			t.Errorf("a request before any report: online is %t and permitted is %t, want only permitted", online, permitted)
		}
	}))
}
