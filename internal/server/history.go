package server

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/server/store"
)

// eventLog is what the history needs of the store's rollout log.
type eventLog interface {
	Append(ctx context.Context, last uint64, data []byte) (uint64, error)
	Replay(ctx context.Context, after uint64, each func(seq uint64, data []byte) error) error
}

// event is one entry of the rollout log: what one turn decided, or that a
// leader began. The leader's own entry comes first in its epoch, so that the
// append of a deposed one always meets a log that has moved on.
type event struct {
	Epoch uint64    `json:"epoch"`
	At    time.Time `json:"at"`
	// Record is the decision, nil in an entry that begins an epoch.
	Record *state.Record `json:"record,omitempty"`
	// before is what must be stored first, nil for nothing.
	before func(context.Context) error
}

// maxEvent bounds one entry, in bytes: half of what NATS carries.
const maxEvent = 512 << 10

// errDeposed ends a server that is no longer the leader.
var errDeposed = errors.New("another server leads")

// history is the rollout log as this leader has seen and written it.
//
// Invariant: every entry up to last has been applied, in order, and nothing else.
type history struct {
	log   eventLog
	epoch uint64 // of this leader, 0 while reading before the lead begins
	last  uint64
	seen  uint64 // highest epoch in the log
	apply func(event) error
	// unsettled is the error of an append whose outcome is not known, nil otherwise.
	unsettled error
}

// appendLimit bounds one request to the log.
const appendLimit = 5 * time.Second

// encode is the next entry as it is stored.
func (h *history) encode(e event) ([]byte, error) {
	e.Epoch = h.epoch
	data, err := json.Marshal(e)
	if err != nil {
		return nil, fmt.Errorf("append event: %w", err)
	}
	if len(data) > maxEvent {
		return nil, fmt.Errorf("append event: %d bytes, at most %d allowed", len(data), maxEvent)
	}
	return data, nil
}

// write asks the log to store an entry, and returns what the owner makes of the
// answer. It touches nothing of the history: that goes on being read meanwhile.
// After an error nothing was applied, and nothing may be appended before the log
// was read again.
func (h *history) write(data []byte, before func(context.Context) error) func(context.Context) func() error {
	log, last := h.log, h.last
	return func(ctx context.Context) func() error {
		ctx, cancel := context.WithTimeout(ctx, appendLimit)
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
				h.unsettled = err
				return fmt.Errorf("append event: %w", err)
			}
			return h.take(seq, data)
		}
	}
}

// read asks the log for what it holds beyond last, as write does: entries whose
// acknowledgement was lost are found there. What it returns fails with
// errDeposed when another leader has begun.
func (h *history) read() func(context.Context) func() error {
	log, last := h.log, h.last
	return func(ctx context.Context) func() error {
		ctx, cancel := context.WithTimeout(ctx, appendLimit)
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
				if err := h.take(last+1+uint64(i), data); err != nil {
					return fmt.Errorf("read events: %w", err)
				}
			}
			h.unsettled = nil
			return nil
		}
	}
}

// append stores e and applies it, in this order, and waits for both.
func (h *history) append(ctx context.Context, e event) error {
	data, err := h.encode(e)
	if err != nil {
		return err
	}
	return h.write(data, e.before)(ctx)()
}

// settle reads what is beyond last, and waits for it.
func (h *history) settle(ctx context.Context) error { return h.read()(ctx)() }

// leads says that this leader's epoch has begun in the log.
func (h *history) leads() bool { return h.seen == h.epoch }

func (h *history) take(seq uint64, data []byte) error {
	var e event
	dec := json.NewDecoder(bytes.NewReader(data))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&e); err != nil {
		if e.Record != nil { // a newer version explains unknown fields
			err = cmp.Or(e.Record.CheckVersion(), err)
		}
		return fmt.Errorf("event %d: %w", seq, err)
	}
	switch {
	case seq != h.last+1:
		return fmt.Errorf("event %d follows event %d", seq, h.last)
	case e.Epoch < h.seen:
		return fmt.Errorf("event %d is of epoch %d, after one of epoch %d", seq, e.Epoch, h.seen)
	case h.epoch != 0 && e.Epoch > h.epoch:
		return fmt.Errorf("event %d is of epoch %d, this leader's is %d: %w", seq, e.Epoch, h.epoch, errDeposed)
	}
	if err := h.apply(e); err != nil {
		return fmt.Errorf("apply event %d: %w", seq, err)
	}
	h.last, h.seen = seq, e.Epoch
	return nil
}

// lead begins this leader's epoch in the log.
func (h *history) lead(ctx context.Context, epoch uint64, now time.Time) error {
	h.epoch = epoch
	if h.seen >= epoch {
		return fmt.Errorf("begin epoch %d: the log is at epoch %d: %w", epoch, h.seen, errDeposed)
	}
	for {
		err := h.append(ctx, event{At: now})
		if err == nil || !errors.Is(err, store.ErrConflict) {
			return err
		}
		if err := h.settle(ctx); err != nil {
			return err
		}
	}
}
