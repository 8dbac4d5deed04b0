package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/base/durable"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// withdrawals are the newest lists of this host's publishers, one file each. The
// journal says which lists there are, so that none is replaced by an older one.
type withdrawals struct {
	dir     string
	bundles bundles // for the pinned publishers
	// What was read last, of which lists, and the CLOCK_BOOTTIME until which it counts.
	lists []bundle.Withdrawals
	of    []converge.List
	until time.Duration
}

// read returns the lists that the journal knows and a pinned publisher has
// signed. They are verified again now and then: a key may have been taken out.
func (w *withdrawals) read(j converge.Journal, now time.Duration) ([]bundle.Withdrawals, error) {
	if len(j.Lists) == 0 || now < w.until && slices.Equal(w.of, j.Lists) {
		return w.lists, nil
	}
	keys, err := w.bundles.keys()
	if err != nil {
		return nil, err
	}
	var lists []bundle.Withdrawals
	for _, l := range j.Lists {
		file, err := os.ReadFile(w.path(l.Publisher))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("read withdrawals: %w", err)
		}
		// One that is gone or damaged comes again when the agent starts; one of
		// a publisher who is no longer trusted does not count.
		if list, _, err := bundle.OpenWithdrawals(file, keys); err == nil {
			lists = append(lists, list)
		}
	}
	w.lists, w.of, w.until = lists, j.Lists, now+refusalHolds
	return lists, nil
}

func (w *withdrawals) path(publisher string) string { return filepath.Join(w.dir, publisher) }

// take verifies a list and makes it this host's, if it is newer than the one
// before. It says whether it is.
func (w *withdrawals) take(ctx context.Context, j *journal, file []byte) (newer bool, err error) {
	keys, err := w.bundles.keys()
	if err != nil {
		return false, err
	}
	list, key, err := bundle.OpenWithdrawals(file, keys)
	if err != nil {
		return false, err
	}
	l := converge.List{Publisher: bundle.KeyID(key), Counter: list.Counter, Digest: bundle.DigestOf(file), Resets: list.Resets}
	err = j.do(ctx, func(t *tx) error {
		old := t.state().Listed(l.Publisher)
		switch {
		case t.state().Boot == "":
			return errors.New("the agent has not run on this host yet")
		case l.Counter < old.Counter, l.Counter == old.Counter && l.Digest != old.Digest:
			return fmt.Errorf("cannot take list %d of publisher %s: this host has list %d", l.Counter, l.Publisher, old.Counter)
		}
		if err := os.MkdirAll(w.dir, 0o700); err != nil {
			return err
		}
		if err := durable.Write(w.path(l.Publisher), file, 0o600); err != nil {
			return err
		}
		if newer = l.Counter > old.Counter; !newer {
			return nil
		}
		return t.append(converge.Record{Kind: converge.RecordListed, Boot: t.state().Boot, List: &l})
	})
	return newer, err
}

// listed adds to what was observed the bundles that matter, and what the
// publishers say of them. While that cannot be read none is loaded; what is
// loaded may still come off.
func (h *host) listed(j converge.Journal, o *converge.Observed, now time.Duration) {
	lists, err := h.lists.read(j, now)
	for _, l := range lists {
		if least := l.LeastFor(o.Kernel.BuildID); least.After(o.Least) {
			o.Least = least
		}
	}
	o.Bundles = map[bundle.Digest]converge.Bundle{}
	_, target := j.Target()
	wanted := []bundle.Digest{target}
	if j.Proved != nil && !o.Least.IsZero() {
		wanted = append(wanted, j.Proved.Digest)
	}
	for _, d := range wanted {
		if d == "" {
			continue
		}
		b := h.look(d, now)
		if err != nil {
			b = converge.Bundle{Refused: err.Error()}
		}
		b.Withdrawn = slices.ContainsFunc(lists, func(l bundle.Withdrawals) bool { return l.Names(d) })
		o.Bundles[d] = b
	}
}
