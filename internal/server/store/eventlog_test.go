package store

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/state"
)

// flakyLog is an event log in memory whose answers can be lost.
type flakyLog struct {
	entries [][]byte
	lose    bool // the next append is stored, its answer is lost
	drop    bool // the next append is not stored, its answer is lost
	silent  bool // replay fails
}

func (l *flakyLog) Append(_ context.Context, last uint64, data []byte) (uint64, error) {
	if last != uint64(len(l.entries)) {
		return 0, ErrConflict
	}
	if !l.drop {
		l.entries = append(l.entries, data)
	}
	if l.drop || l.lose {
		l.drop, l.lose = false, false
		return 0, ErrUnknown
	}
	return uint64(len(l.entries)), nil
}

func (l *flakyLog) Replay(_ context.Context, after uint64, each func(uint64, []byte) error) error {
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
	History
	applied []uint64
}

func newTold(t *testing.T, log EventLog, epoch uint64) *told {
	t.Helper()
	h := &told{}
	h.History = History{Log: log, Apply: func(e Event) error {
		if e.Record != nil {
			h.applied = append(h.applied, e.Record.Seq)
		}
		return nil
	}}
	if err := log.Replay(t.Context(), 0, h.Take); err != nil {
		t.Fatal(err)
	}
	if err := h.Lead(t.Context(), epoch, time.Time{}); err != nil {
		t.Fatal(err)
	}
	return h
}

func record(seq uint64) Event { return Event{Record: &state.Record{Seq: seq}} }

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
	if err := h.append(t.Context(), record(2)); !errors.Is(err, ErrUnknown) || h.Unsettled == nil {
		t.Errorf("lost answer: %v, unsettled %v", err, h.Unsettled)
	}
	h.is(t, 1)
	log.silent = true
	if err := h.settle(t.Context()); err == nil || h.Unsettled == nil {
		t.Errorf("settled although the store is silent: %v", err)
	}
	log.silent = false
	if err := h.settle(t.Context()); err != nil || h.Unsettled != nil {
		t.Fatalf("settle: %v, unsettled %v", err, h.Unsettled)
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
	if err := old.append(t.Context(), record(1)); !errors.Is(err, ErrConflict) {
		t.Errorf("deposed leader appended: %v", err)
	}
	if err := old.settle(t.Context()); !errors.Is(err, ErrLaterEpoch) {
		t.Errorf("deposed leader settled: %v, want errDeposed", err)
	}
	old.is(t)
	late := &History{Log: log, Apply: func(Event) error { return nil }}
	if err := log.Replay(t.Context(), 0, late.Take); err != nil {
		t.Fatal(err)
	}
	if err := late.Lead(t.Context(), 2, time.Time{}); !errors.Is(err, ErrLaterEpoch) {
		t.Errorf("an epoch began twice: %v", err)
	}
}

func TestDamagedLogIsNotActedOn(t *testing.T) {
	line := func(e Event) []byte {
		data, err := json.Marshal(e)
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	for name, entries := range map[string][][]byte{
		"not JSON":      {[]byte("{")},
		"unknown field": {[]byte(`{"epoch":1,"at":"2026-11-01T00:00:00Z","more":1}`)},
		"epoch back":    {line(Event{Epoch: 2}), line(Event{Epoch: 1})},
	} {
		t.Run(name, func(t *testing.T) {
			h := &History{Log: &flakyLog{entries: entries}, Apply: func(Event) error { return nil }}
			if err := h.Log.Replay(t.Context(), 0, h.Take); err == nil {
				t.Error("it was replayed")
			}
		})
	}
	h := &History{Apply: func(Event) error { return nil }}
	if err := h.Take(2, line(Event{Epoch: 1})); err == nil {
		t.Error("a gap was replayed")
	}
}

func TestEventsAreBounded(t *testing.T) {
	h := newTold(t, &flakyLog{}, 1)
	e := Event{Record: &state.Record{Seq: 1, Command: &state.Command{Policy: strings.Repeat("x", maxEvent)}}}
	if err := h.append(t.Context(), e); err == nil || h.Unsettled != nil {
		t.Errorf("an event over the bound: %v, unsettled %v", err, h.Unsettled)
	}
	h.is(t)
}
