// Package scriptlog records when the scripts of each package may have run during an installation.
//
// systemd does not record who has asked it to stop a service, so the time of the stop has to tell. The logs of dpkg
// and dnf name each package when its turn comes, but only in whole seconds of local time. So this package follows the
// log while it grows, and uses its own clock.
package scriptlog

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// The values of Span.Package that name no package.
const (
	// Unknown stands for any script. The log says nothing about that time.
	Unknown = "?"
	// Closing stands for the scripts that rpm runs after the last package of a transaction.
	Closing = "*"
)

// Span is a time in which the scripts or triggers of a package may have run. A zero To leaves it open.
type Span struct {
	Package  string
	From, To time.Time
}

// Timeline has the spans of one or more installations, oldest first. No script has run between them.
type Timeline []Span

// Then returns the timeline with that of a later installation.
func (t Timeline) Then(later Timeline) Timeline {
	t = slices.Clone(t)
	if n := len(t); n > 0 && len(later) > 0 && t[n-1].To.IsZero() {
		t[n-1].To = later[0].From
	}
	return append(t, later...)
}

// At returns the packages whose scripts may have run at a moment. Before the first span, that is Unknown.
func (t Timeline) At(moment time.Time) (names []string) {
	if len(t) == 0 || moment.Before(t[0].From) {
		return []string{Unknown}
	}
	for _, s := range t {
		ended := !s.To.IsZero() && moment.After(s.To)
		if !moment.Before(s.From) && !ended {
			names = append(names, s.Package)
		}
	}
	return names
}

// Packages returns all that have had their turn, also only for a trigger.
func (t Timeline) Packages() (names []string) {
	for _, s := range t {
		if s.Package != Unknown && s.Package != Closing {
			names = append(names, s.Package)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

const (
	// interval is by how much a span may exceed the real one at each end. A busy host widens it further.
	interval = 20 * time.Millisecond
	// maxGrowth limits what is read during one installation, in bytes.
	maxGrowth = 16 << 20
)

// Record runs an installation on the host whose files are below root, and returns its timeline and its error.
// If the log is turned off, replaced or not root's, the whole time is Unknown.
func Record(root string, format packages.Format, install func() error) (Timeline, error) {
	d := dialectOf(format)
	began := time.Now()
	f := &follower{path: filepath.Join(root, d.log), recorder: newRecorder(d, began)}
	f.skipOldLines()
	done, followed := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(followed)
		f.followUntil(done)
	}()
	err := install()
	close(done)
	<-followed

	f.read()
	ended := time.Now()
	timeline := f.end(ended)
	if f.lost {
		timeline = Timeline{{Unknown, began, ended}}
	}
	if err != nil { // the package manager of an earlier agent process may still hold the lock
		timeline = append(timeline, Span{Package: Unknown, From: ended})
	}
	return timeline, err
}

// follower reads the lines that are appended to a log.
type follower struct {
	*recorder
	path string
	// file is nil until the log exists. start is its size at the beginning, and offset the end of the last whole line.
	file          fs.FileInfo
	start, offset int64
	// lost is set once lines may have been missed.
	lost bool
}

func (f *follower) skipOldLines() {
	if info, err := os.Stat(f.path); err == nil {
		f.file, f.start, f.offset = info, info.Size(), info.Size()
	}
}

func (f *follower) followUntil(done <-chan struct{}) {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for !f.lost {
		select {
		case <-done:
			return
		case <-tick.C:
			f.read()
		}
	}
}

func (f *follower) read() {
	began := time.Now()
	text, err := f.newText()
	if err != nil {
		f.lost = true
		return
	}
	whole := text[:bytes.LastIndexByte(text, '\n')+1]
	f.offset += int64(len(whole))
	f.add(string(whole), began, time.Now())
}

var errUnusable = errors.New("the log was replaced, has grown too much, or is open to other users")

func (f *follower) newText() ([]byte, error) {
	log, err := safefile.Open(f.path)
	if errors.Is(err, fs.ErrNotExist) && f.file == nil {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer log.Close()
	info, err := log.Stat()
	if err != nil {
		return nil, err
	}
	rotated := f.file != nil && (!os.SameFile(f.file, info) || info.Size() < f.offset)
	if rotated || info.Size()-f.start > maxGrowth || !isPrivate(info) {
		return nil, errUnusable
	}
	f.file = info
	return io.ReadAll(io.NewSectionReader(log, f.offset, info.Size()-f.offset))
}

// isPrivate reports whether no other user can write to a file. Its directory may be shared, as /var/log is on Ubuntu.
func isPrivate(info fs.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && int(stat.Uid) == os.Geteuid() && info.Mode()&0o022 == 0
}
