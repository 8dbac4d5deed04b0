// Package filelock takes exclusive locks between processes. A lock ends when its file
// is closed, and so at the latest with the process.
package filelock

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/wait"
)

// Open creates the file if necessary and locks it. It waits for another holder until
// ctx ends, and then returns ctx's cause.
func Open(ctx context.Context, path string, mode fs.FileMode) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, mode)
	if err != nil {
		return nil, err
	}
	return f, Lock(ctx, f)
}

// Lock is Open for a file that is open already. It closes the file if it fails.
func Lock(ctx context.Context, f *os.File) error {
	for range wait.Poll(ctx, 20*time.Millisecond) {
		switch err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); {
		case err == nil:
			return nil
		case !errors.Is(err, unix.EWOULDBLOCK) && !errors.Is(err, unix.EINTR):
			return errors.Join(&fs.PathError{Op: "flock", Path: f.Name(), Err: err}, f.Close())
		}
	}
	return errors.Join(context.Cause(ctx), f.Close())
}
