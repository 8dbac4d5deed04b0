package executor

import (
	"context"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/hints"
	"github.com/afloat-project/afloat/internal/host/probe"
)

var _ hints.Host = (*probe.Host)(nil)

// hintWatch repeats the look at requests, logins and jobs after an update.
type hintWatch struct {
	running chan hints.Ledger // takes the result of the current look; nil between looks
	// after is the package order that the last look has followed. next is the time of the next look, or zero for none.
	after lastOrder
	next  time.Time
	// prepared is the order of the last baseline, and taken its time. Only the one running Prepare uses them.
	prepared string
	taken    time.Time
}

// lastOrder changes with each package order. A local one leaves only its time in the journal.
type lastOrder struct {
	nonce   string
	ordered time.Duration
}

func lastOrderOf(j *converge.Journal) lastOrder {
	if j.Update == nil {
		return lastOrder{ordered: j.Ordered}
	}
	return lastOrder{j.Update.Nonce, j.Ordered}
}

func (h *Executor) hintKeeper() (k hints.Keeper, able bool) {
	host, able := h.hands.checks.(hints.Host)
	return hints.Keeper{Dir: h.Journal.Dir, Host: host, Updates: h.hands.Packages, Skip: h.hands.SkipSignals}, able && h.hands.Packages != nil
}

// prepareHints takes the baseline of the hints before an installation. No update waits for a log that cannot be read.
func (h *Executor) prepareHints(ctx context.Context, nonce string, j *converge.Journal, out bool) {
	w := &h.hands.updating.watch.hints
	usable := w.prepared == nonce && (out || time.Since(w.taken) <= baselineHolds)
	if k, able := h.hintKeeper(); able && !usable {
		w.prepared, w.taken = nonce, time.Now()
		h.warnOfHints(ctx, k.Prepare(ctx, j))
	}
}

func (h *Executor) warnOfHints(ctx context.Context, err error) {
	if err != nil && ctx.Err() == nil {
		h.log.Warn("some requests, logins or jobs are not checked", "err", err)
	}
}

// hintLook describes the host for a look. A daemon reads the logs of requests and logins only while it watches an update.
func (h *Executor) hintLook(now time.Duration) hints.Look {
	j := h.Journal.State
	excused := slices.ContainsFunc(h.hands.seen.update.Troubles, func(t converge.Trouble) bool { return t.Fault.Symptom.Code.Outside() })
	return hints.Look{Journal: &j, JobsOnly: !h.runner && len(j.Watched(now)) == 0, Excused: excused}
}

// watchHints starts or collects a look, and keeps UpdateStatus.Hints current. now is CLOCK_BOOTTIME.
func (h *Executor) watchHints(ctx context.Context, now time.Duration, inRotation bool) {
	w, last := &h.hands.updating.watch.hints, lastOrderOf(&h.Journal.State)
	select {
	case l := <-w.running:
		w.running, w.next, h.hands.seen.update.Hints = nil, time.Time{}, l.ForServer(ctx)
		if l.Awaits(h.hintLook(now).JobsOnly) {
			w.next = time.Now().Add(l.Pause(time.Now()))
		}
	default:
	}
	if !inRotation || w.running != nil {
		return
	}
	due := last != w.after || !w.next.IsZero() && time.Now().After(w.next)
	k, able := h.hintKeeper()
	if !due || !able {
		return
	}
	result, look := make(chan hints.Ledger, 1), h.hintLook(now)
	w.running, w.after = result, last
	go func() { // Rest waits for it
		l, err := k.Look(ctx, look)
		h.warnOfHints(ctx, err)
		result <- l
	}()
}

// rest waits for the current look.
func (w *hintWatch) rest() {
	if w.running != nil {
		<-w.running
		w.running, w.after = nil, lastOrder{}
	}
}

// Hints takes a look for a run without a server, and returns the ledger.
func (h *Executor) Hints(ctx context.Context) hints.Ledger {
	k, able := h.hintKeeper()
	if !able {
		return hints.Ledger{}
	}
	l, err := k.Look(ctx, h.hintLook(0))
	h.warnOfHints(ctx, err)
	return l
}
