package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// lockDescriptor is the runner's lock, as the supervisor inherits it.
const lockDescriptor = 3

// supervise runs a script, ends all processes that it leaves, and removes its temporary files.
// The script writes to standard error. Standard output gets the CPU time of all its processes.
//
// Labs detach their guests and servers, so a process group does not contain them. As a subreaper,
// this process becomes their parent, and it signals no process that the script did not start.
func supervise(ctx context.Context, script string, grace time.Duration) error {
	unix.CloseOnExec(lockDescriptor)
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("become a subreaper: %w", err)
	}
	scratch, err := makeScratch()
	if err != nil {
		return err
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	cpuTime := countCPUTime()
	cmd := exec.Command("bash", "-eo", "pipefail", "-c", script)
	cmd.Env = append(os.Environ(), "TMPDIR="+scratch)
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = os.Stderr, os.Stderr, &unix.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		return errors.Join(err, removeScratch(scratch))
	}
	exited, empty := make(chan error, 1), make(chan struct{})
	go reap(cmd.Process.Pid, exited, empty)
	select {
	case err = <-exited:
	case <-ctx.Done():
		err = errors.New("interrupted")
		_ = unix.Kill(-cmd.Process.Pid, unix.SIGTERM) // it may have just exited
	}
	if err != nil {
		closedWithin(empty, grace) // the lab of a test that has died takes itself down
	}
	err = errors.Join(err, thawImages(scratch), endChildren(empty, grace), removeScratch(scratch))
	fmt.Print(cpuTime())
	return err
}

// reap collects all children. It sends the outcome of the shell, and closes empty when none is left.
func reap(shell int, exited chan<- error, empty chan<- struct{}) {
	defer close(empty)
	for {
		var status unix.WaitStatus
		pid, err := unix.Wait4(-1, &status, 0, nil)
		switch {
		case errors.Is(err, unix.ECHILD):
			return
		case pid != shell:
		case status.Signaled():
			exited <- fmt.Errorf("signal: %s", status.Signal())
		case status.ExitStatus() != 0:
			exited <- fmt.Errorf("exit status %d", status.ExitStatus())
		default:
			exited <- nil
		}
	}
}

func endChildren(empty <-chan struct{}, grace time.Duration) error {
	signalChildren(unix.SIGTERM)
	closedWithin(empty, grace)
	// Each round makes the children of the killed processes our own.
	for range 600 {
		if closedWithin(empty, 100*time.Millisecond) {
			return nil
		}
		signalChildren(unix.SIGKILL)
	}
	return errors.New("some processes do not exit after SIGKILL")
}

func signalChildren(signal unix.Signal) {
	files, _ := filepath.Glob("/proc/[0-9]*/stat") // the pattern is valid
	for _, file := range files {
		stat, _ := os.ReadFile(file) // empty if the process has exited
		// The format is "PID (NAME) STATE PARENT ...", and the name may contain anything.
		fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
		pid, err := strconv.Atoi(filepath.Base(filepath.Dir(file)))
		if err == nil && len(fields) > 1 && fields[1] == strconv.Itoa(os.Getpid()) {
			_ = unix.Kill(pid, signal) // it may have just exited
		}
	}
}

func closedWithin(c <-chan struct{}, limit time.Duration) bool {
	select {
	case <-c:
		return true
	case <-time.After(limit):
		return false
	}
}
