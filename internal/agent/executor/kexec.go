package executor

import (
	"context"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const (
	// imageHolds is how long an image stays loaded during a drain. While it is, anybody's reboot may start it.
	imageHolds = time.Minute
	// unloadWithin limits an attempt to unload, and is the pause after one that failed.
	unloadWithin = 20 * time.Second
)

// preloadImage loads the image for an ordered reboot while the host is in rotation. A package update
// has no such step, because any package may rebuild the initrd or the boot entry.
func (h *Executor) preloadImage(ctx context.Context, a converge.Action, release string) {
	if a.Update = nil; h.chooseWay(ctx, a, release).Way != wire.BootKexec {
		return
	}
	r := h.hands.rebooting
	r.slot.Lock()
	defer r.slot.Unlock()
	if err := h.hands.Boots.LoadKexec(ctx, release); err != nil {
		h.log.Warn("cannot load the kernel for kexec", "err", err) // bootOnce reports it
		return
	}
	r.loadedFor, r.loadedAt = a.Nonce, time.Now()
}

// releaseImage unloads afloat's image unless the next step leads to the reboot that this process loaded it for.
// It runs before every step, whatever the mode and the stop file say, and when the agent stops.
func (h *Executor) releaseImage(ctx context.Context, next converge.Kind) {
	r := h.hands.rebooting
	if h.byHand || h.hands.Boots == nil || !h.hands.Boots.HoldsKexec() {
		return
	}
	if ctx.Err() != nil {
		r.slot.Lock() // its holder is being cancelled
	} else if !r.slot.TryLock() {
		return
	}
	defer r.slot.Unlock()
	advancing := slices.Contains([]converge.Kind{converge.Note, converge.Prepare, converge.Check, converge.Leave, converge.Perform}, next)
	forThisOrder := r.loadedFor != "" && r.loadedFor == h.Journal.State.Desired.Nonce
	aboutToBoot := advancing && forThisOrder && time.Since(r.loadedAt) < imageHolds
	if aboutToBoot {
		return
	}
	booting := r.started && (ctx.Err() != nil || h.machine.Going(ctx) != "")
	if !booting && time.Now().After(r.unloadAfter) {
		h.unloadImage(ctx)
	}
}

// unloadImage only logs a failure, because releaseImage tries again. The caller holds the slot.
func (h *Executor) unloadImage(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), unloadWithin)
	defer cancel()
	if err := h.hands.Boots.UnloadKexec(ctx); err != nil {
		h.log.Warn("cannot unload the kexec image", "err", err)
		h.hands.rebooting.unloadAfter = time.Now().Add(unloadWithin)
	}
}

// Close leaves no kexec image loaded. ctx is the one that the steps ran with, and has ended.
func (h *Executor) Close(ctx context.Context) { h.releaseImage(ctx, converge.Wait) }
