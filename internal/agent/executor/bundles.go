package executor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// look is what is known about a bundle, for a while.
type look struct {
	converge.Bundle
	until time.Duration // CLOCK_BOOTTIME at which a refusal is looked at again, 0 for never
}

// look says what the local disk has for a digest.
func (h *Executor) look(d bundle.Digest, now time.Duration) converge.Bundle {
	if l, ok := h.looked[d]; ok && (l.until == 0 || now < l.until) {
		return l.Bundle
	}
	b, err := h.bundles.Get(d)
	if absent(err) {
		return converge.Bundle{}
	}
	return h.saw(d, b, err, now)
}

// absent says that the disk does not have a bundle, or no longer whole.
func absent(err error) bool { return errors.Is(err, fs.ErrNotExist) || errors.Is(err, disk.ErrOther) }

func (h *Executor) saw(d bundle.Digest, b *disk.Verified, err error, now time.Duration) converge.Bundle {
	var l look
	switch {
	case err == nil:
		l.Manifest, l.Signed = new(b.Manifest), b.Signed() // a pointer into b would keep the payload in memory
		h.fresh = b
	case errors.Is(err, bundle.ErrDamaged), errors.Is(err, bundle.ErrUnknownPublisher):
		l.Refused, l.until = err.Error(), now+refusalHolds
	default:
		l.Failing, l.Retry, l.until = err.Error(), now+fetchAgain, now+fetchAgain
	}
	if h.looked == nil {
		h.looked = map[bundle.Digest]look{}
	}
	h.looked[d] = l
	return l.Bundle
}

func (h *Executor) fetchBundle(ctx context.Context, d bundle.Digest) {
	now, err := h.machine.Uptime()
	if err != nil {
		h.trouble = err.Error()
		return
	}
	if h.daemon == nil {
		h.saw(d, nil, errors.New("the bundle is not on disk, and this command does not contact the server"), now)
		return
	}
	file, err := h.daemon.Fetch(ctx, d)
	if err == nil {
		var b *disk.Verified
		if b, err = h.bundles.Verify(d, file); err == nil {
			err = h.bundles.Put(b)
		}
		h.saw(d, b, err, now)
	} else {
		h.saw(d, nil, fmt.Errorf("download bundle: %w", err), now)
	}
	if err != nil {
		h.log.Warn("cannot download bundle", "bundle", d.Short(), "err", err)
		return
	}
	h.log.Info("downloaded bundle", "bundle", d.Short(), "bytes", len(file))
	if err := h.Journal.Do(ctx, func(t *disk.Tx) error { return h.tidy(t.State(), d) }); err != nil {
		h.log.Warn("cannot remove unused bundles", "err", err)
	}
}

// tidy keeps the bundle that is coming, what the host runs and what it ran before.
func (h *Executor) tidy(j converge.Journal, coming bundle.Digest) error {
	_, target := j.Target()
	keep := []bundle.Digest{coming, target}
	if j.Kept != nil {
		keep = append(keep, j.Kept.Digest)
	}
	if j.Proved != nil {
		keep = append(keep, j.Proved.Digest)
	}
	for _, patch := range j.Loaded {
		keep = append(keep, patch.Digest)
	}
	if n := len(j.Ran); n > 0 {
		for _, p := range j.Ran[max(0, n-2):] {
			keep = append(keep, p.Digest)
		}
	}
	return h.bundles.Keep(keep)
}
