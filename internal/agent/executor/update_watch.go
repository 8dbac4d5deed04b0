package executor

import (
	"context"
	"fmt"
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
	watching := j.Watching() && j.Turning == converge.TurningNot && h.daemon != nil && h.hands.checks != nil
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
		go func() { result <- h.watchRound(ctx, u, checks, restarts, full) }() // Rest waits for it
	}
}

func (h *Executor) watchRound(ctx context.Context, u converge.Update, checks wire.HealthChecks, restarts map[string]int, full bool) watchRound {
	r, p := watchRound{full: full}, h.hands.Packages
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
		r.broken = h.brokenSince(ctx, u, checks)
	}
	return r
}

// brokenSince returns what worked before an update and fails now, or "".
func (h *Executor) brokenSince(ctx context.Context, u converge.Update, checks wire.HealthChecks) string {
	wrong := slices.Concat(h.worse(ctx, true, true), h.hands.checks.Checks(ctx, h.config))
	failing := h.failingChecks(ctx, checks) // these come last: see wire.HealthChecks.FailedAlone
	now, _ := h.machine.Uptime()
	since := max(now-u.Since, time.Second)
	dumps, err := h.hands.checks.Dumps(ctx, since)
	if err != nil || len(dumps) == 0 {
		return strings.Join(append(wrong, failing...), "; ")
	}
	all, _ := h.hands.checks.Dumps(ctx, since+dumpsNot) // if that fails, no count matches
	for _, name := range slices.Sorted(maps.Keys(dumps)) {
		if n := dumps[name]; n >= dumpsOf && all[name] == n {
			wrong = append(wrong, fmt.Sprintf("%s dumped core %d times since the update, and never in the day before", name, n))
		}
	}
	return strings.Join(append(wrong, failing...), "; ")
}
