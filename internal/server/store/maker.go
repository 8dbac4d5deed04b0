package store

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go/jetstream"
)

// maker opens streams, and makes those that are missing.
type maker struct {
	js jetstream.JetStream
	o  Options
}

// stream opens one by its configuration. A shared one that is there stays as it is:
// other servers use it, and one of another age would change it back.
//
// Shared streams are read where they are written. Any replica would answer faster,
// and might not know yet what was acknowledged a moment ago.
func (m maker) stream(ctx context.Context, c jetstream.StreamConfig) (s jetstream.Stream, err error) {
	if m.o.Shared {
		s, err = m.js.Stream(ctx, c.Name)
	}
	if !m.o.Shared || errors.Is(err, jetstream.ErrStreamNotFound) {
		c.Storage, c.Replicas, c.AllowDirect = jetstream.FileStorage, m.o.Replicas, !m.o.Shared
		s, err = m.js.CreateOrUpdateStream(ctx, c)
	}
	if err != nil {
		return nil, fmt.Errorf("stream %s: %w", c.Name, err)
	}
	return s, nil
}

// bucket opens keys with their last values. Its stream is as the format of NATS wants it.
func (m maker) bucket(ctx context.Context, name string) (jetstream.KeyValue, error) {
	_, err := m.stream(ctx, jetstream.StreamConfig{
		Name: "KV_" + name, Subjects: []string{"$KV." + name + ".>"},
		MaxMsgsPerSubject: 1, AllowRollup: true, DenyDelete: true, Discard: jetstream.DiscardNew,
	})
	if err != nil {
		return nil, err
	}
	return m.js.KeyValue(ctx, name)
}

// objects opens a bucket of large values, likewise.
func (m maker) objects(ctx context.Context, name string) (jetstream.ObjectStore, error) {
	_, err := m.stream(ctx, jetstream.StreamConfig{
		Name: "OBJ_" + name, Subjects: []string{"$O." + name + ".C.>", "$O." + name + ".M.>"},
		AllowRollup: true, Discard: jetstream.DiscardNew,
	})
	if err != nil {
		return nil, err
	}
	return m.js.ObjectStore(ctx, name)
}
