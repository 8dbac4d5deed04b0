package store

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/afloat-project/afloat/internal/base/wait"
)

const (
	boardStream = "AFLOAT-SHARDS" // without AFLOAT_: it is no part of one shard's store
	boardPrefix = "afloat.shards.post."
	boardBell   = "afloat.shards.posted"
)

// Board keeps the last post of each shard of a fleet, in one order.
type Board struct {
	js     jetstream.JetStream
	stream jetstream.Stream
	// Rings when there may be something to read.
	Rings chan struct{}
}

// Posted is one post on a Board.
type Posted struct {
	Shard string
	Seq   uint64
	Data  []byte
}

// OpenBoard makes the board if it is missing. It lasts as long as the connection.
func OpenBoard(ctx context.Context, nc *nats.Conn, replicas int) (*Board, error) {
	js, err := jetstream.New(nc)
	if err != nil {
		return nil, fmt.Errorf("open the board: %w", err)
	}
	b := &Board{js: js, Rings: make(chan struct{}, 1)}
	b.stream, err = maker{js: resentLookups{js}, o: Options{Shared: true, Replicas: replicas}}.stream(ctx,
		jetstream.StreamConfig{Name: boardStream, Subjects: []string{boardPrefix + "*"}, MaxMsgsPerSubject: 1})
	if err == nil {
		_, err = nc.Subscribe(boardBell, b.ring)
	}
	if err != nil {
		return nil, fmt.Errorf("open the board: %w", err)
	}
	return b, nil
}

func (b *Board) ring(*nats.Msg) {
	wait.Signal(b.Rings)
}

// After is the oldest post behind a place, or ErrNotFound.
func (b *Board) After(ctx context.Context, seq uint64) (Posted, error) {
	m, err := b.stream.GetMsg(ctx, seq+1, jetstream.WithGetMsgSubject(boardPrefix+"*"))
	if errors.Is(err, jetstream.ErrMsgNotFound) {
		return Posted{}, ErrNotFound
	}
	if err != nil {
		return Posted{}, fmt.Errorf("read the board: %w", err)
	}
	return Posted{strings.TrimPrefix(m.Subject, boardPrefix), m.Sequence, m.Data}, nil
}

// Replace puts a post in the place of the shard's last one, which is at last, 0 for none.
// With another one there it returns ErrConflict: a post that comes late replaces no newer one.
func (b *Board) Replace(ctx context.Context, shard string, last uint64, data []byte) (uint64, error) {
	seq, err := publishAfter(ctx, b.js, boardPrefix+shard, last, data)
	if err != nil {
		return 0, fmt.Errorf("publish to the other shards: %w", err)
	}
	_ = b.js.Conn().Publish(boardBell, nil) // the others also look by the clock
	return seq, nil
}
