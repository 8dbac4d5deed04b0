package store

import (
	"context"
	"fmt"
	"time"
)

// CheckAnswers returns an error unless every stream reports its state within the limit.
// A stream that has deadlocked on a full disk shows its fault in no other way.
func (s *Store) CheckAnswers(ctx context.Context, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	streams, answered := s.js.ListStreams(ctx), 0
	for range streams.Info() {
		answered++
	}
	if err := streams.Err(); err != nil {
		return fmt.Errorf("the store does not answer (%d streams listed): %w", answered, err)
	}
	return nil
}
