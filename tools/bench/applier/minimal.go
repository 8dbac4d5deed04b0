package main

import (
	"context"
	"crypto/ed25519"
	"errors"
	"os"
	"path/filepath"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// recordSize is about the size of a record in the agent's journal.
const recordSize = 300

// minimalLoader adds to a bare load only what no safe agent can omit: it verifies the bundle, and syncs
// one record before the load and one after it. Its time is the limit for the agent's.
type minimalLoader struct {
	*applier
	keys    []ed25519.PublicKey
	journal *os.File
}

func newMinimalLoader(a *applier) (*minimalLoader, error) {
	keys, err := disk.Bundles{Publishers: agent.Folder{Config: agent.DefaultConfig}.Publishers()}.Keys()
	if err != nil {
		return nil, err
	}
	journal, err := os.Create(filepath.Join(agent.DefaultState, "bench-journal"))
	if err != nil {
		return nil, err
	}
	return &minimalLoader{a, keys, journal}, nil
}

func (m *minimalLoader) load(ctx context.Context) error {
	b, err := bundle.Decode(m.file)
	if err != nil {
		return err
	}
	if _, err := b.Verify(m.keys); err != nil {
		return err
	}
	if err := m.record(); err != nil {
		return err
	}
	if err := m.bare(ctx); err != nil {
		return err
	}
	return m.record()
}

func (m *minimalLoader) record() error {
	_, err := m.journal.Write(make([]byte, recordSize))
	return errors.Join(err, m.journal.Sync())
}
