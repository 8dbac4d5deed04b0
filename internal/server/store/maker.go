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
	// first is set if the store is this server's own, and has no stream yet.
	first bool
	// unwritten has the buckets of this server's own store to which nothing was ever written.
	unwritten map[string]bool
}

func newMaker(ctx context.Context, js jetstream.JetStream, o Options) maker {
	m := maker{js: js, o: o, unwritten: map[string]bool{}}
	if !o.Shared {
		account, err := js.AccountInfo(ctx) // after an error, the first stream reports the cause
		m.first = err == nil && account.Streams == 0
	}
	return m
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
		create := m.js.CreateOrUpdateStream
		if m.first { // this saves a failed update for each stream
			create = m.js.CreateStream
		}
		s, err = create(ctx, c)
	}
	if err != nil {
		return nil, fmt.Errorf("stream %s: %w", c.Name, err)
	}
	return s, nil
}

// bucket opens keys with their last values. Its stream is as the format of NATS wants it.
func (m maker) bucket(ctx context.Context, name string) (jetstream.KeyValue, error) {
	stream, err := m.stream(ctx, jetstream.StreamConfig{
		Name: "KV_" + name, Subjects: []string{"$KV." + name + ".>"},
		MaxMsgsPerSubject: 1, AllowRollup: true, DenyDelete: true, Discard: jetstream.DiscardNew,
	})
	if err != nil {
		return nil, err
	}
	m.unwritten[name] = !m.o.Shared && stream.CachedInfo().State.LastSeq == 0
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
