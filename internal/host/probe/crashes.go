package probe

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	systemd "github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/restart"
)

// Crashes has the times at which the processes of each service died of a fault.
// Those in the kernel's log have a key of their own, so that a forged baseline excuses no others.
type Crashes map[string][]time.Time

const kernelKey = "kernel/"

// CrashedUnit returns the service of a key of Crashes.
func CrashedUnit(key string) string { return strings.TrimPrefix(key, kernelKey) }

const crashQueryLimit = 30 * time.Second

// CrashQuery selects crashes.
type CrashQuery struct {
	Since time.Time
	// LogsOf are the services whose own logs are searched too.
	LogsOf []string
	// ThisRun leaves out what happened before a service last started.
	ThisRun bool
	// Baseline asks for the crashes from before a change. Their processes are long gone, so they are
	// attributed by name. A user can forge those, so they must never count against a change.
	Baseline bool
	// Unaffected, if set, reports whether the change has left a service alone. Only root's processes
	// count for such a service, because its user can crash the others at will.
	Unaffected func(unit string) bool
}

// crash is the death of one of a service's own processes.
type crash struct {
	unit string
	at   time.Time
	// ofRoot is set if the process is known to have been root's.
	ofRoot bool
}

// Crashes returns the crashes that systemd-coredump, the kernel or the services have logged. Several
// may tell of one crash, so their lists are never added up.
func (h *Host) Crashes(ctx context.Context, q CrashQuery) (Crashes, error) {
	if h.Bare {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, crashQueryLimit)
	defer cancel()
	services, err := h.members()
	if err != nil {
		return nil, err
	}
	var sources [3][]crash
	var errs [2]error
	var running sync.WaitGroup
	running.Go(func() { sources[0], errs[0] = h.dumped(ctx, h.Ask, q.Since) })
	unread := mastersIn(q.LogsOf, services) // later reads only follow the kernel's log
	sources[1], errs[1] = h.kernelFaults(ctx, q, services, func() ([]fault, error) {
		records, err := h.crashRecords(ctx, q, unread)
		sources[2], unread = append(sources[2], loggedCrashes(q, unread, records)...), nil
		return faultsIn(records), err
	})
	running.Wait()
	if q.ThisRun {
		err = h.dropEarlierRuns(ctx, sources[:])
	}
	all := q.byService(sources[0])
	for name, times := range q.byService(sources[1]) {
		all[kernelKey+name] = times
	}
	for name, times := range q.byService(sources[2]) {
		if len(times) > len(all[name]) {
			all[name] = times
		}
	}
	return all, errors.Join(err, errors.Join(errs[:]...))
}

// crashRecords returns the messages about crashes from the kernel and from some master processes. That takes one call of
// journalctl, unless a flood from one of the two might hide the other.
func (h *Host) crashRecords(ctx context.Context, q CrashQuery, masters map[string][]master) ([]journalRecord, error) {
	read := func(pattern string, matches ...string) ([]journalRecord, bool, error) {
		return readJournal(ctx, h.Ask, q.Since, "MESSAGE,_TRANSPORT,_SYSTEMD_UNIT,_PID,_UID,_COMM", append([]string{"--grep=" + pattern}, matches...)...)
	}
	const ofKernel = "_TRANSPORT=kernel"
	senders := sendersOf(q, masters)
	if len(senders) == 0 {
		faults, _, err := read(kernelFault, ofKernel)
		return faults, err
	}
	both, flooded, err := read(kernelFault+"|"+crashLines(reporters...), append([]string{ofKernel, "+"}, senders...)...)
	if !flooded {
		return both, err
	}
	faults, _, errFaults := read(kernelFault, ofKernel)
	logged, _, errLogged := read(crashLines(reporters...), senders...)
	return append(faults, logged...), errors.Join(errFaults, errLogged)
}

// dropEarlierRuns removes from each source the crashes from before their service last started.
func (h *Host) dropEarlierRuns(ctx context.Context, sources [][]crash) error {
	names := slices.Collect(maps.Keys(CrashQuery{}.byService(slices.Concat(sources...))))
	units, err := systemd.Describe(ctx, h.Ask, names)
	for _, u := range units {
		for i := range sources {
			sources[i] = slices.DeleteFunc(sources[i], func(c crash) bool { return c.unit == u.Name && time.Since(c.at) > u.Age })
		}
	}
	return err
}

// byService returns the crashes that count for the query.
func (q CrashQuery) byService(crashes []crash) Crashes {
	all := Crashes{}
	for _, c := range crashes {
		if c.ofRoot || q.Unaffected == nil || !q.Unaffected(c.unit) {
			all[c.unit] = append(all[c.unit], c.at)
		}
	}
	return all
}

// members returns the own processes of each service of the system.
func (h *Host) members() (map[string]systemd.Members, error) {
	processes, err := systemd.Processes(h.Root)
	all := map[string]systemd.Members{}
	for name, list := range processes {
		if !restart.UserControlled(name) {
			all[name] = systemd.MembersOf(list, 0)
		}
	}
	return all, err
}
