package safefile

import (
	"errors"
	"io/fs"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/input"
)

// OfKernel is Bytes for a file in /proc or /sys whose path has no link that a user controls, such as /proc/PID/root.
// Only the kernel makes files there, so it needs no walk: it takes four system calls in place of about twenty.
func OfKernel(path string, limit int) ([]byte, error) {
	fd, err := retried(func() (int, error) {
		return unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC|unix.O_NONBLOCK|unix.O_NOCTTY, 0)
	})
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	defer func() { _ = unix.Close(fd) }() // nothing was written
	var data []byte
	var page [4096]byte
	for len(data) <= limit {
		n, err := retried(func() (int, error) { return unix.Read(fd, page[:]) })
		if err != nil {
			return nil, &fs.PathError{Op: "read", Path: path, Err: err}
		}
		if n == 0 {
			return data, nil
		}
		data = append(data, page[:n]...)
	}
	return nil, &input.TooLargeError{Name: path, Limit: int64(limit)}
}

func retried(call func() (int, error)) (int, error) {
	for {
		if n, err := call(); !errors.Is(err, unix.EINTR) {
			return n, err
		}
	}
}
