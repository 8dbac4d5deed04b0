// Package logs reads what has happened to other people's requests, logins and jobs: from the logs that the table of
// software names, and from systemd's record of the jobs of timers.
//
// Each reading is bounded, so a large log is sampled. Clients write parts of every line, and other users may own the
// files. Nothing that is read here may therefore undo or block an update, and no line is returned as it is.
package logs

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/afloat-project/afloat/internal/model/signals"
	"github.com/afloat-project/afloat/internal/model/software"
)

// Source is a log, and how far it has been read. The agent stores it.
type Source struct {
	software.Log
	// Unit is the service that writes it. That of the jobs is "".
	Unit string   `json:"unit,omitempty"`
	At   Position `json:"at,omitzero"`
}

// Position is a place in a file or in the journal.
type Position struct {
	Inode  uint64 `json:"inode,omitempty"`
	Offset int64  `json:"offset,omitempty"`
	// Sum is a checksum of the bytes before Offset. It finds the place again in a rotated file, also in a copy.
	Sum uint32 `json:"sum,omitempty"`
	// Time is that of the last record of the journal.
	Time time.Time `json:"time,omitzero"`
	// Jobs are the units of all timers. Running is systemd's description of them at the end of a change.
	// Seen describes the open ones at the last reading, and Stamp is the same once the journal has caught up with it.
	Jobs    []string `json:"jobs,omitempty"`
	Running string   `json:"running,omitempty"`
	Seen    string   `json:"seen,omitempty"`
	Stamp   string   `json:"stamp,omitempty"`
}

// Kind returns the kind of the source's events, or "" for a log of errors.
func (s Source) Kind() signals.Kind {
	switch s.Format {
	case software.NginxAccess, software.ApacheAccess:
		return signals.Requests
	case software.SiteErrors, software.LoginErrors:
		return ""
	case Jobs:
		return signals.Jobs
	}
	return signals.Logins
}

// Reader reads sources.
type Reader struct {
	// Run starts journalctl or systemctl. It reports whether it has cut the output at maxOutput.
	Run func(ctx context.Context, args ...string) (output string, cut bool, err error)
	Now func() time.Time
}

// OfThisHost returns the real Reader.
func OfThisHost() Reader { return Reader{Run: run, Now: time.Now} }

// What one reading takes from all files together, in bytes. A baseline may take more.
const (
	lookBudget     = 1 << 20
	baselineFactor = 4
	// loginCost is how much more time a line of logins takes than one of requests.
	loginCost = 4
)

// historyAge is the age of the oldest request or login in a baseline.
const historyAge = 7 * 24 * time.Hour

func budgetOf(s Source, all []Source) int64 {
	files := int64(0)
	for _, other := range all {
		if other.File != "" && other.Kind() != "" {
			files++
		}
	}
	if s.Kind() == signals.Logins {
		files *= loginCost
	}
	return max(lookBudget/max(files, 1), window)
}

// parser returns the event of a line, if it has one, and whether it understands the line. at is a line's default time.
type parser func(line []byte, at time.Time) (e signals.Event, counts, known bool)

var errFormat = errors.New("its format is unknown")

func (s Source) parser() (parser, error) {
	if s.Kind() == signals.Requests {
		return s.accessParser()
	}
	return s.loginParser()
}

// Baseline returns what has worked steadily until now, and a description of each log that cannot be checked.
// It moves the sources to their ends.
func (r Reader) Baseline(ctx context.Context, sources []Source) (steady signals.Tallies, unchecked []string) {
	for i := range sources {
		s := &sources[i]
		var b signals.Baseline
		err := r.history(ctx, s, baselineFactor*budgetOf(*s, sources), b.Add)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			unchecked = append(unchecked, s.describe(err))
		}
		steady = append(steady, b.Steady()...)
	}
	return steady, unchecked
}

func (s Source) describe(err error) string {
	switch failed, ofFile := errors.AsType[*fs.PathError](err); {
	case ofFile:
		return fmt.Sprintf("%s: %v", s.File, failed.Err)
	case s.File != "":
		return fmt.Sprintf("%s: %v", s.File, err)
	case s.Unit != "":
		return fmt.Sprintf("the journal of %s: %v", s.Unit, err)
	}
	return fmt.Sprintf("the jobs of timers: %v", err)
}

func (r Reader) history(ctx context.Context, s *Source, budget int64, count func(signals.Event)) error {
	now := r.Now()
	switch s.At.Time = now; s.Kind() {
	case signals.Jobs:
		return r.jobHistory(ctx, s, count)
	case "":
		s.At.moveToEnd(s.File)
		return nil
	}
	parse, err := s.parser()
	if err != nil {
		return err
	}
	known := 0
	take := func(line []byte, at time.Time) {
		e, counts, understood := parse(line, at)
		if understood {
			known++
		}
		if counts && now.Sub(e.At) < historyAge {
			count(e)
		}
	}
	if s.File == "" {
		return r.journalTail(ctx, s, now.Add(-historyAge), take)
	}
	size, err := s.At.readTail(s.File, budget, func(line []byte) { take(line, now) })
	if err == nil && size > 0 && known == 0 {
		return errFormat
	}
	return err
}

// Skip passes over what the sources have logged during a change. The logs of errors keep their place from before it.
func (r Reader) Skip(ctx context.Context, sources []Source) {
	for i := range sources {
		switch s := &sources[i]; {
		case s.Kind() == "":
		case s.File != "":
			s.At.moveToEnd(s.File)
		case s.Kind() == signals.Jobs:
			s.At.Running, _ = r.describeJobs(ctx, s.At.Jobs) // without it, a run that has overlapped the change counts
			s.At.Time = r.Now()
		default:
			s.At.Time = r.Now()
		}
	}
}

// Follow counts what is new in the sources that have an open subject. A log that cannot be read has no events.
func (r Reader) Follow(ctx context.Context, sources []Source, open signals.Tallies, count func(signals.Event)) (err error) {
	for i := range sources {
		s := &sources[i]
		own := open.Where(func(t signals.Tally) bool { return t.Kind == s.Kind() && (s.Unit == "" || t.Unit == s.Unit) })
		if len(own) == 0 {
			continue
		}
		if failure := r.follow(ctx, s, own, budgetOf(*s, sources), count); failure != nil && !errors.Is(failure, fs.ErrNotExist) {
			err = errors.Join(err, errors.New(s.describe(failure)))
		}
	}
	return err
}

func (r Reader) follow(ctx context.Context, s *Source, open signals.Tallies, budget int64, count func(signals.Event)) error {
	if s.Kind() == signals.Jobs {
		return r.followJobs(ctx, s, open, count)
	}
	parse, err := s.parser()
	if err != nil {
		return nil // the baseline has reported it
	}
	take := func(line []byte, at time.Time) {
		if e, counts, _ := parse(line, at); counts {
			count(e)
		}
	}
	if s.File == "" {
		return r.followJournal(ctx, &s.At, s.matches(), func(rec record) { take([]byte(rec.Message), rec.time()) })
	}
	now := r.Now()
	return s.At.readNew(s.File, budget, func(line []byte) { take(line, now) })
}
