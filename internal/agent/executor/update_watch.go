package executor

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/evidence"
	"github.com/afloat-project/afloat/internal/agent/update"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/compare"
	"github.com/afloat-project/afloat/internal/model/signals"
)

// troublesFile keeps the troubles of a watch period, so that a restart of the agent does not look like a recovery.
const troublesFile = "troubles.json"

// updateWatch repeats the health checks after an update, while the host is in rotation.
type updateWatch struct {
	watchState
	loaded  bool
	running chan watchRound // takes the result of the current round; nil between rounds
	// next is the time of the next round, and nextFull that of the next one with all checks.
	next, nextFull time.Time
	hints          hintWatch
}

// watchState is what the rounds have found. Each round works on a copy.
type watchState struct {
	evidence.Watch
	// Since is when the host was back from the last package order.
	Since time.Time `json:"since"`
	// Lost are the listeners among the troubles.
	Lost compare.Snapshot `json:"lost,omitempty"`
	// Failing are the signals among the troubles, as they were read while they worked.
	Failing signals.Readings `json:"failing,omitempty"`

	// excused have failed while someone else had stopped what they depend on, and have not run since.
	excused []string
	// lacking have exited at the last look, while someone else had stopped what they depend on.
	lacking []string
	// revived were killed, and have had their one start since the last package order.
	revived []string
	exits   *update.Exits // only the running round uses it
}

type watchRound struct {
	watchState
	full bool
}

// countEvery is how often the restart counts are read at first. That is much cheaper than a full look.
const countEvery = 4 * time.Second

// watchSettings leaves out Drains, which costs a look at the host and matters only out of rotation.
func (h *Executor) watchSettings() evidence.Settings {
	return evidence.Settings{Within: h.hands.within, Reconnect: h.hands.reconnect, Proven: h.limits.Proven, Lone: h.runner}
}

func (h *Executor) watchInterval() time.Duration { return h.watchSettings().LookEvery() }

// watchUpdate starts or collects a round, and keeps UpdateStatus.Troubles current.
func (h *Executor) watchUpdate(ctx context.Context) {
	u, j := h.hands.updating, h.Journal.State
	w := &u.watch
	now, err := h.machine.Uptime()
	if err != nil || !h.checksHealth() || h.standsBy() {
		return
	}
	h.loadWatch()
	inRotation := j.Turning == converge.TurningNot && !j.Acting()
	select {
	case r := <-w.running:
		w.running = nil
		if ctx.Err() == nil && inRotation && r.After == w.After {
			h.takeRound(r, &j, now)
		}
	default:
	}
	if j.Update != nil && !j.Update.Active() && j.Update.Nonce != w.After {
		next := watchState{Watch: w.Follow(&j, now, h.hands.Packages.PlanOf), Since: time.Now()}
		next.Lost, next.Failing = next.troubledListeners(w.Lost), next.troubledSignals(w.Failing)
		h.storeWatch(next)
	}
	sets := w.Sets(&j, now, h.watchSettings())
	if len(sets) == 0 && len(w.Troubles) > 0 {
		h.storeWatch(watchState{Watch: evidence.Watch{After: w.After}, Since: w.Since})
	}
	if !inRotation {
		w.Watch, w.exits = w.Interrupted(), nil
	}
	h.showTroubles()
	h.watchHints(ctx, now, inRotation)
	watches := inRotation && len(sets) > 0
	due := w.running == nil && time.Now().After(w.next)
	if !watches || !due {
		return
	}
	if soaking := j.Watching(); !soaking && h.restriction() != "" {
		return
	}
	if w.exits == nil {
		w.exits = exitsOf(&j, sets)
	}
	result, r := make(chan watchRound, 1), watchRound{w.watchState, time.Now().After(w.nextFull)}
	w.running = result
	go func() { result <- h.watchRound(ctx, &j, sets, r) }() // Rest waits for it
}

// checksHealth reports whether the executor follows the host's health by itself. That of a single command does not.
func (h *Executor) checksHealth() bool { return h.daemon != nil && h.hands.checks != nil }

// showTroubles joins the troubles of the watch with what the health checks of an update have found.
func (h *Executor) showTroubles() {
	u := h.hands.updating
	h.hands.seen.update.Troubles, h.hands.seen.update.Undecided = u.watch.Troubles, u.watch.Undecided()
	if current := h.Journal.State.Update; current != nil && (current.Active() || current.Nonce != u.watch.After) {
		h.hands.seen.update.Troubles = slices.Concat(u.watch.Troubles, u.outside)
	}
}

func (h *Executor) takeRound(r watchRound, j *converge.Journal, now time.Duration) {
	w := &h.hands.updating.watch
	h.storeWatch(r.watchState)
	if r.full {
		w.nextFull = time.Now().Add(w.Interval(j, now, h.watchSettings()))
	}
	w.next = w.nextFull
	if j.Watching() && now <= j.Update.Since+h.limits.Proven && time.Until(w.nextFull) >= countEvery {
		w.next = time.Now().Add(countEvery)
	}
}

// exitsOf returns the services whose automatic restarts count. Only the soak's first counts are known.
func exitsOf(j *converge.Journal, sets []converge.InstalledSet) *update.Exits {
	x := &update.Exits{Counts: map[string]int{}}
	for _, set := range sets {
		if set.Watch == nil {
			continue
		}
		for _, name := range set.Watch.Steady {
			x.Counts[name] = converge.UnknownRestarts
		}
	}
	if j.Watching() {
		maps.Copy(x.Counts, j.Update.Restarts)
	}
	return x
}

func (h *Executor) troublesPath() string { return filepath.Join(h.Journal.Dir, troublesFile) }

func (h *Executor) loadWatch() {
	w := &h.hands.updating.watch
	if w.loaded || h.runner {
		return
	}
	w.loaded = true
	data, err := safefile.ReadFile(h.troublesPath())
	if err == nil {
		err = json.Unmarshal(data, &w.watchState)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // the next rounds find them again
		w.watchState = watchState{}
		h.log.Warn("cannot read the symptoms since the last update", "err", err)
	}
	h.hands.updating.lost.Store(new(w.Lost))
	h.hands.updating.brokenSignals.Store(new(w.Failing))
}

// storeWatch replaces the state, and writes it if the troubles have changed.
func (h *Executor) storeWatch(s watchState) {
	w := &h.hands.updating.watch
	same := s.After == w.After && s.SameTroubles(w.Watch)
	if s.After != w.After {
		w.next, w.nextFull = time.Time{}, time.Time{}
	}
	w.watchState = s
	h.hands.updating.lost.Store(&s.Lost)
	h.hands.updating.brokenSignals.Store(&s.Failing)
	if same || h.runner {
		return
	}
	if err := safefile.ReplaceJSON(h.troublesPath(), s, "", 0o600); err != nil {
		h.log.Warn("cannot store the symptoms since the last update", "err", err)
	}
}
