// Package safefile opens files for a privileged process, on a host where other users control parts
// of the file system.
//
// A path is trusted if only root and this process's user can change where it leads. A symbolic link
// is followed, and a device or FIFO is opened, only at a trusted path. Regular files and directories
// are opened anywhere, so their content may still be another user's: Trusted tells.
package safefile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/input"
)

// ErrForeign means that another user controls a path.
var ErrForeign = errors.New("another user controls it")

// maxRead is the size limit of ReadFile, in bytes.
const maxRead = 1 << 30

// Open is os.Open under the package's rules.
func Open(path string) (*os.File, error) { return OpenFile(path, os.O_RDONLY, 0) }

// OpenFile is os.OpenFile under the package's rules. It never waits for a FIFO's peer or a lease.
func OpenFile(path string, flag int, perm fs.FileMode) (*os.File, error) {
	fd, err := open(path, flag, perm)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	return os.NewFile(uintptr(fd), path), nil
}

// Pinned calls use with a name for path that no other user can redirect meanwhile. It is for the
// calls that take only a name, such as connecting to a socket.
func Pinned(path string, use func(pinned string) error) error {
	if !errors.Is(Trusted(path), ErrForeign) {
		return use(path)
	}
	f, err := OpenFile(path, unix.O_PATH, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := use(fmt.Sprint("/proc/self/fd/", f.Fd())); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// Trusted returns an error unless only root, this process's user and the given users can change
// the file at path, or put another in its place. The error wraps ErrForeign if someone else can,
// also for a missing file that they could create.
func Trusted(path string, users ...uint32) error {
	w := walk{users: users}
	defer w.close()
	err := w.resolve(path, unix.O_PATH, 0)
	switch {
	case w.foreign != nil:
		return w.foreign
	case w.shared:
		return w.writableByOthers()
	case err == nil && w.planted:
		err = w.checkPlanted(unix.O_PATH)
	}
	if err != nil {
		return &fs.PathError{Op: "check", Path: path, Err: err}
	}
	return nil
}

// ReadFile is os.ReadFile under the package's rules.
func ReadFile(path string) ([]byte, error) { return Bytes(path, maxRead) }

// Bytes is input.Bytes under the package's rules.
func Bytes(path string, limit int64) ([]byte, error) {
	f, err := Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return input.BytesOf(f, limit)
}

// Text is input.Text under the package's rules.
func Text(path string, limit int64) ([]byte, error) {
	f, err := Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return input.TextFrom(f, path, limit)
}

// Tail returns the last whole records of a file, at most limit of them. Each has size bytes.
func Tail(path string, size, limit int64) ([]byte, error) {
	f, err := Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	all := info.Size() / size
	n := min(all, limit)
	return io.ReadAll(io.NewSectionReader(f, (all-n)*size, n*size))
}

// Names returns some of the names in a directory, at most limit, in no order.
func Names(dir string, limit int) ([]string, error) {
	f, err := OpenFile(dir, os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	names, err := f.Readdirnames(limit)
	if errors.Is(err, io.EOF) {
		return nil, nil
	}
	return names, err
}
