package contact

import (
	"time"

	"github.com/afloat-project/afloat/internal/model/wire"
)

// late is a report that came behind a later one of the same boot. It was on its
// way for long, or the host went back to a memory snapshot and is that again.
type late struct {
	report wire.Report
	at     time.Time
}

// onItsWay is longer than any message is: a host that still says the same after
// it is what it says.
const onItsWay = 20 * time.Second

// rewound says that a report behind the last one is what the host is now, and
// else remembers it.
func (h *Host) rewound(r wire.Report, now time.Time) bool {
	if h.late != nil && r.Seq >= h.late.report.Seq && now.Sub(h.late.at) > onItsWay {
		return true
	}
	if r.Refusals = nil; h.late == nil || r.Seq < h.late.report.Seq {
		h.late = &late{r, now}
	}
	h.late.report = r // heartbeats name the newest one
	return false
}

// still says that the host goes on from the late report, by its heartbeat.
func (l *late) still(b wire.Beat, now time.Time) bool {
	return b.Boot == l.report.Boot && b.Seq == l.report.Seq && now.Sub(l.at) > onItsWay
}
