package statedir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"strconv"
	"syscall"

	"github.com/afloat-project/afloat/internal/base/problem"
)

// Owner runs root's work on a state directory with the rights of the user who owns it. The embedded
// store opens its files by path, so os.Root cannot keep it from following that user's links.
type Owner struct {
	dir      *os.File
	uid, gid int
}

// OwnerOf returns the owner of a directory. The caller closes it.
func OwnerOf(path string) (*Owner, error) {
	dir, err := os.OpenFile(path, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return nil, fmt.Errorf("open state directory: %w", err)
	}
	info, err := dir.Stat()
	if err != nil {
		return nil, errors.Join(err, dir.Close())
	}
	st := info.Sys().(*syscall.Stat_t)
	o := &Owner{dir: dir, uid: int(st.Uid), gid: int(st.Gid)}
	if o.Foreign() && o.gid == 0 { // "chown USER" leaves root's group, which the user is not in
		o.gid = primaryGroup(o.uid)
	}
	return o, nil
}

func primaryGroup(uid int) int {
	const nogroup = 65534
	if u, err := user.LookupId(strconv.Itoa(uid)); err == nil {
		if gid, err := strconv.Atoi(u.Gid); err == nil {
			return gid
		}
	}
	return nogroup
}

// Close ends the use of the paths that Do has passed on.
func (o *Owner) Close() { _ = o.dir.Close() }

// Foreign reports whether this process is root's, and the directory another user's.
func (o *Owner) Foreign() bool { return os.Geteuid() == 0 && o.uid != 0 }

// Do calls work with a path of the directory. If the owner is Foreign, the whole process has the owner's
// rights meanwhile. The real and saved IDs stay root's, so the owner can neither trace nor signal it.
func (o *Owner) Do(work func(path string) error) (err error) {
	path := o.dir.Name()
	if !o.Foreign() {
		return work(path)
	}
	gid := os.Getegid()
	groups, err := os.Getgroups()
	if err != nil {
		return err
	}
	defer func() {
		if failed := errors.Join(syscall.Seteuid(0), syscall.Setegid(gid), syscall.Setgroups(groups)); err == nil {
			err = failed
		}
	}()
	err = errors.Join(syscall.Setgroups(nil), syscall.Setegid(o.gid), syscall.Seteuid(o.uid))
	if err != nil {
		return problem.WithHint(fmt.Errorf("cannot act as uid %d, which owns %s: %w", o.uid, path, err), "run the command as that user")
	}
	if _, err := os.Stat(path); errors.Is(err, fs.ErrPermission) { // a parent is closed, as that of a container's volume is
		path = fmt.Sprintf("/proc/self/fd/%d", o.dir.Fd())
	}
	return work(path)
}

// Adopt gives root's files in the directory to a Foreign owner, so that Do can use them. It refuses
// FIFOs, on which the store would block.
func (o *Owner) Adopt() error {
	if !o.Foreign() {
		return nil
	}
	root, err := os.OpenRoot(o.dir.Name())
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()
	was, wasErr := o.dir.Stat()
	is, isErr := root.Stat(".")
	if wasErr != nil || isErr != nil || !os.SameFile(was, is) {
		return errors.Join(fmt.Errorf("the state directory %s was replaced", root.Name()), wasErr, isErr)
	}
	return fs.WalkDir(Files{root}, ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type()&(fs.ModeSocket|fs.ModeSymlink) == 0 {
			err = o.adoptFile(Files{root}, name)
		}
		if errors.Is(err, fs.ErrNotExist) { // a running server has removed it
			return nil
		}
		return err
	})
}

func (o *Owner) adoptFile(files Files, name string) error {
	f, info, err := files.open(name)
	if err != nil {
		return err
	}
	st := info.Sys().(*syscall.Stat_t)
	linked := !info.IsDir() && st.Nlink > 1 // a hard link may be to any file
	if st.Uid == 0 && !linked {
		err = f.Chown(o.uid, o.gid)
	}
	return errors.Join(err, f.Close())
}

// Files reads a directory that another user may change. It opens nothing outside it, and never waits for a FIFO.
type Files struct{ Root *os.Root }

// Open implements fs.FS for regular files and directories.
func (d Files) Open(name string) (fs.File, error) {
	f, _, err := d.open(name)
	if err != nil {
		return nil, err
	}
	return f, nil
}

func (d Files) open(name string) (*os.File, fs.FileInfo, error) {
	f, err := d.Root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, nil, err
	}
	info, err := f.Stat()
	if err == nil && !info.IsDir() && !info.Mode().IsRegular() {
		err = fmt.Errorf("%s is not a regular file or a directory", f.Name())
	}
	if err != nil {
		return nil, nil, errors.Join(err, f.Close())
	}
	return f, info, nil
}
