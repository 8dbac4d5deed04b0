package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/afloat-project/afloat/internal/agent/client"
	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/agent/settings"
	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// JoinOptions are what an operator gives a host to join with.
type JoinOptions struct {
	Folder
	Server       string // https://host:port, or several with commas between them
	Token        string
	CA           string   // of a reverse proxy: see client.Connection
	PublisherKey string   // path of a PEM public key; empty to pin none
	Settings     Settings // given on the command line
	// Current are the settings in the files, which Join updates. If nil, they are read from Config.
	Current *settings.Settings
	// Fingerprint is this machine's. A copy of a machine that has joined gets a new identity.
	Fingerprint boot.Fingerprint
	// Unattended is set for a join that runs at each boot, on the original as well as on its copies.
	Unattended bool
}

// Join enrols the host: it makes the host's key, redeems the token, and stores
// the identity and the owner's settings. The publisher's key comes from the
// operator's hand and never from the server.
func Join(ctx context.Context, o JoinOptions) (client.Identity, error) {
	s, err := loaded(o.Current, o.Folder)
	if err != nil {
		return client.Identity{}, fmt.Errorf("join: %w", err)
	}
	store, err := s.Record(o.Settings)
	if err != nil {
		return client.Identity{}, fmt.Errorf("join: %w", err)
	}
	e := client.Enrolment{State: o.State, Server: o.Server, Token: o.Token, Name: s.Hostname(), Labels: s.Labels, CA: o.CA}
	e.Replace = isCopy(o.State, o.Fingerprint, o.Unattended)
	id, err := e.Join(ctx, func() error { return prepare(o) }, func() error {
		if err := store(); err != nil {
			return err
		}
		if e.Replace {
			return disk.BeginAsCopy(ctx, o.State)
		}
		return disk.BeginAnew(ctx, o.State)
	})
	if err == nil {
		err = storeFingerprint(o.State, o.Fingerprint)
	}
	if err != nil {
		return client.Identity{}, fmt.Errorf("join: %w", err)
	}
	return id, nil
}

// prepare does what can fail on this host before the token is used up.
func prepare(o JoinOptions) error {
	if err := errors.Join(os.MkdirAll(o.State, 0o700), os.MkdirAll(o.Publishers(), 0o755)); err != nil {
		return err
	}
	if o.PublisherKey == "" {
		_, err := disk.Bundles{Publishers: o.Publishers()}.Keys()
		return err
	}
	_, _, err := Trust(o.Folder, o.PublisherKey)
	if _, unreadable := errors.AsType[*fs.PathError](err); unreadable {
		return fmt.Errorf("%w; a host that takes no live patches can join without --publisher-key", err)
	}
	return err
}

// Trust pins a publisher's key, from a file or from bundle.KeyText. added is the key's new file, or "" if it had one.
func Trust(f Folder, source string) (id, added string, err error) {
	data, err := bundle.KeyFileOf(source)
	if data == nil && err == nil {
		data, err = input.Text(source, input.MaxSecret)
	}
	if err != nil {
		return "", "", fmt.Errorf("read publisher key: %w", err)
	}
	key, err := bundle.ParsePublicKey(data)
	if err != nil {
		return "", "", fmt.Errorf("publisher key %s: %w", source, err)
	}
	id = bundle.KeyID(key)
	path := filepath.Join(f.Publishers(), id+".pub")
	if _, err := os.Stat(path); err != nil {
		added = path
	}
	if err := os.MkdirAll(f.Publishers(), 0o755); err != nil {
		return "", "", err
	}
	return id, added, safefile.Replace(path, data, 0o644)
}
