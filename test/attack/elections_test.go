package attack

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/base/wait"
)

// elections polls the streams that creating a token needs, with a plain NATS client. A stream answers
// only while it and the cluster's metadata both have a leader. The returned function reports the
// longest time without an answer since its previous call.
func (c *cluster) elections() (longest func() time.Duration) {
	nc, err := nats.Connect(strings.Join(c.nodes.URLs(), ","), nats.MaxReconnects(-1), nats.ReconnectWait(100*time.Millisecond), nats.ReconnectBufSize(-1))
	check(c.t, err)
	var polls sync.WaitGroup
	c.t.Cleanup(func() { polls.Wait(); nc.Close() })
	js, err := jetstream.New(nc)
	check(c.t, err)
	var mu sync.Mutex // guards gap
	var gap time.Duration
	for _, name := range []string{"KV_AFLOAT_TOKENS", "AFLOAT_LEAD", "AFLOAT_AUDIT"} {
		var stream jetstream.Stream
		polltest.Until(c.a.t, "stream "+name, func() bool { stream, err = js.Stream(c.t.Context(), name); return err == nil })
		polls.Go(func() {
			last := time.Now()
			for range wait.Ticks(c.t.Context(), 200*time.Millisecond) {
				ctx, cancel := context.WithTimeout(c.t.Context(), 200*time.Millisecond)
				_, err := stream.GetMsg(ctx, 1)
				if cancel(); err == nil || errors.Is(err, jetstream.ErrMsgNotFound) {
					mu.Lock()
					gap, last = max(gap, time.Since(last)), time.Now()
					mu.Unlock()
				}
			}
		})
	}
	return func() (d time.Duration) {
		mu.Lock()
		defer mu.Unlock()
		d, gap = gap, 0
		return d
	}
}
