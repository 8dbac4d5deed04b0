package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// Snapshot is a state that replaces the replay of every entry up to Seq.
type Snapshot struct {
	Seq  uint64
	Data []byte
}

const (
	snapshotSeq = "Afloat-Seq"
	// snapshotLimit bounds reading one: with a part lost it would wait for ever.
	snapshotLimit = 30 * time.Second
)

// places are where snapshots are: there are two, so that one may be damaged.
func places() [2]string { return [...]string{"events", "events-2"} }

// SaveSnapshot stores a state of the rollout log. The snapshot at sequence keep
// stays, the other one goes.
func (s *Store) SaveSnapshot(ctx context.Context, snap Snapshot, keep uint64) error {
	place := places()[0]
	if seq, err := s.snapshotAt(ctx, place); err != nil {
		return fmt.Errorf("save snapshot at %d: %w", snap.Seq, err)
	} else if seq > 0 && seq == keep {
		place = places()[1]
	}
	_, err := s.snapshots.Put(ctx, jetstream.ObjectMeta{
		Name: place, Headers: nats.Header{snapshotSeq: {fmt.Sprint(snap.Seq)}},
	}, bytes.NewReader(snap.Data))
	if err != nil {
		return fmt.Errorf("save snapshot at %d: %w", snap.Seq, err)
	}
	return nil
}

// LoadSnapshot returns the newest snapshot below a sequence, or the zero Snapshot
// when there is none. If it is damaged, its sequence comes with the error.
func (s *Store) LoadSnapshot(ctx context.Context, below uint64) (Snapshot, error) {
	ctx, cancel := context.WithTimeout(ctx, snapshotLimit)
	defer cancel()
	var snap Snapshot
	newest := ""
	for _, place := range places() {
		seq, err := s.snapshotAt(ctx, place)
		if err != nil {
			return Snapshot{}, fmt.Errorf("load snapshot: %w", err)
		}
		if seq < below && seq > snap.Seq {
			snap.Seq, newest = seq, place
		}
	}
	if newest == "" {
		return Snapshot{}, nil
	}
	var err error
	if snap.Data, err = s.snapshots.GetBytes(ctx, newest); err != nil {
		return snap, fmt.Errorf("load snapshot at %d: %w", snap.Seq, err)
	}
	return snap, nil
}

// snapshotAt is the sequence of the snapshot at a place, 0 for none.
func (s *Store) snapshotAt(ctx context.Context, place string) (seq uint64, err error) {
	info, err := s.snapshots.GetInfo(ctx, place)
	if errors.Is(err, jetstream.ErrObjectNotFound) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	if _, err := fmt.Sscan(info.Headers.Get(snapshotSeq), &seq); err != nil {
		return 0, fmt.Errorf("sequence %q: %w", info.Headers.Get(snapshotSeq), err)
	}
	return seq, nil
}
