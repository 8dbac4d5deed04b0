package disk

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// verifyAgain is how long verified lists are cached.
const verifyAgain = time.Minute

// Withdrawals are the newest lists of this host's publishers, one file each. The
// journal says which lists there are, so that none is replaced by an older one.
type Withdrawals struct {
	Dir     string
	Bundles Bundles // for the pinned publishers
	// What was read last, of which lists, and the CLOCK_BOOTTIME until which it counts.
	lists []bundle.Withdrawals
	of    []converge.List
	until time.Duration
}

// ErrSuperseded means that a list is signed with a key that has a successor.
var ErrSuperseded = errors.New("the key has been rotated")

// ErrOlderList means that a list is not newer than the host's.
var ErrOlderList = errors.New("the host already has list")

// Read returns the lists that the journal knows, that a trusted key has signed, and that no list
// of a later key replaces. They are verified again now and then: a key may have been taken out.
func (w *Withdrawals) Read(j converge.Journal, now time.Duration) ([]bundle.Withdrawals, error) {
	if len(j.Lists) == 0 || now < w.until && slices.Equal(w.of, j.Lists) {
		return w.lists, nil
	}
	ring, err := w.Bundles.Keyring()
	if err != nil {
		return nil, err
	}
	byKey := map[string]bundle.Withdrawals{}
	for _, l := range j.Lists {
		file, err := safefile.ReadFile(w.path(l.Publisher))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("read withdrawals: %w", err)
		}
		// One that is gone or damaged comes again when the agent starts; one of
		// a publisher who is no longer trusted does not count.
		if list, key, err := bundle.OpenWithdrawals(file, ring.Known()); err == nil {
			byKey[bundle.KeyID(key)] = list
		}
	}
	hasList := func(key ed25519.PublicKey) bool { return byKey[bundle.KeyID(key)].Counter > 0 }
	var lists []bundle.Withdrawals
	for _, key := range ring.Known() {
		if hasList(key) && !slices.ContainsFunc(ring.Successors(key), hasList) {
			lists = append(lists, byKey[bundle.KeyID(key)])
		}
	}
	w.lists, w.of, w.until = lists, j.Lists, now+verifyAgain
	return lists, nil
}

func (w *Withdrawals) path(publisher string) string { return filepath.Join(w.Dir, publisher) }

// Take verifies a list and makes it this host's, if it is newer than the one
// before. It says whether it is.
func (w *Withdrawals) Take(ctx context.Context, j *Journal, file []byte) (newer bool, err error) {
	w.until = 0 // the trusted keys may change even if the list is not newer
	err = j.Do(ctx, func(t *Tx) error {
		l, err := w.verify(t.State(), file)
		if err != nil {
			return err
		}
		old := t.State().Listed(l.Publisher)
		switch {
		case t.State().Boot == "":
			return errors.New("the agent has not run on this host yet")
		case l.Counter < old.Counter, l.Counter == old.Counter && l.Digest != old.Digest:
			return fmt.Errorf("cannot accept withdrawal list %d of publisher %s: %w %d", l.Counter, l.Publisher, ErrOlderList, old.Counter)
		}
		if err := os.MkdirAll(w.Dir, 0o700); err != nil {
			return err
		}
		if err := safefile.Replace(w.path(l.Publisher), file, 0o600); err != nil {
			return err
		}
		if newer = l.Counter > old.Counter; !newer {
			return nil
		}
		return t.Append(converge.Record{Kind: converge.RecordListed, Boot: t.State().Boot, List: &l})
	})
	return newer, err
}

// verify accepts the key rotations in a list, checks its signature, and returns its journal entry.
func (w *Withdrawals) verify(j converge.Journal, file []byte) (converge.List, error) {
	ring, err := w.Bundles.follow(bundle.WithdrawalsHistory(file))
	if err != nil {
		return converge.List{}, fmt.Errorf("read withdrawal list: %w", err)
	}
	list, key, err := bundle.OpenWithdrawals(file, ring.Known())
	if err != nil {
		return converge.List{}, err
	}
	l := converge.List{Publisher: bundle.KeyID(key), Counter: list.Counter, Digest: bundle.DigestOf(file), Resets: list.Resets}
	if ring.Retired(key) || len(ring.Successors(key)) > 0 {
		return l, fmt.Errorf("cannot accept withdrawal list %d of publisher %s: %w", l.Counter, l.Publisher, ErrSuperseded)
	}
	for _, r := range list.Keys.Rotations {
		l.Inherited = max(l.Inherited, j.Listed(bundle.KeyID(r.From)).Resets)
	}
	return l, nil
}
