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
	"github.com/afloat-project/afloat/internal/agent/update"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/compare"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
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
}

// watchState is what the rounds have found. Each round works on a copy.
type watchState struct {
	// After is the nonce of the last package order, and Since when the host was back from it.
	After string    `json:"after"`
	Since time.Time `json:"since"`
	// Lasting is set if a trouble is followed to its end, even beyond the watch period.
	Lasting  bool               `json:"lasting,omitempty"`
	Troubles []converge.Trouble `json:"troubles,omitempty"`
	// Lost are the listeners among them.
	Lost compare.Snapshot `json:"lost,omitempty"`

	seen map[verdict.Symptom]verdict.Sightings
	// excused have failed while someone else had stopped what they depend on, and have not run since.
	excused []string
	// lacking have exited at the last look, while someone else had stopped what they depend on.
	lacking []string
	// waits is set while a lone host's checks fail, and do not count yet.
	waits bool
	exits *update.Exits // only the running round uses it
}

type watchRound struct {
	watchState
	full bool
}

const (
	// All checks run at watchEvery. The restart counts are cheap to read, and are read more often at first.
	watchEvery, countEvery = 30 * time.Second, 4 * time.Second
	// calmFactor stretches watchEvery after the soak, while nothing is wrong.
	calmFactor = 4
)

func (h *Executor) watchInterval() time.Duration { return min(watchEvery, h.limits.Proven/10) }

// watchUpdate starts or collects a round, and keeps UpdateStatus.Troubles current.
func (h *Executor) watchUpdate(ctx context.Context) {
	u, j := h.hands.updating, h.Journal.State
	w := &u.watch
	now, err := h.machine.Uptime()
	if err != nil || h.daemon == nil || h.hands.checks == nil || h.standsBy() {
		return
	}
	h.loadWatch()
	inRotation := j.Turning == converge.TurningNot && !j.Acting()
	select {
	case r := <-w.running:
		if w.running = nil; ctx.Err() == nil && inRotation && r.After == w.After {
			h.takeRound(r, &j, now)
		}
	default:
	}
	if j.Update != nil && !j.Update.Active() && j.Update.Nonce != w.After {
		h.storeWatch(w.after(j.Update, h.undone(j.Update)))
	}
	sets := h.watchedSets(&j, now)
	if len(sets) == 0 && len(w.Troubles) > 0 {
		h.storeWatch(watchState{After: w.After, Since: w.Since})
	}
	if !inRotation {
		w.seen, w.exits = nil, nil
	}
	h.showTroubles()
	due := inRotation && len(sets) > 0 && w.running == nil && time.Now().After(w.next)
	if !due || !j.Watching() && h.restriction() != "" {
		return
	}
	if w.exits == nil {
		w.exits = exitsOf(&j, sets)
	}
	result, r := make(chan watchRound, 1), watchRound{w.watchState, time.Now().After(w.nextFull)}
	w.running = result
	go func() { result <- h.watchRound(ctx, &j, sets, r) }() // Rest waits for it
}

// showTroubles joins the troubles of the watch with what the health checks of an update have found.
func (h *Executor) showTroubles() {
	u := h.hands.updating
	h.hands.seen.update.Troubles, h.hands.seen.update.Undecided = u.watch.Troubles, u.watch.undecided()
	if current := h.Journal.State.Update; current != nil && (current.Active() || current.Nonce != u.watch.After) {
		h.hands.seen.update.Troubles = slices.Concat(u.watch.Troubles, u.outside)
	}
}

func (h *Executor) takeRound(r watchRound, j *converge.Journal, now time.Duration) {
	w, every := &h.hands.updating.watch, h.watchInterval()
	h.storeWatch(r.watchState)
	doubtful := false
	for symptom := range w.seen {
		doubtful = doubtful || !symptom.Code.Outside()
	}
	urgent := doubtful && len(j.Watched(now)) > 0
	if !j.Watching() && !urgent {
		every *= calmFactor
	}
	if r.full {
		w.nextFull = time.Now().Add(every)
	}
	w.next = w.nextFull
	if j.Watching() && now <= j.Update.Since+h.limits.Proven && time.Until(w.nextFull) >= countEvery {
		w.next = time.Now().Add(countEvery)
	}
}

// undecided reports whether the last look has found a new symptom.
func (s watchState) undecided() bool {
	for symptom, seen := range s.seen {
		isNew := !slices.ContainsFunc(s.Troubles, hasSymptom(symptom))
		if seen.Now() && isNew && !symptom.Code.Outside() && hasRoom(s.Troubles, symptom) {
			return true
		}
	}
	return s.waits
}

// holds reports whether a trouble is more than news.
func holds(t converge.Trouble) bool { return t.Holds || !t.Fault.Symptom.Code.Outside() }

// undone returns the packages that an ordered undo has taken back.
func (h *Executor) undone(u *converge.Update) (all []packages.Package) {
	for _, w := range u.Undoes {
		if plan := h.hands.Packages.PlanOf(w.Of); plan != nil {
			all = append(all, plan.PackagesOf(w.Units)...)
		}
	}
	return all
}

// after returns the state once a package order has ended. An undo has tested the troubles whose
// suspects it has taken back, so those have to show again.
func (s watchState) after(u *converge.Update, undone []packages.Package) watchState {
	next := watchState{After: u.Nonce, Since: time.Now(), Lasting: s.Lasting || u.Watch > 0}
	next.Troubles = slices.DeleteFunc(slices.Clone(s.Troubles), func(t converge.Trouble) bool {
		return slices.ContainsFunc(t.Suspects, func(p packages.Package) bool { return slices.Contains(undone, p) })
	})
	next.Lost = slices.DeleteFunc(slices.Clone(s.Lost), func(e compare.Entry) bool { return !next.stands(e.Observation().Symptom) })
	if !u.Undo {
		next.Troubles = slices.Concat(next.Troubles, u.Outside)
	}
	return next
}

// watchedSets returns the updates to look at, oldest first.
func (h *Executor) watchedSets(j *converge.Journal, now time.Duration) []converge.InstalledSet {
	w := &h.hands.updating.watch
	watched := j.Watched(now)
	if len(watched)+len(w.Troubles) == 0 {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(j.Installed), func(set converge.InstalledSet) bool {
		troubled := w.Lasting && slices.ContainsFunc(w.Troubles, func(t converge.Trouble) bool { return t.Nonce == set.Nonce && holds(t) })
		inPeriod := slices.ContainsFunc(watched, func(s converge.InstalledSet) bool { return s.Nonce == set.Nonce })
		return !troubled && !inPeriod || h.runner && set.Nonce != j.Desired.Nonce
	})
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
}

// storeWatch replaces the state, and writes it if the troubles have changed.
func (h *Executor) storeWatch(s watchState) {
	w := &h.hands.updating.watch
	same := s.After == w.After && slices.EqualFunc(s.Troubles, w.Troubles, func(a, b converge.Trouble) bool {
		return a.Fault.Symptom == b.Fault.Symptom && a.Holds == b.Holds
	})
	if s.After != w.After {
		w.next, w.nextFull = time.Time{}, time.Time{}
	}
	w.watchState = s
	h.hands.updating.lost.Store(&s.Lost)
	if same || h.runner {
		return
	}
	if err := safefile.ReplaceJSON(h.troublesPath(), s, "", 0o600); err != nil {
		h.log.Warn("cannot store the symptoms since the last update", "err", err)
	}
}
