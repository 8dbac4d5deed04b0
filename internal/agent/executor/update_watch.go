package executor

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// updateWatch repeats the health checks after an update, while the host is in rotation.
type updateWatch struct {
	nonce   string
	running chan watchRound // takes the result of the current round; nil between rounds
	// next is the time of the next round, and nextFull that of the next one with all checks.
	next, nextFull time.Time
	failed         bool // the last full round did
	// restarts is converge.Update.Restarts, kept current. It belongs to the round while one runs.
	restarts map[string]int
}

type watchRound struct {
	full, final bool
	broken      string
	fault       converge.Fault
}

// All checks run at watchEvery. The restart counts are cheap to read, and are read more often at first.
const watchEvery, countEvery = 30 * time.Second, 4 * time.Second

// watchUpdate starts or collects a round. A service that systemd had to restart fails the host at
// once. Otherwise only two failures in a row count, because an administrator's check may fail once for any reason.
func (h *Executor) watchUpdate(ctx context.Context) {
	w, j, status := &h.hands.updating.watch, h.Journal.State, &h.hands.seen.update
	watching := j.Watching() && j.Turning == converge.TurningNot && h.daemon != nil && h.hands.checks != nil && !h.standsBy()
	if !j.Watching() {
		status.Broken, w.failed = "", false
	}
	select {
	case r := <-w.running:
		if w.running = nil; ctx.Err() != nil || !watching || w.nonce != j.Update.Nonce {
			return
		}
		if r.broken != "" && (r.final || w.failed) {
			status.Broken, status.Fault = r.broken, r.fault
		}
		if r.full {
			w.failed, w.nextFull = r.broken != "", time.Now().Add(min(watchEvery, h.limits.Proven/10))
		}
		if now, _ := h.machine.Uptime(); now > j.Update.Since+h.limits.Proven || time.Until(w.nextFull) < countEvery {
			w.next = w.nextFull
		} else {
			w.next = time.Now().Add(countEvery)
		}
	default:
	}
	if watching && w.running == nil && time.Now().After(w.next) {
		result, u := make(chan watchRound, 1), *j.Update
		if w.nonce != u.Nonce {
			w.restarts = maps.Clone(u.Restarts)
		}
		w.running, w.nonce = result, u.Nonce
		checks, restarts, full := j.WatchChecks(), w.restarts, time.Now().After(w.nextFull)
		go func() { result <- h.watchRound(ctx, &j, checks, restarts, full) }() // Rest waits for it
	}
}

func (h *Executor) watchRound(ctx context.Context, j *converge.Journal, checks wire.HealthChecks, restarts map[string]int, full bool) watchRound {
	r, p, u := watchRound{full: full}, h.hands.Packages, j.Update
	if starting, _ := h.hands.checks.Starting(ctx); starting != "" {
		return r // somebody rebooted the host
	}
	trouble, _ := p.Exited(ctx, restarts) // after an error, the next round tries again
	if r.final = trouble != nil; trouble == nil && full {
		if down, _ := p.WentDown(ctx, u.Of); len(down) > 0 {
			trouble = down[0]
		}
	}
	switch {
	case trouble == nil && !full, h.machine.Going(ctx) != "":
	case trouble != nil:
		r.broken, r.fault = trouble.Error(), p.ServiceFault(ctx, u.Of, trouble.Service)
	default:
		r.broken, r.fault = h.brokenSince(ctx, j, checks)
	}
	return r
}

// brokenSince returns what worked before an update and fails now, or "". Once the update is stable,
// a service that stops or closes a port has more likely been told to.
func (h *Executor) brokenSince(ctx context.Context, j *converge.Journal, checks wire.HealthChecks) (broken string, f converge.Fault) {
	u := j.Update
	since := h.wallTime(u.Since)
	s := scope{restarted: u.Services.Restart, inRotation: true, withoutLosses: time.Since(since) > h.limits.Proven, crashesSince: since}
	d := h.worse(ctx, j, s, true, true)
	if len(d.wrong) > 0 {
		f = h.faultOf(ctx, u.Of, d)
	}
	// The policy's checks come last: see wire.HealthChecks.FailedAlone.
	return strings.Join(slices.Concat(d.wrong, h.hands.checks.Checks(ctx, h.config), h.failingChecks(ctx, checks)), "; "), f
}
