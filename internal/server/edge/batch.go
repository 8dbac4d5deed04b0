package edge

import "time"

const (
	// A queue starts to batch after busyMessages messages within busyWindow.
	busyMessages, busyWindow = 100, 4 * time.Second
	// It stops after a pause that has collected fewer than minBatch.
	minBatch = 4
)

// batcher decides whether an empty queue pauses to collect its next messages. A batch shares its
// wake-ups, decisions and synced writes. The zero value is not batching.
type batcher struct {
	active bool
	since  time.Time // start of the window
	count  int       // messages in the window
}

// handled counts a message.
func (b *batcher) handled(now time.Time) {
	if now.Sub(b.since) > busyWindow {
		b.since, b.count = now, 0
	}
	b.count++
	b.active = b.active || b.count >= busyMessages
}

// collected takes the number of messages that arrived during a pause.
func (b *batcher) collected(messages int) {
	if messages < minBatch {
		*b = batcher{}
	}
}
