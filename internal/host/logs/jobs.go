package logs

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/model/signals"
	"github.com/afloat-project/afloat/internal/model/software"
)

// Jobs is the format of the one source that has the jobs of all timers.
const Jobs software.Format = "jobs"

// The messages of systemd about the end of a run.
const (
	processExited = "98e322203f7a4ed290d09fe03c09fe15"
	unitSucceeded = "7ad2d189f7e94e70a38c781354912448"
	unitFailed    = "d9b373ed55a64feb8242e02dbe79a49c"
)

const (
	maxJobs = 256
	// A job's baseline is its last pastRuns, within pastAge.
	pastRuns = 30
	pastAge  = 62 * 24 * time.Hour
	// maxQueries bounds the calls for a baseline. Each leaves out the jobs that have filled the one before.
	maxQueries = 4
)

// jobQuery selects the ends of some jobs. No other process can log as PID 1.
func jobQuery(units []string) []string {
	return slices.Concat([]string{"_PID=1"}, prefixed("MESSAGE_ID=", []string{processExited, unitSucceeded, unitFailed}), prefixed("UNIT=", units))
}

// crashSignals are those of a fault. Other signals come from an administrator, a shutdown or a lack of memory.
var crashSignals = []text{"4", "6", "7", "8", "11"}

// jobEvents returns a function that counts the ends of runs among records. A timeout does not count, because a busy host causes it.
func jobEvents(count func(signals.Event)) func(record) {
	statuses := map[text]text{}
	return func(rec record) {
		e := signals.Event{Subject: signals.Subject{Kind: signals.Jobs, Unit: string(rec.Unit), Name: "job"}, At: rec.time(), Outcome: signals.Failed}
		status := statuses[rec.Unit]
		delete(statuses, rec.Unit)
		switch {
		case rec.ID == processExited:
			statuses[rec.Unit] = rec.Status
			return
		case rec.ID == unitSucceeded:
			e.Outcome = signals.Passed
		case rec.Result == "exit-code":
			e.Cause = strings.TrimSuffix("exit status "+string(status), " ")
		case rec.Result == "core-dump", rec.Result == "signal" && slices.Contains(crashSignals, status):
			e.Cause = "crash"
		default:
			return
		}
		count(e)
	}
}

// jobHistory finds the jobs of the host's timers, and counts the last runs of each. afloat's own have their own results.
func (r Reader) jobHistory(ctx context.Context, s *Source, count func(signals.Event)) error {
	triggered, _, err := r.Run(ctx, "systemctl", "show", "--value", "--property=Triggers", "--", "*.timer")
	units := slices.DeleteFunc(strings.Fields(triggered), func(unit string) bool {
		return !strings.HasSuffix(unit, ".service") || strings.HasPrefix(unit, "afloat-")
	})
	units = slices.Compact(slices.Sorted(slices.Values(units)))
	s.At.Jobs = units[:min(len(units), maxJobs)]
	runs := map[string][]signals.Event{}
	for i, left := 0, s.At.Jobs; i < maxQueries && len(left) > 0 && err == nil; i++ {
		var all []record
		var more bool
		all, more, err = r.lastRecords(ctx, r.Now().Add(-pastAge), jobQuery(left)...)
		for _, unit := range left {
			runs[unit] = nil
		}
		take := jobEvents(func(e signals.Event) { runs[e.Unit] = append(runs[e.Unit], e) })
		for _, rec := range all {
			take(rec)
		}
		left = slices.DeleteFunc(slices.Clone(left), func(unit string) bool { return !more || len(runs[unit]) >= pastRuns })
	}
	for _, unit := range s.At.Jobs {
		for _, e := range runs[unit][max(0, len(runs[unit])-pastRuns):] {
			count(e)
		}
	}
	return err
}

// describeJobs returns a text that has the IDs of the jobs' last runs, and changes when one ends.
func (r Reader) describeJobs(ctx context.Context, units []string) (string, error) {
	if len(units) == 0 {
		return "", nil
	}
	command := []string{"systemctl", "show", "--value", "--property=InvocationID,InactiveEnterTimestampMonotonic", "--"}
	description, _, err := r.Run(ctx, append(command, units...)...)
	return description, err
}

// followJobs reads the journal only after a job has ended. It leaves out the runs that began before the end of the change.
func (r Reader) followJobs(ctx context.Context, s *Source, open signals.Tallies, count func(signals.Event)) error {
	var units []string
	for _, t := range open {
		units = append(units, t.Unit)
	}
	stamp, err := r.describeJobs(ctx, units)
	if err != nil || stamp == s.At.Stamp {
		return err
	}
	// The journal may lag behind systemd, so a stamp counts once it has been seen twice.
	if s.At.Stamp = stamp; s.At.Seen != stamp {
		s.At.Stamp, s.At.Seen = "", stamp
	}
	take := jobEvents(count)
	err = r.followJournal(ctx, &s.At, jobQuery(units), func(rec record) {
		if overlapsChange := rec.Invocation != "" && strings.Contains(s.At.Running, string(rec.Invocation)); !overlapsChange {
			take(rec)
		}
	})
	if err != nil {
		s.At.Stamp = ""
	}
	return err
}
