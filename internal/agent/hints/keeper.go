package hints

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/update"
	"github.com/afloat-project/afloat/internal/host/logs"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/signals"
)

// Host finds the logs of a host. *probe.Host is the real one.
type Host interface {
	Logs() ([]logs.Source, error)
	LogReader() logs.Reader
}

// Updates knows the installed updates. *update.Updater is the real one.
type Updates interface {
	PlanOf(converge.InstalledSet) *converge.Plan
	HintSuspects(ctx context.Context, sets []converge.InstalledSet, of signals.Subject, logged []string) []update.Suspect
}

// Keeper keeps the ledger of a state directory.
type Keeper struct {
	Dir     string
	Host    Host
	Updates Updates
	Skip    signals.Skip
}

// Look is what one look knows of the host.
type Look struct {
	Journal *converge.Journal
	// JobsOnly leaves the logs of requests and logins unread, unless they have a hint.
	JobsOnly bool
	// Excused is set while someone else has stopped a service, so that failures say nothing about an update.
	Excused bool
}

const (
	// maxTallies bounds the file.
	maxTallies = 2048
	// keptFor is how long an update can be undone.
	keptFor = 21 * 24 * time.Hour
)

// Prepare takes the baseline for the next update. It first counts what has happened since the last one.
func (k Keeper) Prepare(ctx context.Context, j *converge.Journal) error {
	_, err := change(ctx, k.Dir, func(l *Ledger) error {
		lookErr := k.look(ctx, l, Look{Journal: j})
		reader := k.Host.LogReader()
		sources, err := k.Host.Logs()
		l.Sources = slices.DeleteFunc(sources, func(s logs.Source) bool {
			return k.Skip.Has(signals.Subject{Kind: s.Kind(), Unit: s.Unit})
		})
		var steady signals.Tallies
		l.Taken = reader.Now()
		steady, l.Unchecked = reader.Baseline(ctx, l.Sources)
		l.Tallies = thinned(steady.Replacing(l.Tallies).Where(k.isOn))
		return errors.Join(lookErr, err)
	})
	return err
}

func (k Keeper) isOn(t signals.Tally) bool { return !k.Skip.Has(t.Subject) }

// thinned returns at most maxTallies: those that have failed, the jobs, and then the busiest.
func thinned(all signals.Tallies) signals.Tallies {
	weight := func(t signals.Tally) int {
		if t.After.Failed > 0 || t.Kind == signals.Jobs {
			return 1 << 30
		}
		return t.Before.Passed
	}
	slices.SortStableFunc(all, func(a, b signals.Tally) int { return weight(b) - weight(a) })
	return all[:min(len(all), maxTallies)]
}

// Look counts what is new, and returns the ledger with the current hints. No package order may be in progress.
func (k Keeper) Look(ctx context.Context, look Look) (Ledger, error) {
	return change(ctx, k.Dir, func(l *Ledger) error { return k.look(ctx, l, look) })
}

func (k Keeper) look(ctx context.Context, l *Ledger, look Look) (err error) {
	j, reader := look.Journal, k.Host.LogReader()
	switch u := j.Update; {
	case u.Active():
		return nil
	case u != nil && u.Nonce != l.After && u.Nonce != l.AfterLocal:
		k.settle(ctx, l, j)
	}
	l.Updates = slices.DeleteFunc(l.Updates, func(i installation) bool {
		return reader.Now().Sub(i.Ended) > keptFor || len(setsOf(j, i)) == 0
	})
	if len(l.Updates) == 0 {
		l.Hints = nil
		return nil
	}
	var count func(signals.Event)
	l.Tallies, count = l.Tallies.Where(k.isOn).Counting(l.Since)
	err = reader.Follow(ctx, l.Sources, l.open(look.JobsOnly), count)
	if look.Excused {
		l.Tallies = l.Tallies.Forgetting(func(signals.Subject) bool { return true })
	}
	var current []Hint
	for _, f := range l.Tallies.Findings() {
		if len(current) == signals.MaxHints {
			break
		}
		if h := k.hintOf(ctx, l, j, f, current); len(h.Suspects) > 0 {
			current = append(current, h)
		}
	}
	l.Hints = current
	return err
}

// open returns the tallies whose logs are read.
func (l Ledger) open(jobsOnly bool) signals.Tallies {
	return l.Tallies.Where(func(t signals.Tally) bool {
		hasHint := slices.ContainsFunc(l.Hints, func(h Hint) bool { return h.Subject == t.Subject })
		mayRead := !jobsOnly || hasHint || t.Kind == signals.Jobs
		return t.IsOpen() && mayRead
	})
}

// Awaits reports whether a later look could change the hints.
func (l Ledger) Awaits(jobsOnly bool) bool { return len(l.Updates) > 0 && len(l.open(jobsOnly)) > 0 }

// Pause returns the time until the next look. It grows with the time since the update.
func (l Ledger) Pause(now time.Time) time.Duration {
	return min(max(now.Sub(l.Since)/4, 10*time.Second), 10*time.Minute)
}

// settle begins to count after a package order. If that has undone a suspect, its hint has to show again.
func (k Keeper) settle(ctx context.Context, l *Ledger, j *converge.Journal) {
	reader := k.Host.LogReader()
	if converge.IsLocal(j.Update.Nonce) {
		l.AfterLocal = j.Update.Nonce
	} else {
		l.After = j.Update.Nonce
	}
	l.Since, l.Tallies = reader.Now(), l.Tallies.Renewed()
	reader.Skip(ctx, l.Sources)
	if hasBaseline := !l.Taken.IsZero(); hasBaseline {
		l.Updates = append(l.Updates, installation{j.Update.Nonce, l.Taken, l.Since})
	}
	var kept []packages.Package
	for _, set := range setsOf(j, l.Updates...) {
		if plan := k.Updates.PlanOf(set); plan != nil {
			for i, unit := range plan.Units {
				if !slices.Contains(set.Without, i) {
					kept = append(kept, unit.Packages...)
				}
			}
		}
	}
	isUndone := func(p packages.Package) bool { return !slices.Contains(kept, p) }
	l.Tallies = l.Tallies.Forgetting(func(s signals.Subject) bool {
		return slices.ContainsFunc(l.Hints, func(h Hint) bool { return h.Subject == s && slices.ContainsFunc(h.Suspects, isUndone) })
	})
	l.Hints = slices.DeleteFunc(l.Hints, func(h Hint) bool { return slices.ContainsFunc(h.Suspects, isUndone) })
}

// setsOf returns what the host still has of some installations.
func setsOf(j *converge.Journal, among ...installation) []converge.InstalledSet {
	return slices.DeleteFunc(slices.Clone(j.Installed), func(set converge.InstalledSet) bool {
		return !slices.ContainsFunc(among, func(i installation) bool { return i.Nonce == set.Nonce })
	})
}

// hintOf returns a hint without suspects if no update lies between a finding's last pass and its first failure.
// The errors and the suspects are looked for only once.
func (k Keeper) hintOf(ctx context.Context, l *Ledger, j *converge.Journal, f signals.Finding, others []Hint) (h Hint) {
	between := slices.DeleteFunc(slices.Clone(l.Updates), func(i installation) bool {
		return f.Worked.After(i.Ended) || f.Failed.Before(i.Ended.Truncate(time.Second))
	})
	if len(between) == 0 {
		return Hint{}
	}
	if i := slices.IndexFunc(l.Hints, func(h Hint) bool { return h.Subject == f.Subject }); i >= 0 {
		h = l.Hints[i]
		h.Detail = f.Detail
		return h
	}
	h.Subject, h.Detail, h.Nonce = f.Subject, f.Detail, between[len(between)-1].Nonce
	// The paths of one server fail together, and share their logs.
	if i := slices.IndexFunc(others, func(o Hint) bool { return o.Kind == h.Kind && o.Unit == h.Unit && o.Nonce == h.Nonce }); i >= 0 {
		h.Errors, h.Suspects, h.Undo = others[i].Errors, others[i].Suspects, others[i].Undo
		return h
	}
	found := k.Host.LogReader().NewErrors(ctx, l.Sources, f.Subject, between[0].Began)
	h.Errors = strings.Join(found.Kinds, "\n")
	for _, s := range k.Updates.HintSuspects(ctx, setsOf(j, between...), f.Subject, found.Files) {
		h.Suspects, h.Undo = append(h.Suspects, s.Package), append(h.Undo, s.Source)
	}
	return h
}
