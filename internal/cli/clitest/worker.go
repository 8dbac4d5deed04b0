package clitest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// workerName is the name under which a test program runs afloat's commands one after the other.
const workerName = "afloat-worker"

// firstEnv is the environment with which this process and its workers start.
var firstEnv = os.Environ()

// firstStderr is the standard error from before the tests. testing.M.Run replaces os.Stderr while the pool already serves.
var firstStderr = os.Stderr

// worker is the test's end of a process that serves calls.
type worker struct {
	process *exec.Cmd
	conn    *net.UnixConn
	served  int
}

// connOf takes over a socket.
func connOf(fd int) (*net.UnixConn, error) {
	file := os.NewFile(uintptr(fd), "calls")
	defer file.Close()
	conn, err := net.FileConn(file)
	if err != nil {
		return nil, err
	}
	return conn.(*net.UnixConn), nil
}

func startWorker(program string) (*worker, error) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_SEQPACKET|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	theirs := os.NewFile(uintptr(pair[1]), "calls")
	defer theirs.Close()
	conn, err := connOf(pair[0])
	if err != nil {
		return nil, err
	}
	process := &exec.Cmd{Path: program, Args: []string{workerName}, Env: firstEnv, Stderr: firstStderr, ExtraFiles: []*os.File{theirs}}
	if err := process.Start(); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return &worker{process: process, conn: conn}, nil
}

// stop ends a worker that is idle or has failed.
func (w *worker) stop() error { return errors.Join(w.conn.Close(), w.process.Wait()) }

// errBrokenPipe is the end of a call whose reader has left, as in "afloat audit | head -1".
var errBrokenPipe = errors.New("the worker has ended with SIGPIPE")

// run returns the call's exit code. After an error, the worker has ended.
func (w *worker) run(ctx context.Context, c call) (int, error) {
	keepAlive := context.AfterFunc(ctx, func() { _ = w.process.Process.Kill() }) // it may have ended
	var code [1]byte
	err := c.send(w.conn)
	if err == nil {
		_, err = w.conn.Read(code[:])
	}
	if alive := keepAlive(); alive && err == nil {
		w.served++
		return int(code[0]), nil
	}
	cause := errors.Join(ctx.Err(), err, w.stop()).Error() // as text, or the worker's exit code would count as the command's
	if status, _ := w.process.ProcessState.Sys().(syscall.WaitStatus); status.Signal() == syscall.SIGPIPE {
		return 0, errBrokenPipe
	}
	return 0, fmt.Errorf("the worker has ended during %q: %s", c.args, cause)
}

// ServeIfWorker never returns in a worker, where it runs main for each call. TestMain must call it first.
func ServeIfWorker(main func() int) {
	if os.Args[0] != workerName {
		return
	}
	if err := serve(main); !errors.Is(err, io.EOF) {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

func serve(main func() int) error {
	conn, err := connOf(3)
	if err != nil {
		return err
	}
	idle := call{files: make([]int, 3)}
	if idle.dir, err = os.Getwd(); err != nil {
		return err
	}
	for fd := range idle.files {
		if idle.files[fd], err = unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0); err != nil {
			return err
		}
	}
	buffer := make([]byte, maxMessage)
	for {
		c, err := receive(conn, buffer)
		if err != nil {
			return err
		}
		if err := errors.Join(c.enter(), c.close()); err != nil {
			return err
		}
		code := main()
		if err := idle.enter(); err != nil {
			return err
		}
		if _, err := conn.Write([]byte{byte(code)}); err != nil {
			return err
		}
	}
}

// enter gives this process the call's arguments, environment, standard files and directory.
func (c call) enter() (err error) {
	os.Args = c.args
	os.Clearenv()
	for _, variable := range c.env {
		name, value, _ := strings.Cut(variable, "=")
		err = errors.Join(err, os.Setenv(name, value))
	}
	for standard, fd := range c.files {
		err = errors.Join(err, unix.Dup3(fd, standard, 0))
	}
	if c.dir != "" {
		err = errors.Join(err, os.Chdir(c.dir))
	}
	return err
}
