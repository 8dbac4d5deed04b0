package server

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/cluster"
	"github.com/afloat-project/afloat/internal/server/store"
)

// flakyLog is an event log in memory whose answers can be lost: the store's
// real one answers always in a test.
type flakyLog struct {
	mu      sync.Mutex // guards all below
	entries [][]byte
	lose    bool // the next append is stored, its answer is lost
	silent  bool // replay fails
	full    bool // nothing is stored
	// hangs: appends do not return before it is closed, or they are given up.
	hangs chan struct{}
}

// set changes the log while a server uses it.
func (l *flakyLog) set(change func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change()
}

func (l *flakyLog) Append(ctx context.Context, last uint64, data []byte) (uint64, error) {
	var hangs chan struct{}
	if l.set(func() { hangs = l.hangs }); hangs != nil {
		select {
		case <-hangs:
		case <-ctx.Done():
			return 0, store.ErrUnknown
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.full {
		return 0, store.ErrUnknown
	}
	if last != uint64(len(l.entries)) {
		return 0, store.ErrConflict
	}
	l.entries = append(l.entries, data)
	if l.lose {
		l.lose = false
		return 0, store.ErrUnknown
	}
	return uint64(len(l.entries)), nil
}

func (l *flakyLog) Replay(_ context.Context, after uint64, each func(uint64, []byte) error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.silent {
		return errors.New("no answer")
	}
	for i := after; i < uint64(len(l.entries)); i++ {
		if err := each(i+1, l.entries[i]); err != nil {
			return err
		}
	}
	return nil
}

func TestHeldServerGivesOrdersButNoPermits(t *testing.T) {
	s := start(t, t.TempDir(), nil)
	g, log := s.readyForRollout(t)
	log.set(func() { log.silent, log.lose = true, true })
	_, err := s.Command(t.Context(), operator, state.Command{Verb: state.Start, Policy: "name: p\ntarget: {live: p}\nwaves:\n  - {name: all, size: 100%, soak: 0}\n"})
	if err == nil {
		t.Fatal("a command succeeded without the store")
	}
	status, err := s.Status(t.Context())
	if err != nil || !strings.Contains(status.Held, "cannot write to the store") {
		t.Errorf("status %+v, %v", status, err)
	}
	if d, permit := g.orders(t); d.Live != "" || permit != nil {
		t.Errorf("held server gave %+v with permit %v", d, permit)
	}
	log.set(func() { log.silent = false })
	polltest.Until(t, "the server to reconcile", func() bool {
		d, permit := g.orders(t)
		return d.Live != "" && permit != nil && permit.Rollout == d.Rollout
	})
}

// TestStoreThatHangsSilencesNobody: hosts and operators are answered from the
// acknowledged state, and nothing new is decided.
func TestStoreThatHangsSilencesNobody(t *testing.T) {
	s := start(t, t.TempDir(), nil)
	g, log := s.readyForRollout(t)
	hangs := make(chan struct{})
	log.set(func() { log.hangs = hangs })
	started := make(chan error, 1)
	go func() {
		_, err := s.Command(t.Context(), operator, state.Command{Verb: state.Start, Policy: onePolicy})
		started <- err
	}()
	busy := func(o *owner) (bool, error) { return o.busy, nil }
	polltest.Until(t, "the server to reconcile", func() bool { b, err := ask(t.Context(), s.Server, busy); return err == nil && b })
	for range 20 {
		g.say(t, func(r *wire.Report) { r.Reason = "talks on" })
		if d, _ := g.orders(t); d.Live != "" {
			t.Error("an order was given that is not stored")
		}
	}
	if all, err := s.Hosts(t.Context(), fleet.Selector{}); err != nil || all[0].Report.Reason != "talks on" {
		t.Errorf("an operator reads %+v, %v", all, err)
	}
	if b, err := ask(t.Context(), s.Server, busy); err != nil || !b {
		t.Error("the store had answered in the meantime")
	}
	close(hangs)
	if err := <-started; err != nil {
		t.Error(err)
	}
	polltest.Until(t, "a live patch order", func() bool { d, permit := g.orders(t); return d.Live != "" && permit != nil })
}

// TestStoreThatTakesNothingEndsTheServer: what is in error until it is opened
// anew is not held on to.
func TestStoreThatTakesNothingEndsTheServer(t *testing.T) {
	s, err := Open(t.Context(), config(t, t.TempDir()))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	ended := make(chan error, 1)
	go func() { ended <- s.Run(context.Background()) }()
	<-s.Ready()
	r := &running{Server: s}
	_, log := r.readyForRollout(t)
	log.set(func() { log.full = true })
	if _, err := s.Command(t.Context(), operator, state.Command{Verb: state.Start, Policy: onePolicy}); err == nil {
		t.Fatal("a command succeeded without the store")
	}
	if err := tell(t.Context(), s, func(o *owner) { o.failing = o.failing.Add(-cluster.GiveUp) }); err != nil {
		t.Fatal(err)
	}
	if err := <-ended; !errors.Is(err, store.ErrUnknown) || !strings.Contains(err.Error(), "is the disk full?") {
		t.Errorf("ended with %v", err)
	}
}
