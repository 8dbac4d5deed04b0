package edge

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go"
)

func TestOnlyABusyQueueBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const pause, messages = 250 * time.Millisecond, 1000
		sent, delays := make(chan time.Time, messages), make(chan time.Duration, messages)
		l := &line{waiting: make(chan *nats.Msg, messages), pause: pause}
		l.handle = func(context.Context, *nats.Msg, bool) { delays <- time.Since(<-sent) }
		go l.run(t.Context())
		longestDelay := func(every time.Duration) (longest time.Duration) {
			for range messages {
				sent <- time.Now()
				l.offer(&nats.Msg{})
				time.Sleep(every)
			}
			for range messages {
				longest = max(longest, <-delays)
			}
			return longest
		}
		if d := longestDelay(100 * time.Millisecond); d != 0 {
			t.Errorf("a quiet queue delayed a message by %s", d)
		}
		if d := longestDelay(time.Millisecond); d < pause/2 || d > pause {
			t.Errorf("a busy queue delayed messages by up to %s, want about %s", d, pause)
		}
		time.Sleep(2 * pause)
		if d := longestDelay(100 * time.Millisecond); d != 0 {
			t.Errorf("a queue that is quiet again delayed a message by %s", d)
		}
	})
}
