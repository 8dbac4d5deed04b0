package probe

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/wait"
	systemd "github.com/afloat-project/afloat/internal/host/unit"
)

// kernelFault is what the kernel logs for a fault that a process does not handle. It captures the
// name and the ID of the thread. The name is greedy, because it may itself look like an ID.
const kernelFault = `(?s)^(?:traps: )?(.{1,15})\[([0-9]+)\]:? (?:segfault at |general protection|trap [a-z0-9 ]+ ip:|unhandled (?:exception|level)|bus error)`

var kernelFaultLine = lazy.Regexp(kernelFault)

const (
	// followFor is how long one query follows a service whose processes seem to be crashing.
	followFor, followEvery = 8 * time.Second, 200 * time.Millisecond
	// journalDelay is how late the journal may stamp a message of the kernel.
	journalDelay = time.Second
	// sightingHolds is how long a thread's ID is believed after it was last seen.
	sightingHolds = 2 * time.Minute
	// keepCrashes is how long an attributed fault is remembered.
	keepCrashes = 7 * 24 * time.Hour
	// maxThreads and maxCrashes bound the memory of a threadLog, for each service.
	maxThreads, maxCrashes = 4096, 256
)

// fault is a message of the kernel about a thread, which it names without its user or unit.
type fault struct {
	thread        int
	name, message string
	at            time.Time
}

// threadLog remembers the threads that were seen in services, to attribute their faults once they are gone.
type threadLog struct {
	mu      sync.Mutex // guards all below
	threads map[int]sighting
	crashes map[string][]crash // by unit
}

// sighting says that a thread's ID belonged to a service for some time.
type sighting struct {
	unit        string
	ofRoot      bool
	from, until time.Time
	gone        bool
}

// note records the services' present threads. The IDs of all others are free for any process from now on.
func (l *threadLog) note(services map[string]systemd.Members, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	threads := map[int]sighting{}
	for id, s := range l.threads {
		if end := now.Add(journalDelay); end.Before(s.until) {
			s.until = end
		}
		if !s.gone || now.Sub(s.until) < sightingHolds {
			s.gone = true
			threads[id] = s
		}
	}
	booted := bootedAt()
	for name, m := range services {
		room := maxThreads
		for _, p := range m.All {
			for _, id := range p.Threads(room) {
				threads[id] = sighting{unit: name, ofRoot: p.UID == 0, from: booted.Add(p.Started), until: now.Add(sightingHolds)}
				room--
			}
		}
	}
	l.threads = threads
}

// attribute returns the crashes of known threads since a time, including those of earlier calls.
func (l *threadLog) attribute(faults []fault, since time.Time) (all []crash) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.crashes == nil {
		l.crashes = map[string][]crash{}
	}
	for _, f := range faults {
		if s := l.threads[f.thread]; s.gone && !f.at.Before(s.from) && f.at.Before(s.until) {
			known := append(l.crashes[s.unit], crash{s.unit, f.at, s.ofRoot})
			l.crashes[s.unit] = known[max(0, len(known)-maxCrashes):]
			delete(l.threads, f.thread)
		}
	}
	maps.DeleteFunc(l.crashes, func(_ string, known []crash) bool { return time.Since(known[len(known)-1].at) > keepCrashes })
	for _, known := range l.crashes {
		all = append(all, known...)
	}
	return slices.DeleteFunc(all, func(c crash) bool { return c.at.Before(since) })
}

// kernelFaults returns the faults of threads that were seen in a service. Workers may live shorter
// than the time between two queries, so it keeps looking for a while if the names suggest such crashes.
func (h *Host) kernelFaults(ctx context.Context, q CrashQuery, services map[string]systemd.Members, read func() ([]fault, error)) ([]crash, error) {
	for end := time.Now().Add(followFor); ; {
		h.threads.note(services, time.Now())
		faults, err := read()
		alleged := byName(faults, services)
		if q.Baseline {
			return alleged, err
		}
		proven := h.threads.attribute(faults, q.Since)
		alleged = slices.DeleteFunc(alleged, func(c crash) bool { return time.Since(c.at) > 2*followFor })
		if err != nil || time.Now().After(end) || !lacksProof(q.byService(alleged), q.byService(proven)) {
			return proven, err
		}
		if err := wait.Sleep(ctx, followEvery); err != nil {
			return proven, err
		}
		if services, err = h.members(); err != nil {
			return proven, err
		}
	}
}

// lacksProof reports whether a service seems to crash repeatedly, and that is not yet proven.
func lacksProof(alleged, proven Crashes) bool {
	for name, times := range alleged {
		if len(times) > 1 && len(proven[name]) <= 1 {
			return true
		}
	}
	return false
}

func faultsIn(records []journalRecord) (faults []fault) {
	for _, r := range records {
		if match := kernelFaultLine().FindStringSubmatch(string(r.Message)); match != nil && r.Transport == "kernel" {
			thread, _ := strconv.Atoi(match[2]) // digits
			faults = append(faults, fault{thread, match[1], string(r.Message), r.time()})
		}
	}
	return faults
}

// byName guesses the service of each fault: one that has started a process of that name since.
// Any user can crash a process of any name, so this proves nothing.
func byName(faults []fault, services map[string]systemd.Members) (crashes []crash) {
	if len(faults) == 0 {
		return nil
	}
	booted := bootedAt()
	for unit, m := range services {
		youngest, room := map[string]systemd.Process{}, maxThreads
		for _, p := range m.All {
			youngest[p.Name] = p
			for _, id := range p.Threads(room) {
				youngest[cmp.Or(p.ThreadName(id), p.Name)] = p
				room--
			}
		}
		for _, f := range faults {
			p, named := youngest[f.name]
			if !named && strings.Contains(f.message, " in "+m.Main.Name+"[") {
				p, named = youngest[m.Main.Name]
			}
			if named && booted.Add(p.Started+time.Second).After(f.at) {
				crashes = append(crashes, crash{unit, f.at, p.UID == 0})
			}
		}
	}
	return crashes
}
