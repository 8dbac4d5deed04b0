package control

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestFailureKeepsItsCause(t *testing.T) {
	const reason = "cannot restart nginx.service: health check failed: unit nginx.service failed to restart: it is failed (result: exit-code); " +
		`last log lines: 2026/01/05 18:15:00 [emerg] 1195#1195: unknown directive "oops" in /etc/nginx/conf.d/broken.conf:1`
	l := newLab(t, 1)
	g := l.hosts["h1"]
	g.asleep = true
	l.start("good", "")
	l.tick(time.Second)
	g.report.Seq++
	g.report.Generation, g.report.Phase, g.report.Reason = l.s.Desired("h1").Generation, wire.PhaseFailed, reason
	l.tick(time.Second)
	if got := l.s.Decided("h1").Reason; got != reason {
		t.Errorf("reason = %q, want %q", got, reason)
	}
}
