package statedir

import (
	"time"

	"github.com/afloat-project/afloat/internal/base/durable"
)

// diskAnswers is within which time a disk writes a few bytes.
const diskAnswers = 3 * time.Second

// Hangs says whether an earlier call's write still waits, and begins one if none
// does. It does not wait itself. It tells a store in error, which a new start helps, from
// a disk that does not answer at all. No start helps that, and a server that goes on can
// still tell hosts that everything is stopped.
func (d *Dir) Hangs() bool {
	now := time.Now().UnixNano()
	if !d.asked.CompareAndSwap(0, now) {
		return now-d.asked.Load() > int64(diskAnswers)
	}
	go func() {
		defer d.asked.Store(0)
		_ = durable.WriteIn(d.Root, "disk", nil, 0o600) // an error is an answer too
	}()
	return false
}
