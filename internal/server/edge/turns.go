package edge

import (
	"context"
	"errors"
	"sync"
	"time"
)

// turns lets so many of the hosts' handshakes be computed at once, in the order in
// which they came. When thousands of hosts come back together, each would otherwise
// get a little of the processor, give up half done, and begin anew.
type turns struct {
	taken chan struct{}
	here  sync.Map // who waits or has a turn: each once, so that nobody takes them all
}

const (
	// turnWait is less than the 10 s after which hosts give up: whoever has waited
	// for longer is sent away, and the turn goes to one that is still there.
	turnWait = 7 * time.Second
	// turnLimit ends the turn of somebody who stops in the middle.
	turnLimit = 250 * time.Millisecond
)

func newTurns(most int) *turns { return &turns{taken: make(chan struct{}, most)} }

// take waits for a turn. It is over with the handshake, or before that by a call of
// end, which may come again. Somebody who is here already goes on without one.
func (t *turns) take(handshake context.Context, who string) (end func(), err error) {
	if _, twice := t.here.LoadOrStore(who, true); twice {
		return func() {}, nil
	}
	wait := time.NewTimer(turnWait)
	defer wait.Stop()
	select {
	case t.taken <- struct{}{}:
	case <-wait.C:
		t.here.Delete(who)
		return nil, errors.New("too many handshakes at once")
	}
	turn, end := context.WithTimeout(handshake, turnLimit)
	context.AfterFunc(turn, func() { <-t.taken; t.here.Delete(who) })
	return end, nil
}
