package edge

import (
	"slices"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"
)

// An emergency stop counts the hosts whose requests are announced, so one that gets no answer must not be.
func TestOnlyQueuedMessagesAreAnnounced(t *testing.T) {
	var got []string
	l := &line{waiting: make(chan *nats.Msg, 1), deaf: new(atomic.Bool), queuing: func(m *nats.Msg) { got = append(got, m.Subject) }}
	l.offer(&nats.Msg{Subject: "too large", Data: make([]byte, waitingBytes+1)})
	l.offer(&nats.Msg{Subject: "fits"})
	l.offer(&nats.Msg{Subject: "no room"})
	if !slices.Equal(got, []string{"fits"}) {
		t.Errorf("announced %q, want only the message that fits", got)
	}
}
