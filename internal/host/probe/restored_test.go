package probe

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// trackedLibrary is a host whose package lib has one mapped file.
type trackedLibrary struct {
	*Host
	t *testing.T
}

const trackedPath = "/usr/lib/libshop.so"

func newTrackedLibrary(t *testing.T) trackedLibrary {
	l := trackedLibrary{&Host{Root: t.TempDir()}, t}
	l.KeepIn(t.TempDir())
	l.survey.owners, l.survey.installed, l.survey.inodes = map[string][]string{trackedPath: {"lib"}}, map[string]time.Time{}, map[string]bool{}
	if err := errors.Join(os.MkdirAll(filepath.Join(l.Root, "usr/lib"), 0o755), l.unpack("1")); err != nil {
		t.Fatal(err)
	}
	return l
}

func (l trackedLibrary) unpack(version string) error {
	path := filepath.Join(l.Root, trackedPath)
	return errors.Join(os.WriteFile(path+".new", []byte(version), 0o644), os.Rename(path+".new", path))
}

func (l trackedLibrary) change(version string, undo bool) {
	if err := l.TrackChange([]string{"lib"}, undo, func() error { return l.unpack(version) }); err != nil {
		l.t.Fatal(err)
	}
}

// start returns whether a process that starts now is stale at a later time.
func (l trackedLibrary) start() (stale func() bool) {
	file, err := os.Open(filepath.Join(l.Root, trackedPath))
	if err != nil {
		l.t.Fatal(err)
	}
	l.t.Cleanup(func() { file.Close() })
	inode, _ := identityOf(file.Name())
	l.survey.inodes[inode] = true
	return func() bool {
		return l.replaced("/no/process", fmt.Sprintf("0-1 r-xp 0 8:1 %s %s (deleted)\n", inode, trackedPath), time.Now().Add(time.Minute)) != ""
	}
}

func TestAnUndoMakesTheOldCodeCurrentAgain(t *testing.T) {
	l := newTrackedLibrary(t)
	old := l.start()
	l.change("2", false)
	updated := l.start()
	if !old() {
		t.Error("an update has left a process current")
	}
	for range 2 {
		if l.change("1", true); old() || !updated() {
			t.Errorf("after an undo, the old process is stale: %t, and the updated one: %t", old(), updated())
		}
		if l.change("2", false); !old() {
			t.Error("a second installation has left a process current")
		}
	}
	if l.change("repaired 1", true); !old() {
		t.Error("other content counts as the old one")
	}
}

func TestAnUndoTakesBackThePackagesTime(t *testing.T) {
	l := newTrackedLibrary(t)
	before := time.Now().Add(-time.Hour)
	l.survey.installed["lib"] = before
	l.change("2", false)
	meanwhile := time.Now()
	l.change("1", true)
	code, _ := l.restored.load()
	undone := code.Packages["lib"].Undoing
	for name, c := range map[string]struct{ installed, started, want time.Time }{
		"it has run all the time":      {undone, before, before},
		"it has started meanwhile":     {undone, meanwhile, undone},
		"someone has updated it since": {undone.Add(time.Hour), before, undone.Add(time.Hour)},
	} {
		if got := code.withoutAbsences(map[string]time.Time{"lib": c.installed}, c.started)["lib"]; !got.Equal(c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestOnlyChangedSettingsRepeatAnUnaffectedTest(t *testing.T) {
	h := &Host{Root: t.TempDir()}
	etc := filepath.Join(h.Root, "etc")
	began := time.Now()
	if err := errors.Join(os.Mkdir(etc, 0o755), os.WriteFile(filepath.Join(etc, "ld.so.cache"), nil, 0o644)); err != nil || h.changedSettings(began) {
		t.Errorf("the loader's cache counts as a setting (%v)", err)
	}
	if err := os.WriteFile(filepath.Join(etc, "shop.conf"), nil, 0o644); err != nil || !h.changedSettings(began) || h.changedSettings(began.Add(time.Hour)) {
		t.Errorf("a new file does not count, or an old one does (%v)", err)
	}
}
