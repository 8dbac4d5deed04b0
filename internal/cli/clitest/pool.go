// Package clitest runs afloat's short commands for tests. Starting the program takes several times
// as long as most commands do, and the tests run thousands, so a worker process runs one after the
// other. Servers, builds and commands on a terminal still get their own process.
package clitest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

const (
	// EnvSocket names the pool's socket for the relay. Without it, every command gets its own process.
	EnvSocket = "AFLOAT_TEST_WORKERS"
	// maxCalls bounds a worker's memory: cobra keeps each flag that has a completion until the process ends.
	maxCalls = 200
	// failed is the relay's exit code if the worker has failed. afloat does not use it.
	failed = 125
)

// Pool has the workers of a test program.
type Pool struct {
	// Dir has the relay under the name afloat, for a test to put on PATH.
	Dir string

	program  string
	listener *net.UnixListener
	relays   sync.WaitGroup

	mu   sync.Mutex
	idle []*worker
}

// Open builds the relay and serves it. program is the test program under the name afloat.
func Open(program string) (_ *Pool, err error) {
	p := &Pool{program: program}
	if p.Dir, err = os.MkdirTemp("", "afloat-relay-"); err != nil {
		return nil, err
	}
	relay := filepath.Join(p.Dir, "afloat")
	build := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-s", "-o", relay, "github.com/afloat-project/afloat/internal/cli/clitest/relay")
	build.Stderr = os.Stderr
	if err = errors.Join(build.Run(), os.Symlink(program, relay+".real")); err == nil {
		p.listener, err = net.ListenUnix("unixpacket", &net.UnixAddr{Name: p.Socket()})
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("set up the relay: %w", err), os.RemoveAll(p.Dir))
	}
	p.relays.Go(p.accept)
	return p, nil
}

// Socket returns the value for EnvSocket.
func (p *Pool) Socket() string { return filepath.Join(p.Dir, "sock") }

// Close waits for the calls under way, and ends the workers.
func (p *Pool) Close() error {
	err := p.listener.Close()
	p.relays.Wait()
	for _, w := range p.idle {
		err = errors.Join(err, w.stop())
	}
	return errors.Join(err, os.RemoveAll(p.Dir))
}

func (p *Pool) take() (*worker, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.idle) == 0 {
		return startWorker(p.program)
	}
	w := p.idle[len(p.idle)-1]
	p.idle = p.idle[:len(p.idle)-1]
	return w, nil
}

func (p *Pool) run(ctx context.Context, c call) (int, error) {
	w, err := p.take()
	if err != nil {
		return 0, err
	}
	code, err := w.run(ctx, c)
	if err != nil {
		return 0, err
	}
	if w.served == maxCalls {
		return code, w.stop()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle = append(p.idle, w)
	return code, nil
}

func (p *Pool) accept() {
	for {
		conn, err := p.listener.AcceptUnix()
		if err != nil {
			return
		}
		p.relays.Go(func() {
			defer conn.Close()
			if err := p.answer(conn); err != nil {
				fmt.Fprintln(firstStderr, "clitest:", err)
			}
		})
	}
}

var buffers = sync.Pool{New: func() any { return new([maxMessage]byte) }}

// answer serves a relay. If the relay is killed meanwhile, so is its worker.
func (p *Pool) answer(conn *net.UnixConn) error {
	buffer := buffers.Get().(*[maxMessage]byte)
	c, err := receive(conn, buffer[:])
	buffers.Put(buffer)
	if err != nil {
		return err
	}
	var served, code byte
	if !c.needsProcess() {
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		p.relays.Go(func() {
			_, _ = conn.Read(make([]byte, 1)) // it only returns when the connection ends
			cancel()
		})
		served, code = 1, p.runRelayed(ctx, c)
	}
	closeErr := c.close()
	_, err = conn.Write([]byte{served, code})
	return errors.Join(closeErr, err)
}

// runRelayed returns the exit code as a shell reports it.
func (p *Pool) runRelayed(ctx context.Context, c call) byte {
	code, err := p.run(ctx, c)
	if errors.Is(err, errBrokenPipe) {
		return 128 + byte(syscall.SIGPIPE)
	}
	if err != nil {
		fmt.Fprintln(firstStderr, "clitest:", err)
		return failed
	}
	return byte(code)
}

// ExitStatus is the failure of a command that a worker has run.
type ExitStatus int

func (s ExitStatus) Error() string { return fmt.Sprint("exit status ", int(s)) }

// ExitCode is that of exec.ExitError.
func (s ExitStatus) ExitCode() int { return int(s) }

// Run stands for cmd.Run without a relay, if cmd has no input and amounts to afloat's arguments args.
func (p *Pool) Run(ctx context.Context, cmd *exec.Cmd, args []string) error {
	c := call{args: args, env: cmd.Environ(), dir: cmd.Dir}
	if c.needsProcess() {
		return cmd.Run()
	}
	var files [3]*os.File
	for i := range files {
		fd, err := unix.MemfdCreate("standard", unix.MFD_CLOEXEC)
		if err != nil {
			return err
		}
		files[i], c.files = os.NewFile(uintptr(fd), "standard"), append(c.files, fd)
		defer files[i].Close()
	}
	if cmd.Stdout == cmd.Stderr {
		c.files[2] = c.files[1]
	}
	code, err := p.run(ctx, c)
	_, outErr := io.Copy(cmd.Stdout, io.NewSectionReader(files[1], 0, math.MaxInt64))
	_, errErr := io.Copy(cmd.Stderr, io.NewSectionReader(files[2], 0, math.MaxInt64))
	if err := errors.Join(err, outErr, errErr); err != nil || code == 0 {
		return err
	}
	return ExitStatus(code)
}
