package crash

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/afloat-project/afloat/internal/base/ordering"
	"github.com/afloat-project/afloat/internal/base/safefile"
)

// Limits of a search for traces. Anybody may fill a folder that everybody may write
// to: so many names take seconds to read, and few disks have room for more.
const (
	maxDepth = 3
	maxNames = 10_000_000
	maxFiles = 512 // that are kept; EFI pstore cuts one dump into at most 99
)

// file is a file that a search has found.
type file struct {
	path    string
	written time.Time
}

// recent returns the files below dir that were written after a time and have a wanted name, newest first.
//
// Only what root put there counts. Many machines let everybody write into
// /var/crash, and there a user can move a file of root's from a folder of their own,
// but no directory that they cannot write to: so in such a folder only those count.
func recent(dir string, after time.Time, wanted func(name string) bool) ([]file, error) {
	s := search{after: after, wanted: wanted, left: maxNames}
	if err := s.walk(dir, 0, maxDepth); err != nil && len(s.found) == 0 {
		return nil, fmt.Errorf("search for crash logs: %w", err)
	}
	return newestFirst(s.found), nil
}

// newestFirst sorts files, and drops the oldest beyond maxFiles.
func newestFirst(files []file) []file {
	ordering.Sort(files, func(a, b file) int { return cmp.Or(b.written.Compare(a.written), cmp.Compare(a.path, b.path)) })
	return files[:min(len(files), maxFiles)]
}

// writtenAfter allows for the whole seconds of EFI and ERST records: a live patch can crash
// the kernel in the same second in which the agent notes that it loads it.
func writtenAfter(written, t time.Time) bool {
	return written.After(t) || written.Equal(t.Truncate(time.Second)) && !written.Equal(t)
}

type search struct {
	after  time.Time
	wanted func(name string) bool
	left   int
	disk   uint64 // of the folder where it began: a user may mount others below it
	found  []file
}

func (s *search) walk(dir string, flags, depth int) error {
	f, err := safefile.OpenFile(dir, os.O_RDONLY|syscall.O_DIRECTORY|flags, 0)
	if errors.Is(err, fs.ErrNotExist) { // no machine has them all
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if depth == maxDepth {
		s.disk = device(info)
	}
	for sure := closed(info); ; {
		entries, err := f.ReadDir(1024)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if s.left -= len(entries); s.left < 0 {
			return fmt.Errorf("%s has too many files to search", dir)
		}
		for _, e := range entries {
			if sure || e.IsDir() {
				s.look(filepath.Join(dir, e.Name()), e, sure, depth)
			}
		}
	}
}

// look takes one entry of a folder that only root can write to, or else is not sure.
// What cannot be read is passed over: it may be there for that.
func (s *search) look(path string, e fs.DirEntry, sure bool, depth int) {
	info, err := e.Info()
	switch {
	case err != nil || !ofRoot(info) || !sure && !closed(info) || device(info) != s.disk:
	case e.IsDir() && depth > 1:
		_ = s.walk(path, syscall.O_NOFOLLOW, depth-1)
	case info.Mode().IsRegular() && writtenAfter(info.ModTime(), s.after) && s.wanted(e.Name()):
		if s.found = append(s.found, file{path, info.ModTime()}); len(s.found) >= 2*maxFiles {
			s.found = newestFirst(s.found)
		}
	}
}

// ofRoot says that the owner is root or this process's own user.
func ofRoot(info fs.FileInfo) bool {
	st, ok := info.Sys().(*syscall.Stat_t)
	return ok && (st.Uid == 0 || int(st.Uid) == os.Geteuid())
}

func device(info fs.FileInfo) uint64 {
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		return uint64(st.Dev)
	}
	return 0
}

// closed says that nobody else can write to a folder.
func closed(info fs.FileInfo) bool {
	st, ok := info.Sys().(*syscall.Stat_t)
	group := ok && st.Gid != 0 && int(st.Gid) != os.Getegid() && st.Mode&syscall.S_IWGRP != 0
	return ofRoot(info) && !group && st.Mode&syscall.S_IWOTH == 0
}
