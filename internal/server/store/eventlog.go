package store

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/afloat-project/afloat/internal/engine/state"
)

// EventLog is what the history needs of the store's rollout log.
type EventLog interface {
	Append(ctx context.Context, last uint64, data []byte) (uint64, error)
	Replay(ctx context.Context, after uint64, each func(seq uint64, data []byte) error) error
}

// Event is one entry of the rollout Log: what one turn decided, or that a
// leader began. The leader's own entry comes first in its epoch, so that the
// append of a deposed one always meets a log that has moved on.
type Event struct {
	Epoch uint64    `json:"epoch"`
	At    time.Time `json:"at"`
	// Record is the decision, nil in an entry that begins an epoch.
	Record *state.Record `json:"record,omitempty"`
	// Before is what must be stored first, nil for nothing.
	Before func(context.Context) error `json:"-"`
}

// maxEvent bounds one entry, in bytes: half of what NATS carries.
const maxEvent = 512 << 10

// ErrLaterEpoch ends a server that is no longer the leader.
var ErrLaterEpoch = errors.New("another server is the leader")

// History is the rollout log as this leader has seen and written it.
//
// Invariant: every entry up to last has been applied, in order, and nothing else.
type History struct {
	Log   EventLog
	Epoch uint64 // of this leader, 0 while reading before the lead begins
	Last  uint64
	Seen  uint64 // highest epoch in the log
	Apply func(Event) error
	// Unsettled is the error of an append whose outcome is not known, nil otherwise.
	Unsettled error
}

// RequestLimit bounds one request to the log.
const RequestLimit = 5 * time.Second

// Encode is the next entry as it is stored.
func (h *History) Encode(e Event) ([]byte, error) {
	e.Epoch = h.Epoch
	data, err := json.Marshal(e)
	if err != nil {
		return nil, fmt.Errorf("append event: %w", err)
	}
	if len(data) > maxEvent {
		return nil, fmt.Errorf("append event: %d bytes is too large (limit: %d)", len(data), maxEvent)
	}
	return data, nil
}

// Write asks the log to store an entry, and returns what the event loop makes of the
// answer. It touches nothing of the history: that goes on being read meanwhile.
// After an error nothing was applied, and nothing may be appended before the log
// was read again.
func (h *History) Write(data []byte, before func(context.Context) error) func(context.Context) func() error {
	log, last := h.Log, h.Last
	return func(ctx context.Context) func() error {
		ctx, cancel := context.WithTimeout(ctx, RequestLimit)
		defer cancel()
		var seq uint64
		var err error
		if before != nil {
			err = before(ctx)
		}
		if err == nil {
			seq, err = log.Append(ctx, last, data)
		}
		return func() error {
			if err != nil {
				h.Unsettled = err
				return fmt.Errorf("append event: %w", err)
			}
			return h.Take(seq, data)
		}
	}
}

// Read asks the log for what it holds beyond last, as write does: entries whose
// acknowledgement was lost are found there. What it returns fails with
// ErrDeposed when another leader has begun.
func (h *History) Read() func(context.Context) func() error {
	log, last := h.Log, h.Last
	return func(ctx context.Context) func() error {
		ctx, cancel := context.WithTimeout(ctx, RequestLimit)
		defer cancel()
		var found [][]byte
		err := log.Replay(ctx, last, func(_ uint64, data []byte) error {
			found = append(found, bytes.Clone(data))
			return nil
		})
		return func() error {
			if err != nil {
				return fmt.Errorf("read events: %w", err)
			}
			for i, data := range found {
				if err := h.Take(last+1+uint64(i), data); err != nil {
					return fmt.Errorf("read events: %w", err)
				}
			}
			h.Unsettled = nil
			return nil
		}
	}
}

// append stores e and applies it, in this order, and waits for both.
func (h *History) append(ctx context.Context, e Event) error {
	data, err := h.Encode(e)
	if err != nil {
		return err
	}
	return h.Write(data, e.Before)(ctx)()
}

// settle reads what is beyond last, and waits for it.
func (h *History) settle(ctx context.Context) error { return h.Read()(ctx)() }

// Leads says that this leader's epoch has begun in the log.
func (h *History) Leads() bool { return h.Seen == h.Epoch }

// Take applies the next entry of the log.
func (h *History) Take(seq uint64, data []byte) error {
	var e Event
	dec := json.NewDecoder(bytes.NewReader(data))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&e); err != nil {
		if e.Record != nil { // a newer version explains unknown fields
			err = cmp.Or(e.Record.CheckVersion(), err)
		}
		return fmt.Errorf("event %d: %w", seq, err)
	}
	switch {
	case seq != h.Last+1:
		return fmt.Errorf("gap in the rollout log: event %d follows event %d", seq, h.Last)
	case e.Epoch < h.Seen:
		return fmt.Errorf("event %d has epoch %d, but follows an event with epoch %d", seq, e.Epoch, h.Seen)
	case h.Epoch != 0 && e.Epoch > h.Epoch:
		return fmt.Errorf("event %d has epoch %d, newer than this server's %d: %w", seq, e.Epoch, h.Epoch, ErrLaterEpoch)
	}
	if err := h.Apply(e); err != nil {
		return fmt.Errorf("apply event %d: %w", seq, err)
	}
	h.Last, h.Seen = seq, e.Epoch
	return nil
}

// Lead begins this leader's epoch in the log.
func (h *History) Lead(ctx context.Context, epoch uint64, now time.Time) error {
	h.Epoch = epoch
	if h.Seen >= epoch {
		return fmt.Errorf("begin epoch %d: the log is at epoch %d: %w", epoch, h.Seen, ErrLaterEpoch)
	}
	for {
		err := h.append(ctx, Event{At: now})
		if err == nil || !errors.Is(err, ErrConflict) {
			return err
		}
		if err := h.settle(ctx); err != nil {
			return err
		}
	}
}
