package subprocess

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// runDetached gives the program files in memory for its output, because a pipe would break when this process ends.
func (c Command) runDetached(ctx context.Context) (Output, error) {
	stdout, errOut := memoryFile()
	stderr, errErr := memoryFile()
	defer func() { _, _ = stdout.Close(), stderr.Close() }()
	if err := errors.Join(errOut, errErr); err != nil {
		return Output{}, StartError{err}
	}
	cmd := c.command(context.WithoutCancel(ctx), stdout, stderr)
	if err := cmd.Start(); err != nil {
		return Output{}, StartError{err}
	}
	done := make(chan error, 1)
	go func() { done <- cmd.Wait() }()
	select {
	case <-ctx.Done():
		return Output{}, context.Cause(ctx)
	case err := <-done:
		seal(stdout)
		seal(stderr)
		return Output{tail(stdout, int64(c.Limit)), tail(stderr, int64(c.Limit))}, err
	}
}

func memoryFile() (*os.File, error) {
	fd, err := unix.MemfdCreate("afloat-output", unix.MFD_CLOEXEC|unix.MFD_ALLOW_SEALING)
	if err != nil {
		return nil, fmt.Errorf("create a file for the output: %w", err)
	}
	f := os.NewFile(uintptr(fd), "output")
	_, err = unix.FcntlInt(uintptr(fd), unix.F_SETFL, unix.O_APPEND) // scripts reopen and truncate /dev/stderr
	return f, err
}

// seal keeps a daemon that has inherited the file from filling the memory. Its writes fail without a signal.
func seal(f *os.File) {
	_, _ = unix.FcntlInt(f.Fd(), unix.F_ADD_SEALS, unix.F_SEAL_GROW) // the output is complete in any case
}

// tail returns the last bytes of a file.
func tail(f *os.File, limit int64) string {
	info, err := f.Stat()
	if err != nil {
		return ""
	}
	data, _ := io.ReadAll(io.NewSectionReader(f, max(0, info.Size()-limit), limit)) // reading memory does not fail
	return string(data)
}
