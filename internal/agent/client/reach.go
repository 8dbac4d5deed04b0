package client

import (
	"context"
	"log/slog"
	"time"

	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Reaches reports whether the server answers the host of a state directory. It uses a connection of
// its own, and ignores the orders that it gets.
func Reaches(ctx context.Context, state string) bool {
	const limit = 2 * dialLimit
	id, err := LoadIdentity(state)
	if err != nil {
		return false
	}
	l, err := New(Options{State: state, Ack: dialLimit, Log: slog.New(slog.DiscardHandler)}, id)
	if err != nil {
		return false
	}
	nc, err := l.connect()
	if err != nil {
		return false
	}
	defer nc.Close()
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for range wait.Poll(ctx, 500*time.Millisecond) {
		if nc.IsConnected() && l.request(ctx, nc, wire.OrdersSubject(id.Host), nil, nil) == nil {
			return true
		}
	}
	return false
}
