package server

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/inventory"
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
