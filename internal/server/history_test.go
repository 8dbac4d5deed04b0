package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/store"
)

// flakyLog is an event log in memory whose answers can be lost: the store's
// real one answers always in a test.
type flakyLog struct {
	mu      sync.Mutex // guards all below
	entries [][]byte
	lose    bool // the next append is stored, its answer is lost
	drop    bool // the next append is not stored, its answer is lost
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
	if l.drop {
		l.drop = false
		return 0, store.ErrUnknown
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

type told struct {
	history
	applied []uint64
}

func newTold(t *testing.T, log eventLog, epoch uint64) *told {
	t.Helper()
	h := &told{}
	h.history = history{log: log, apply: func(e event) error {
		if e.Record != nil {
			h.applied = append(h.applied, e.Record.Seq)
		}
		return nil
	}}
	if err := log.Replay(t.Context(), 0, h.take); err != nil {
		t.Fatal(err)
	}
	if err := h.lead(t.Context(), epoch, time.Time{}); err != nil {
		t.Fatal(err)
	}
	return h
}

func record(seq uint64) event { return event{Record: &state.Record{Seq: seq}} }

func (h *told) is(t *testing.T, want ...uint64) {
	t.Helper()
	if fmt.Sprint(h.applied) != fmt.Sprint(want) {
		t.Errorf("applied %v, want %v", h.applied, want)
	}
}

func TestNothingIsAppliedBeforeItIsAcknowledged(t *testing.T) {
	log := &flakyLog{}
	h := newTold(t, log, 1)
	if err := h.append(t.Context(), record(1)); err != nil {
		t.Fatal(err)
	}
	h.is(t, 1)

	log.lose = true
	if err := h.append(t.Context(), record(2)); !errors.Is(err, store.ErrUnknown) || h.unsettled == nil {
		t.Errorf("lost answer: %v, unsettled %v", err, h.unsettled)
	}
	h.is(t, 1)
	log.silent = true
	if err := h.settle(t.Context()); err == nil || h.unsettled == nil {
		t.Errorf("settled although the store is silent: %v", err)
	}
	log.silent = false
	if err := h.settle(t.Context()); err != nil || h.unsettled != nil {
		t.Fatalf("settle: %v, unsettled %v", err, h.unsettled)
	}
	h.is(t, 1, 2)

	log.drop = true
	if err := h.append(t.Context(), record(3)); err == nil {
		t.Error("a dropped append succeeded")
	}
	if err := h.settle(t.Context()); err != nil {
		t.Fatal(err)
	}
	h.is(t, 1, 2)
	if err := h.append(t.Context(), record(3)); err != nil {
		t.Fatal(err)
	}
	h.is(t, 1, 2, 3)
}

func TestDeposedLeaderIsStopped(t *testing.T) {
	log := &flakyLog{}
	old := newTold(t, log, 1)
	next := newTold(t, log, 2)
	if err := next.append(t.Context(), record(1)); err != nil {
		t.Fatal(err)
	}
	if err := old.append(t.Context(), record(1)); !errors.Is(err, store.ErrConflict) {
		t.Errorf("deposed leader appended: %v", err)
	}
	if err := old.settle(t.Context()); !errors.Is(err, errDeposed) {
		t.Errorf("deposed leader settled: %v, want errDeposed", err)
	}
	old.is(t)
	late := &history{log: log, apply: func(event) error { return nil }}
	if err := log.Replay(t.Context(), 0, late.take); err != nil {
		t.Fatal(err)
	}
	if err := late.lead(t.Context(), 2, time.Time{}); !errors.Is(err, errDeposed) {
		t.Errorf("an epoch began twice: %v", err)
	}
}

func TestDamagedLogIsNotActedOn(t *testing.T) {
	line := func(e event) []byte {
		data, err := json.Marshal(e)
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	for name, entries := range map[string][][]byte{
		"not JSON":      {[]byte("{")},
		"unknown field": {[]byte(`{"epoch":1,"at":"2026-11-01T00:00:00Z","more":1}`)},
		"epoch back":    {line(event{Epoch: 2}), line(event{Epoch: 1})},
	} {
		t.Run(name, func(t *testing.T) {
			h := &history{log: &flakyLog{entries: entries}, apply: func(event) error { return nil }}
			if err := h.log.Replay(t.Context(), 0, h.take); err == nil {
				t.Error("it was replayed")
			}
		})
	}
	h := &history{apply: func(event) error { return nil }}
	if err := h.take(2, line(event{Epoch: 1})); err == nil {
		t.Error("a gap was replayed")
	}
}

func TestEventsAreBounded(t *testing.T) {
	h := newTold(t, &flakyLog{}, 1)
	e := event{Record: &state.Record{Seq: 1, Command: &state.Command{Policy: strings.Repeat("x", maxEvent)}}}
	if err := h.append(t.Context(), e); err == nil || h.unsettled != nil {
		t.Errorf("an event over the bound: %v, unsettled %v", err, h.unsettled)
	}
	h.is(t)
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
	if err != nil || !strings.Contains(status.Held, "does not take decisions") {
		t.Errorf("status %+v, %v", status, err)
	}
	if d, permit := g.orders(t); d.Live != "" || permit != nil {
		t.Errorf("held server gave %+v with permit %v", d, permit)
	}
	log.set(func() { log.silent = false })
	g.until(t, func() bool {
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
	g.until(t, func() bool { b, err := ask(t.Context(), s.Server, busy); return err == nil && b })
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
	g.until(t, func() bool { d, permit := g.orders(t); return d.Live != "" && permit != nil })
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
	if err := tell(t.Context(), s, func(o *owner) { o.failing = o.failing.Add(-giveUp) }); err != nil {
		t.Fatal(err)
	}
	if err := <-ended; !errors.Is(err, store.ErrUnknown) || !strings.Contains(err.Error(), "is the disk full?") {
		t.Errorf("ended with %v", err)
	}
}
