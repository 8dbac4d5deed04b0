package probe

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/host/boot"
	systemd "github.com/afloat-project/afloat/internal/host/unit"
)

// Crashes has the times at which the processes of each service died of a fault.
type Crashes map[string][]time.Time

const (
	// kernelFault is what the kernel logs for a fault that a process does not handle.
	kernelFault = `^(?:traps: )?(.{1,15})\[[0-9]+\]:? (?:segfault at |general protection|trap |unhandled (?:exception|level)|bus error)`
	// supervisorFault is what shells and servers log when a child dies of a fault. Each form starts at
	// the beginning of the line, so that a client cannot have one logged with its request.
	supervisorFault = `^(?:` +
		signalNames + `(?: \(core dumped\))?$|[^ :]+: line [0-9]+: +[0-9]+ ` + signalNames + `|` +
		`(?:[0-9/]+ [0-9:]+ )?\[alert\] [0-9#]+: [a-z ]+ process [0-9]+ exited on signal (?:4|6|7|8|11)\b|` +
		`(?:\[[^]]*\] ){2,4}Worker (?:\(pid:[0-9]+\) was sent (?:SIG(?:SEGV|ABRT|BUS|ILL|FPE)|code 13[24569]\b)|with pid [0-9]+ was terminated due to signal (?:4|7|8|11)\b)|` +
		`(?:\[[^]]*\] )?WARNING: \[pool [^]]*\] child [0-9]+ exited on signal (?:4|6|7|8|11) |` +
		`(?:\[[^]]*\] ){2,3}AH0005[12]: child pid [0-9]+ exit signal |` +
		`warning: process [^ ]+ pid [0-9]+ killed by signal (?:4|6|7|8|11)$)`
	signalNames     = `(?:Segmentation fault|Bus error|Illegal instruction|Aborted|Floating point exception)`
	crashQueryLimit = 20 * time.Second
)

var kernelFaultLine = lazy.Regexp(kernelFault)

// journalRecord has the fields of the journal that tell of a crash. A value that is not text is left empty.
type journalRecord struct {
	At       journalText `json:"__REALTIME_TIMESTAMP"`
	Message  journalText `json:"MESSAGE"`
	Unit     journalText `json:"_SYSTEMD_UNIT"`
	Dumped   journalText `json:"COREDUMP_UNIT"`
	DumpedBy journalText `json:"COREDUMP_USER_UNIT"`
}

type journalText string

func (t *journalText) UnmarshalJSON(data []byte) error {
	_ = json.Unmarshal(data, (*string)(t)) // the journal gives binary and repeated values as arrays
	return nil
}

func (r journalRecord) time() time.Time {
	micros, _ := strconv.ParseInt(string(r.At), 10, 64)
	return time.UnixMicro(micros)
}

// CrashQuery selects crashes.
type CrashQuery struct {
	Since time.Time
	// LogsOf are the services whose own logs are searched too.
	LogsOf []string
	// ThisRun leaves out what happened before a service last started.
	ThisRun bool
}

// Crashes returns the crashes that systemd-coredump, the kernel or the services have logged. Several
// may tell of one crash, so each service gets the longest list.
func (h *Host) Crashes(ctx context.Context, q CrashQuery) (Crashes, error) {
	if h.Bare {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, crashQueryLimit)
	defer cancel()
	queries := [][]string{{dumped, byItself}, {"--grep=" + kernelFault, "_TRANSPORT=kernel"}}
	if len(q.LogsOf) > 0 {
		query := []string{"--grep=" + supervisorFault}
		for _, name := range q.LogsOf {
			query = append(query, "_SYSTEMD_UNIT="+name)
		}
		queries = append(queries, query)
	}
	var records [3][]journalRecord
	var errs [3]error
	var running sync.WaitGroup
	for i, query := range queries {
		running.Go(func() { records[i], errs[i] = h.journal(ctx, q.Since, query) })
	}
	running.Wait()
	dumps, logged := Crashes{}, Crashes{}
	for _, r := range records[0] {
		if name := string(r.Dumped); strings.HasSuffix(name, ".service") && !systemd.OfUser(name) && r.DumpedBy == "" {
			dumps[name] = append(dumps[name], r.time())
		}
	}
	for _, r := range records[2] {
		logged[string(r.Unit)] = append(logged[string(r.Unit)], r.time())
	}
	for _, source := range []Crashes{h.faultsOfServices(records[1]), logged} {
		for name, times := range source {
			if len(times) > len(dumps[name]) {
				dumps[name] = times
			}
		}
	}
	if !q.ThisRun {
		return dumps, errors.Join(errs[:]...)
	}
	units, err := systemd.Describe(ctx, h.Ask, slices.Collect(maps.Keys(dumps)))
	for _, u := range units {
		dumps[u.Name] = slices.DeleteFunc(dumps[u.Name], func(at time.Time) bool { return time.Since(at) > u.Age })
	}
	return dumps, errors.Join(err, errors.Join(errs[:]...))
}

func (h *Host) journal(ctx context.Context, since time.Time, query []string) (all []journalRecord, err error) {
	text, err := h.Ask(ctx, "journalctl", append([]string{"--quiet", "--no-pager", "--output=json", "--output-fields=MESSAGE,_SYSTEMD_UNIT,COREDUMP_UNIT,COREDUMP_USER_UNIT",
		fmt.Sprintf("--since=@%d", since.Unix())}, query...)...)
	// With --grep, journalctl also fails if nothing matches, and if it was built without that option.
	complaint := boot.Complaint(err)
	if err != nil && (text != "" || ctx.Err() != nil || complaint != "" && !strings.Contains(complaint, "pattern matching")) {
		return nil, fmt.Errorf("look for crashed processes: %w", err)
	}
	for line := range strings.Lines(text) {
		var r journalRecord
		if json.Unmarshal([]byte(line), &r) == nil && !r.time().Before(since) {
			all = append(all, r)
		}
	}
	return all, nil
}

// faultsOfServices attributes the kernel's messages by the name of the process. Any user can crash a
// process of any name, so a fault counts only for a service that has started such a process since.
func (h *Host) faultsOfServices(records []journalRecord) Crashes {
	if len(records) == 0 {
		return nil
	}
	processes, _ := systemd.Processes(h.Root) // without them, nothing is attributed
	booted, crashes := bootedAt(), Crashes{}
	for _, r := range records {
		match := kernelFaultLine().FindStringSubmatch(string(r.Message))
		replaces := func(p systemd.Process) bool {
			named := p.Name == match[1] || strings.Contains(string(r.Message), " in "+p.Name+"[") // a thread has a name of its own
			return named && booted.Add(p.Started+time.Second).After(r.time())
		}
		for name, own := range processes {
			if match != nil && !systemd.OfUser(name) && slices.ContainsFunc(own, replaces) {
				crashes[name] = append(crashes[name], r.time())
			}
		}
	}
	return crashes
}
