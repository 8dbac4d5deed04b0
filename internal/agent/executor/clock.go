package executor

import (
	"time"

	"github.com/afloat-project/afloat/internal/agent/disk"
)

// recordClock appends the journal's ClockRecord if it is due. A failure, as on a full disk, stops
// nothing: the next step tries again, and a crash before then only makes a watch period longer.
func (h *Executor) recordClock(t *disk.Tx, boot string, now time.Duration) {
	j := t.State()
	r, needed := j.ClockRecord()
	due := needed && r.Boot == boot && r.Uptime <= now
	if !due {
		return
	}
	r.Uptime = now
	if err := t.Append(r); err != nil {
		h.log.Debug("cannot record the time in the journal", "err", err)
	}
}
