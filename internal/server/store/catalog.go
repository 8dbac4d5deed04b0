package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/afloat-project/afloat/internal/base/durable"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// BundleState says whether a bundle may be used.
type BundleState string

const (
	BundlePresent   BundleState = "present"
	BundleWithdrawn BundleState = "withdrawn" // for ever: hosts refuse its digest
)

// CatalogEntry is one bundle the server offers. Its manifest is what the
// publisher signed, but only hosts, which pin the publisher's key, trust it.
type CatalogEntry struct {
	Digest   bundle.Digest   `json:"digest"`
	Manifest bundle.Manifest `json:"manifest"`
	Size     int64           `json:"size"` // file, bytes
	// Signer is the id of the publisher's key, "" if the server does not know that key.
	Signer    string      `json:"signer,omitempty"`
	State     BundleState `json:"state"`
	Added     time.Time   `json:"added"`
	By        string      `json:"by,omitempty"`
	Withdrawn time.Time   `json:"withdrawn,omitzero"`
	Reason    string      `json:"reason,omitempty"` // of the withdrawal
}

// AddBundle stores the file, then its entry. Adding the same bundle again
// changes nothing; a withdrawn one stays withdrawn and the error is ErrConflict.
func (s *Store) AddBundle(ctx context.Context, e CatalogEntry, file []byte) error {
	if got := bundle.DigestOf(file); got != e.Digest {
		return fmt.Errorf("add bundle: the file has digest %s, expected %s", got, e.Digest)
	}
	if err := s.keepFile(ctx, e.Digest, file); err != nil {
		return fmt.Errorf("add bundle: %w", err)
	}
	return change(ctx, s.catalog, e.Digest.Hex(), func(old CatalogEntry, found bool) (CatalogEntry, error) {
		switch {
		case found && old.State == BundleWithdrawn:
			return old, ErrConflict
		case found && old.State != BundlePruned:
			return old, nil
		}
		return e.storable(), nil
	})
}

// ChangeBundle replaces a catalog entry by compare and swap.
func (s *Store) ChangeBundle(ctx context.Context, d bundle.Digest, fn func(CatalogEntry) (CatalogEntry, error)) error {
	return update(ctx, s.catalog, d.Hex(), fn)
}

// Catalog lists every bundle, withdrawn ones included.
func (s *Store) Catalog(ctx context.Context) ([]CatalogEntry, error) {
	all, err := list[CatalogEntry](ctx, s.catalog)
	return slices.DeleteFunc(all, func(e CatalogEntry) bool { return e.State == BundlePruned }), err
}

// FollowCatalog calls each for every entry, and for each that changes, until ctx ends.
func (s *Store) FollowCatalog(ctx context.Context, each func(CatalogEntry)) error {
	return follow(ctx, s.catalog, func(e CatalogEntry) {
		if e.State == BundlePruned {
			_ = s.bundles.Remove(e.Digest.Hex()) // this server may never have fetched it
		}
		each(e)
	}, func() error { return nil })
}

// Served says why a file is not for hosts, nil if it is: ErrConflict for a bundle that was
// withdrawn, ErrNotFound for one that nobody has added. Publishers' lists are in no catalog.
func (s *Store) Served(ctx context.Context, d bundle.Digest) error {
	e, _, err := get[CatalogEntry](ctx, s.catalog, d.Hex())
	if err == nil && e.State == BundleWithdrawn {
		return ErrConflict
	}
	if err == nil && e.State == BundlePruned {
		return ErrNotFound
	}
	if !errors.Is(err, ErrNotFound) {
		return err
	}
	lists, err := s.Withdrawals(ctx)
	if err == nil && !slices.ContainsFunc(lists, func(l WithdrawalList) bool { return l.Digest == d }) {
		err = ErrNotFound
	}
	return err
}

// OpenBundle opens a bundle's file, or returns ErrNotFound. One that another server
// took in is fetched first.
func (s *Store) OpenBundle(ctx context.Context, d bundle.Digest) (*os.File, error) {
	if err := d.Validate(); err != nil {
		return nil, err
	}
	f, err := s.bundles.Open(d.Hex())
	if errors.Is(err, fs.ErrNotExist) && s.files != nil {
		if err := s.fetch(ctx, d); err != nil {
			return nil, err
		}
		f, err = s.bundles.Open(d.Hex())
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, ErrNotFound
	}
	if err != nil {
		return nil, fmt.Errorf("open bundle: %w", err)
	}
	return f, nil
}

// keepFile keeps a file by its digest, for the other servers too if there are any.
func (s *Store) keepFile(ctx context.Context, d bundle.Digest, file []byte) error {
	if s.files != nil {
		if _, err := s.files.PutBytes(ctx, d.Hex(), file); err != nil {
			return fmt.Errorf("upload the file to the cluster: %w", err)
		}
	}
	s.fetching.Lock()
	defer s.fetching.Unlock()
	return writeBundle(s.bundles, d, file)
}

// ShareBundles gives the other servers every file that is here.
func (s *Store) ShareBundles(ctx context.Context) error {
	return s.eachFile(ctx, func(d bundle.Digest) error {
		f, err := s.bundles.Open(d.Hex())
		if errors.Is(err, fs.ErrNotExist) {
			return nil // it was lost before
		}
		if err != nil {
			return fmt.Errorf("upload bundles to the cluster: %w", err)
		}
		defer f.Close()
		if _, err := s.files.Put(ctx, jetstream.ObjectMeta{Name: d.Hex()}, f); err != nil {
			return fmt.Errorf("upload bundles to the cluster: %w", err)
		}
		return nil
	})
}

// FetchBundles brings every file here that any server has taken in.
func (s *Store) FetchBundles(ctx context.Context) error {
	return s.eachFile(ctx, func(d bundle.Digest) error {
		if err := s.fetch(ctx, d); !errors.Is(err, ErrNotFound) { // it was lost before
			return err
		}
		return nil
	})
}

// CopyBundles writes every file into another folder too.
func (s *Store) CopyBundles(ctx context.Context, to *os.Root) error {
	return s.eachFile(ctx, func(d bundle.Digest) error {
		f, err := s.OpenBundle(ctx, d)
		if errors.Is(err, ErrNotFound) {
			return nil // it was lost before
		}
		if err != nil {
			return err
		}
		defer f.Close()
		file, err := io.ReadAll(f)
		if err != nil {
			return fmt.Errorf("copy bundle: %w", err)
		}
		return writeBundle(to, d, file)
	})
}

// eachFile calls each for the files of all bundles and lists.
func (s *Store) eachFile(ctx context.Context, each func(bundle.Digest) error) error {
	entries, err := s.Catalog(ctx)
	if err != nil {
		return err
	}
	lists, err := s.Withdrawals(ctx)
	if err != nil {
		return err
	}
	for _, l := range lists {
		entries = append(entries, CatalogEntry{Digest: l.Digest})
	}
	for _, e := range entries {
		if err := each(e.Digest); err != nil {
			return err
		}
	}
	return nil
}

// fetch brings a file here that another server has taken in. Thousands of hosts may
// ask for it at once: one of them fetches it.
func (s *Store) fetch(ctx context.Context, d bundle.Digest) error {
	s.fetching.Lock()
	defer s.fetching.Unlock()
	if _, err := s.bundles.Stat(d.Hex()); err == nil {
		return nil
	}
	file, err := s.files.GetBytes(ctx, d.Hex())
	switch {
	case errors.Is(err, jetstream.ErrObjectNotFound):
		return ErrNotFound
	case err != nil:
		return fmt.Errorf("fetch bundle: %w", err)
	case bundle.DigestOf(file) != d:
		return fmt.Errorf("fetch bundle: the cluster's copy of %s does not match its digest", d.Short())
	}
	if err := writeBundle(s.bundles, d, file); err != nil {
		return fmt.Errorf("fetch bundle: %w", err)
	}
	return nil
}

// writeBundle puts a file under its digest so that it is whole or not there,
// also after a power cut.
func writeBundle(dir *os.Root, d bundle.Digest, file []byte) error {
	if _, err := dir.Stat(d.Hex()); err == nil {
		return nil
	}
	return durable.WriteIn(dir, d.Hex(), file, 0o644)
}

// WithdrawalList is the newest list of withdrawals of one publisher. Its file is
// kept, and served, like a bundle's.
type WithdrawalList struct {
	Publisher string        `json:"publisher"` // id of its key
	Counter   uint64        `json:"counter"`
	Digest    bundle.Digest `json:"digest"`
	Added     time.Time     `json:"added"`
	By        string        `json:"by,omitempty"`
}

// AddWithdrawals stores the file, then its entry. The error is ErrConflict when
// the publisher's list is as new, or newer, with another content.
func (s *Store) AddWithdrawals(ctx context.Context, l WithdrawalList, file []byte) error {
	if got := bundle.DigestOf(file); got != l.Digest {
		return fmt.Errorf("add withdrawals: the file has digest %s, expected %s", got, l.Digest)
	}
	if err := s.keepFile(ctx, l.Digest, file); err != nil {
		return fmt.Errorf("add withdrawals: %w", err)
	}
	return change(ctx, s.withdrawals, l.Publisher, func(old WithdrawalList, found bool) (WithdrawalList, error) {
		switch {
		case found && old.Digest == l.Digest:
			return old, nil
		case found && old.Counter >= l.Counter:
			return old, ErrConflict
		}
		return l, nil
	})
}

// Withdrawals are the newest lists, one per publisher.
func (s *Store) Withdrawals(ctx context.Context) ([]WithdrawalList, error) {
	return list[WithdrawalList](ctx, s.withdrawals)
}
