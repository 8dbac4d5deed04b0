package disk

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/durable"
	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// Bundles is the host's own store of bundle files, named by digest. It keeps
// what the host runs and what it ran before, so that both survive a dead server.
type Bundles struct {
	Dir        string // of the bundle files
	Publishers string // folder of pinned public keys, *.pub
	Histories  string // file of the accepted key rotations
	PinnedOnly bool   // see bundle.Keyring
}

// ErrOther: what has a bundle's name is another file. Whoever gave it is to blame,
// the network, a proxy or a disk, and not the bundle: it may come whole next time.
var ErrOther = errors.New("bundle digest mismatch")

// Verified is a bundle in memory that has passed Bundles.Verify.
type Verified struct {
	*bundle.Bundle
	digest bundle.Digest
	file   []byte
	ring   bundle.Keyring
}

// Recheck returns v if it is bundle d and the trusted keys have not changed since it was verified.
// Otherwise, and if v is nil, it is Get.
func (s Bundles) Recheck(d bundle.Digest, v *Verified) (*Verified, error) {
	if v != nil && v.digest == d && s.sameKeys(v) {
		return v, nil
	}
	return s.Get(d)
}

// sameKeys reports whether the trusted keys are still those with which v was verified.
func (s Bundles) sameKeys(v *Verified) bool {
	ring, err := s.Keyring()
	return err == nil && reflect.DeepEqual(ring, v.ring)
}

// Get reads a bundle and verifies it from the file up: digest, form, payload, publisher.
// The error wraps fs.ErrNotExist, ErrOther, bundle.ErrDamaged or bundle.ErrUnknownPublisher.
func (s Bundles) Get(d bundle.Digest) (*Verified, error) {
	if err := d.Validate(); err != nil {
		return nil, fmt.Errorf("read bundle: %w", err)
	}
	file, err := safefile.ReadFile(s.path(d))
	if err != nil {
		return nil, fmt.Errorf("read bundle: %w", err)
	}
	return s.Verify(d, file)
}

func (s Bundles) Verify(d bundle.Digest, file []byte) (*Verified, error) {
	if got := bundle.DigestOf(file); got != d {
		return nil, fmt.Errorf("%w: got %s, expected %s", ErrOther, got.Short(), d.Short())
	}
	return s.verify(d, file)
}

// Open verifies a bundle file for which no digest is expected. It returns the digest even with an error.
func (s Bundles) Open(file []byte) (bundle.Digest, *Verified, error) {
	d := bundle.DigestOf(file)
	v, err := s.verify(d, file)
	return d, v, err
}

func (s Bundles) verify(d bundle.Digest, file []byte) (*Verified, error) {
	b, err := bundle.Decode(file)
	if err != nil {
		return nil, err
	}
	ring, err := s.Keyring()
	if err != nil {
		return nil, err
	}
	v := &Verified{b, d, file, ring}
	// A stored bundle was accepted before its key was retired. The host may run it, or revert to it.
	if _, absent := os.Stat(s.path(d)); absent == nil {
		if _, err := b.Verify(ring.Known()); err == nil {
			return v, nil
		}
	}
	if _, err := ring.Verify(b, d); err != nil {
		return nil, err
	}
	return v, nil
}

// Put makes a verified bundle durable. One that is there already is not written again.
func (s Bundles) Put(v *Verified) error {
	if there, err := safefile.ReadFile(s.path(v.digest)); err == nil && bytes.Equal(there, v.file) {
		return durable.SyncDir(s.Dir) // its writer may have been killed right after the rename
	}
	if !s.sameKeys(v) { // once it is stored, the retirement of its key no longer applies to it
		if _, err := s.verify(v.digest, v.file); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(s.Dir, 0o700); err != nil {
		return fmt.Errorf("store bundle: %w", err)
	}
	if err := safefile.Replace(s.path(v.digest), v.file, 0o600); err != nil {
		return fmt.Errorf("store bundle: %w", err)
	}
	return nil
}

// Keep removes every bundle that is not named.
func (s Bundles) Keep(digests []bundle.Digest) error {
	entries, err := os.ReadDir(s.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove unused bundles: %w", err)
	}
	var errs []error
	for _, e := range entries {
		if !slices.Contains(digests, bundle.Digest("sha256:"+e.Name())) {
			errs = append(errs, os.Remove(filepath.Join(s.Dir, e.Name())))
		}
	}
	return errors.Join(errs...)
}

// Keys reads the pinned publishers. None at all is an empty list: then nothing verifies.
func (s Bundles) Keys() ([]ed25519.PublicKey, error) {
	entries, err := os.ReadDir(s.Publishers)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read publisher keys: %w", err)
	}
	var keys []ed25519.PublicKey
	for _, e := range entries {
		if !strings.HasSuffix(e.Name(), ".pub") {
			continue
		}
		data, err := safefile.Text(filepath.Join(s.Publishers, e.Name()), input.MaxSecret)
		if err != nil {
			return nil, fmt.Errorf("read publisher keys: %w", err)
		}
		key, err := bundle.ParsePublicKey(data)
		if err != nil {
			return nil, fmt.Errorf("read publisher keys: %s: %w", e.Name(), err)
		}
		keys = append(keys, key)
	}
	return keys, nil
}

func (s Bundles) path(d bundle.Digest) string { return filepath.Join(s.Dir, d.Hex()) }
