package probe

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/host/linktest"
	systemd "github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/signals"
)

// nextStart checks whether the running services would start with the files on disk. A service has one reading of its
// configuration test, and one of the link test for each program that uses an updated package.
//
// A link reading is named after its program. Its Target has the problems from before the update, one per line.
type nextStart struct{ *Host }

// anyUpdate is the Target of a configuration that every trial tests. The others are tested only if /etc has changed.
const anyUpdate = "always"

const (
	// baselineLimit is how long a test may take before an update. A slower one is left out of that run.
	baselineLimit = 10 * time.Second
	// maxPrograms bounds the link readings of one service, whose user can run any number of programs.
	maxPrograms = 16
)

// Find implements checker. Only a package update changes the files that a service starts with.
func (c nextStart) Find(ctx context.Context, q signals.Query) (signals.Readings, error) {
	if len(q.Installs) == 0 {
		return nil, nil
	}
	units, affected, links, err := c.survey(ctx, q.Installs)
	if err != nil {
		return nil, err
	}
	byHook, err := c.tester(q.Config).Testable(ctx, units)
	var found signals.Readings
	for _, unit := range slices.Sorted(maps.Keys(byHook)) {
		r := signals.Reading{Subject: signals.Subject{Kind: signals.NextStart, Unit: unit, Name: signals.Configuration}}
		if byHook[unit] || slices.Contains(affected, unit) || slices.Contains(q.Touched, unit) {
			r.Target = anyUpdate
		}
		found = append(found, r)
	}
	return append(found, links...), err
}

// survey returns the system's services, those of them that use some packages, and the link readings of those.
func (c nextStart) survey(ctx context.Context, packages []string) (units, affected []string, links signals.Readings, err error) {
	cache := &c.Host.survey
	cache.mu.Lock()
	defer cache.mu.Unlock()
	all, err := c.runningServices(ctx, false)
	isUpdated := func(name string) bool { return slices.Contains(packages, name) }
	for _, r := range all {
		if systemd.OfUser(r.Name) || r.Job {
			continue
		}
		units = append(units, r.Name)
		if s := r.describe(cache.owners, "", true); s.CauseOf(packages) != "" {
			affected = append(affected, r.Name)
		}
		room := maxPrograms
		for _, program := range slices.Sorted(maps.Keys(r.loaded)) {
			files := slices.Sorted(maps.Keys(r.loaded[program]))
			if room > 0 && r.loaded[program][program] && slices.ContainsFunc(packagesOf(cache.owners, files), isUpdated) {
				links = append(links, signals.Reading{Subject: signals.Subject{Kind: signals.NextStart, Unit: r.Name, Name: program}, Files: files})
				room--
			}
		}
	}
	return units, affected, links, err
}

// Read implements checker.
func (c nextStart) Read(ctx context.Context, q signals.Query, earlier signals.Readings) signals.Readings {
	var links signals.Readings
	var linking sync.WaitGroup
	linking.Go(func() {
		links = c.readLinks(ctx, q, earlier.Where(func(r signals.Reading) bool { return !r.OfConfiguration() }))
	})
	configurations := c.readConfigurations(ctx, q, earlier.Where(signals.Reading.OfConfiguration))
	linking.Wait()
	return append(configurations, links...)
}

func (c nextStart) readLinks(ctx context.Context, q signals.Query, earlier signals.Readings) (all signals.Readings) {
	if c.ReadOnly == nil {
		return nil
	}
	var programs []linktest.Program
	indexOf := func(r signals.Reading) int {
		return slices.IndexFunc(programs, func(p linktest.Program) bool { return p.Path == r.Name && slices.Equal(p.Mapped, r.Files) })
	}
	for _, r := range earlier {
		if indexOf(r) < 0 {
			programs = append(programs, linktest.Program{Path: r.Name, Mapped: r.Files})
		}
	}
	results, _ := linktest.Test(ctx, c.ReadOnly, programs) // after an error, none is judged
	for _, r := range earlier {
		all = append(all, linkReading(r, results[indexOf(r)], q.Began.IsZero()))
	}
	return all
}

func linkReading(r signals.Reading, result linktest.Result, baseline bool) signals.Reading {
	const named, maxDetail = 2, 350
	unfitBaseline := baseline && !result.Comparable()
	if !result.Judged || unfitBaseline {
		return r.With(signals.Unknown, "")
	}
	if baseline {
		r.Target = strings.Join(result.Problems, "\n")
	}
	added := result.Since(strings.Split(r.Target, "\n"))
	if len(added) == 0 {
		return r.With(signals.Works, "")
	}
	detail := humanize.List(added, named, len(added))
	return r.With(signals.Fails, strings.ToValidUTF8(detail[:min(len(detail), maxDetail)], ""))
}

// readConfigurations leaves out what the update cannot have changed. It does not test the services of Query.Touched
// before an update, because that begins only if none of them fails.
func (c nextStart) readConfigurations(ctx context.Context, q signals.Query, earlier signals.Readings) (all signals.Readings) {
	if len(earlier) == 0 {
		return nil
	}
	baseline := q.Began.IsZero()
	if baseline {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, baselineLimit)
		defer cancel()
	}
	processes, _ := systemd.Processes(c.Root) // without them, nothing is tested
	settingsChanged := sync.OnceValue(func() bool { return c.changedSettings(q.Began) })
	var units []string
	for _, r := range earlier {
		switch {
		case len(processes[r.Unit]) == 0: // a test may need its service
		case baseline && slices.Contains(q.Touched, r.Unit):
			all = append(all, r.With(signals.Works, ""))
		case baseline, r.Target == anyUpdate, settingsChanged():
			units = append(units, r.Unit)
		}
	}
	results := c.tester(q.Config).Examine(ctx, units, q.Touched)
	for _, r := range earlier.Where(func(r signals.Reading) bool { return slices.Contains(units, r.Unit) }) {
		switch result := results[r.Unit]; {
		case result.Failure != "":
			all = append(all, r.With(signals.Fails, result.Failure))
		case result.Passed:
			all = append(all, r.With(signals.Works, ""))
		default:
			all = append(all, r.With(signals.Unknown, ""))
		}
	}
	return all
}

// changedSettings reports whether one of root's files or directories below /etc has changed since a time. It opens no file.
func (h *Host) changedSettings(since time.Time) bool {
	const maxFiles = 50000
	etc, seen := filepath.Join(h.Root, "etc"), 0
	errChanged := errors.New("changed")
	return filepath.WalkDir(etc, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == etc || entry.Name() == "ld.so.cache" { // each update of a library replaces that file
			return nil
		}
		info, err := entry.Info()
		if err != nil {
			return nil
		}
		stat, ok := info.Sys().(*syscall.Stat_t)
		changed := ok && int(stat.Uid) == os.Geteuid() && !time.Unix(stat.Ctim.Unix()).Before(since.Add(-time.Second))
		if seen++; changed || seen > maxFiles {
			return errChanged
		}
		return nil
	}) != nil
}
