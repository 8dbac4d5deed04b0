package safefile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// maxLinks is the kernel's limit of symbolic links in one path.
const maxLinks = 40

// walk resolves a path one name at a time. Each step starts from an open directory, so a rename by
// another user cannot redirect it. os.Root does the same, but follows any user's relative links and
// nobody's absolute ones. openat2(2) is missing on RHEL 8, and blocked in the agent's sandbox.
type walk struct {
	users []uint32 // trusted besides root and this process's user

	// The file that was reached last. path is "" while none is open.
	fd   int
	path string
	stat unix.Stat_t
	// shared is set if other users can write to it.
	shared bool

	// foreign names the first file on the way that another user controls, or is nil.
	foreign error
	// planted is set if another user could have put the last file where it is.
	planted bool
	// parentOwner owns the directory of the last file.
	parentOwner uint32
}

// open returns the descriptor for OpenFile.
func open(path string, flag int, perm fs.FileMode) (int, error) {
	var w walk
	err := w.resolve(path, flag&^unix.O_TRUNC, perm)
	if err == nil && w.planted {
		err = w.checkPlanted(flag)
	}
	if err == nil && flag&unix.O_TRUNC != 0 && w.is(unix.S_IFREG) {
		err = unix.Ftruncate(w.fd, 0)
	}
	if err != nil {
		w.close()
		return -1, err
	}
	return w.fd, nil
}

// checkPlanted refuses the files with which a user could block this process, or lead it to another user's data.
func (w *walk) checkPlanted(flag int) error {
	ownFile := w.stat.Uid == w.parentOwner && w.stat.Uid != 0
	switch {
	case w.is(unix.S_IFDIR):
	case !w.is(unix.S_IFREG) && flag&unix.O_PATH == 0:
		return fmt.Errorf("not a regular file, and %w", ErrForeign)
	case w.stat.Nlink > 1 && !ownFile:
		return fmt.Errorf("a hard link, and %w", ErrForeign)
	}
	return nil
}

func (w *walk) is(kind uint32) bool { return w.stat.Mode&unix.S_IFMT == kind }

func (w *walk) close() {
	if w.path != "" {
		_ = unix.Close(w.fd) // nothing was written
	}
}

// resolve walks to a file, and opens it with flag.
func (w *walk) resolve(path string, flag int, perm fs.FileMode) error {
	if path == "" {
		return unix.ENOENT
	}
	if !filepath.IsAbs(path) {
		dir, err := unix.Getwd()
		if err != nil {
			return err
		}
		path = dir + "/" + path
	}
	links := 0
	for names := namesOf(path); len(names) > 0; {
		name, how := names[0], flag
		names = names[1:]
		if len(names) > 0 {
			how = unix.O_PATH | unix.O_DIRECTORY
		}
		err := w.enter(name, how|unix.O_NOFOLLOW, perm)
		mayBeLink := errors.Is(err, unix.ELOOP) || errors.Is(err, unix.ENOTDIR)
		if mayBeLink && how&unix.O_NOFOLLOW == 0 && links < maxLinks {
			var target []string
			target, err = w.follow(name, how, perm)
			names, links = slices.Concat(target, names), links+1
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// namesOf splits a path. The first name of an absolute one is "/".
func namesOf(path string) []string {
	names := strings.FieldsFunc(path, func(c rune) bool { return c == '/' })
	if filepath.IsAbs(path) {
		return slices.Insert(names, 0, "/")
	}
	return names
}

// enter opens a name in the current directory, and makes it the current file.
func (w *walk) enter(name string, flag int, perm fs.FileMode) error {
	fd, err := -1, error(unix.EINTR)
	for errors.Is(err, unix.EINTR) {
		fd, err = unix.Openat(w.fd, name, flag|unix.O_CLOEXEC|unix.O_NONBLOCK|unix.O_NOCTTY, uint32(perm.Perm()))
	}
	if err != nil {
		return err
	}
	var stat unix.Stat_t
	err = unix.Fstat(fd, &stat)
	if err == nil && stat.Mode&unix.S_IFMT == unix.S_IFLNK { // O_PATH opens the link itself
		err = unix.ELOOP
	}
	if err != nil {
		_ = unix.Close(fd)
		return err
	}
	w.close()
	if name != "/" {
		name = filepath.Join(w.path, name)
	}
	w.planted, w.parentOwner = w.foreign != nil || w.addedByOthers(stat), w.stat.Uid
	w.fd, w.path, w.stat = fd, name, stat
	w.judge()
	return nil
}

// follow returns the names to which a link in the current directory leads. The kernel follows
// the links of /proc, because their text is no path: /proc/1/root reads "/" in any namespace.
func (w *walk) follow(name string, flag int, perm fs.FileMode) ([]string, error) {
	var link unix.Stat_t
	if err := unix.Fstatat(w.fd, name, &link, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return nil, err
	}
	path := filepath.Join(w.path, name)
	switch {
	case link.Mode&unix.S_IFMT != unix.S_IFLNK:
		return nil, unix.ENOTDIR
	case w.foreign != nil:
		return nil, fmt.Errorf("refusing the link %s: %w", path, w.foreign)
	case w.addedByOthers(link):
		return nil, fmt.Errorf("refusing the link %s: %w", path, ErrForeign)
	case w.filesystem() == unix.PROC_SUPER_MAGIC:
		return nil, w.enter(name, flag, perm)
	}
	target, err := os.Readlink(path) // the path is trusted
	return namesOf(target), err
}
