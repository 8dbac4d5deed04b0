package catalog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/refusal"
	"github.com/afloat-project/afloat/internal/server/store"
)

// AddWithdrawals takes a publisher's list: hosts are told of it, and what it
// names is withdrawn here too. It returns how many bundles of the catalog that were.
func (s *BundleService) AddWithdrawals(ctx context.Context, who audit.Actor, file []byte) (List, int, error) {
	entry := store.WithdrawalList{Digest: bundle.DigestOf(file), Added: time.Now().UTC(), By: who.String()}
	var added List
	err := s.auditor.Act(ctx, who, "withdrawals.add", string(entry.Digest), func() (string, error) {
		lists, err := s.publishers(ctx)
		if err != nil {
			return "", err
		}
		if added, err = lists.Open(entry, file); err != nil {
			return "", refuseList(err)
		}
		what := fmt.Sprintf("list %d of publisher %s: %s, %s", added.Counter, added.Publisher,
			humanize.Count(len(added.Content.Bundles), "bundle"), humanize.Count(len(added.Content.Least), "minimum version"))
		if added.Dropped > 0 {
			what += fmt.Sprintf(", without %d of the previous list's entries", added.Dropped)
		}
		if h := added.Content.Keys; !h.IsZero() {
			what += fmt.Sprintf(", %s (%d retired)", humanize.Count(len(h.Rotations), "earlier key"), h.Retired)
			if err := s.identifySigners(ctx, lists.With(added)); err != nil {
				return "", err
			}
		}
		return what, s.keepWithdrawals(ctx, added, file)
	})
	if err != nil {
		return added, 0, err
	}
	n, err := s.withdrawListed(ctx, who, added)
	return added, n, err
}

func (s *BundleService) publishers(ctx context.Context) (Set, error) {
	return loop.Ask(ctx, s.loop.Reader, func(f *loop.Fleet) (Set, error) { return s.shelf.lists, nil })
}

func refuseList(err error) error {
	code, hint := reason.InvalidBundle, ""
	switch {
	case errors.Is(err, bundle.ErrUnknownPublisher), errors.Is(err, bundle.ErrKeyConflict):
		code = reason.UntrustedPublisher
	case errors.Is(err, ErrFull):
		code = reason.InvalidState
	case errors.Is(err, ErrOutdated):
		code, hint = reason.OutdatedData, "pass the publisher's latest list to \"afloat publisher\" with -o, and add the result"
	}
	return refusal.New(code, hint, "cannot add withdrawal list: %v", err)
}

// identifySigners records the key of each bundle that was added before the server knew that key.
func (s *BundleService) identifySigners(ctx context.Context, lists Set) error {
	entries, err := loop.Ask(ctx, s.loop.Reader, func(f *loop.Fleet) ([]store.CatalogEntry, error) {
		return slices.Collect(maps.Values(s.shelf.entries)), nil
	})
	for _, e := range entries {
		if e.Signer != "" || e.State != store.BundlePresent {
			continue
		}
		file, err := s.readStored(ctx, e.Digest, bundle.MaxFile)
		b, damaged := bundle.Decode(file)
		if err != nil || damaged != nil { // no host can load it either
			s.log.Error("cannot read a bundle of the catalog", "bundle", e.Digest.Short(), "err", errors.Join(err, damaged))
		} else if id := lists.Identify(b); id != "" {
			if _, err := s.changeBundle(ctx, e.Digest, func(e *store.CatalogEntry) { e.Signer = id }); err != nil {
				return err
			}
		}
	}
	return err
}

func (s *BundleService) keepWithdrawals(ctx context.Context, l List, file []byte) error {
	err := s.store.AddWithdrawals(ctx, l.WithdrawalList, file)
	if errors.Is(err, store.ErrConflict) {
		return refusal.New(reason.OutdatedData, "extend the publisher's latest list with \"afloat publisher withdrawals\", which raises its number",
			"cannot add withdrawal list: the server already has a list from publisher %s with number %d or higher", l.Publisher, l.Counter)
	}
	if err != nil {
		return err
	}
	return s.loop.Edit(ctx, func(f *loop.Editor) {
		s.heed(f, l)
		f.Roster.NudgeAll()
	})
}

// withdrawListed withdraws what the catalog has of a list.
func (s *BundleService) withdrawListed(ctx context.Context, who audit.Actor, l List) (int, error) {
	present, err := loop.Ask(ctx, s.loop.Reader, func(f *loop.Fleet) ([]bundle.Digest, error) {
		return slices.DeleteFunc(slices.Clone(l.Content.Bundles), func(d bundle.Digest) bool {
			return s.shelf.entries[d].State != store.BundlePresent
		}), nil
	})
	for _, d := range present {
		if _, err := s.Withdraw(ctx, who, string(d), "by its publisher "+l.Publisher); err != nil {
			return 0, err
		}
	}
	return len(present), err
}

// loadLists reads the publishers' lists at the start, in the order in which they were added.
func (s *BundleService) loadLists(ctx context.Context, f *loop.Editor) error {
	entries, err := s.store.Withdrawals(ctx)
	slices.SortFunc(entries, func(a, b store.WithdrawalList) int { return a.Added.Compare(b.Added) })
	for _, e := range entries {
		file, err := s.readStored(ctx, e.Digest, bundle.MaxWithdrawals)
		l, damaged := Restore(e, file)
		if err != nil || damaged != nil { // hosts have it; it can be added again
			s.log.Error("cannot read a publisher's withdrawal list; add it again with \"afloat bundle add\"", "publisher", e.Publisher, "err", errors.Join(err, damaged))
			continue
		}
		s.heed(f, l)
	}
	return err
}

// heed notes a list. What it names may run on no host, also where the catalog does not
// know it: a host may have it from before the server was restored.
func (s *BundleService) heed(f *loop.Editor, l List) {
	s.shelf.lists = s.shelf.lists.With(l)
	f.Wake()
	for _, d := range l.Content.Bundles {
		if _, known := s.shelf.entries[d]; !known {
			f.Inventory.Bundle(d, bundle.Manifest{}, true)
		}
	}
	for d, e := range s.shelf.entries {
		f.Inventory.Signed(d, s.shelf.lists.Signer(e))
	}
}

// readStored reads a bundle or a list, and at most one byte beyond limit.
func (s *BundleService) readStored(ctx context.Context, d bundle.Digest, limit int64) ([]byte, error) {
	f, err := s.store.OpenBundle(ctx, d)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, limit+1))
}
