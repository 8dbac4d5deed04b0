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
		o, h, now := l.o, l.o.hosts[id], s.clock.Now()
		request := func(from inventory.Session) {
			o.asked(id, from, now)
			if _, err := o.orders(id, wire.Protocol, now); err != nil {
				t.Error(err)
			}
		}
		expect := func(after string, online bool) {
			if got := h.status.Heard.Equal(now); got != online {
				t.Errorf("after %s: online is %t, want %t", after, got, online)
			}
			now = now.Add(time.Second)
		}
		h.session = FirstSession
		request(FirstSession)
		expect("a request", true)
		o.beat(id, wire.Beat{Boot: h.status.Report.Boot}, now)
		expect("a heartbeat", true)

		report := h.status.Report
		report.Boot = "after-the-crash"
		request(FirstSession + 1)
		expect("a request of the new boot", false)
		if err := o.receive(id, FirstSession+1, report, now); err != nil {
			t.Error(err)
		}
		o.beat(id, wire.Beat{Boot: report.Boot}, now)
		expect("a heartbeat of the new boot", false)

		for probes := 0; probes < 100 && h.status.Report.Boot != report.Boot; probes++ {
			now = now.Add(inventory.ProbeEvery)
			o.probeMachines(now)
		}
		expect("its accepted report", true)
	}))
}

func TestChangedHostMustReportAfterAServerStart(t *testing.T) {
	s := start(t, t.TempDir(), nil)
	g, _ := s.readyForRollout(t)
	_, err := s.Command(t.Context(), operator, state.Command{Verb: state.Start, Policy: onePolicy})
	check(t, err)
	polltest.Until(t, "a live patch order", func() bool { d, _ := g.orders(t); return d.Live != "" })
	check(t, tell(t.Context(), s.Server, func(o *owner) {
		h := o.hosts[g.id]
		h.session = 0 // as after a start
		now := h.status.Heard.Add(time.Second)
		permitted := o.asked(g.id, FirstSession, now)
		if online := h.status.Heard.Equal(now); online || !permitted {
			t.Errorf("a request before any report: online is %t and permitted is %t, want only permitted", online, permitted)
		}
	}))
}
