// Background runs a command that only computes: background NICENESS COMMAND...
//
// Like nice, it leaves the processor to tests with timeouts. It also asks for long time slices, which Linux grants since
// 6.12. Programs that take turns every few milliseconds lose a tenth of their time to refilling the processor's caches.
package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

const slice = 50 * time.Millisecond

func main() {
	fmt.Fprintln(os.Stderr, "background:", run(os.Args[1:]))
	os.Exit(1)
}

// run returns only after a failure.
func run(args []string) error {
	if len(args) < 2 {
		return errors.New("usage: background NICENESS COMMAND [ARGUMENT]")
	}
	niceness, err := strconv.ParseInt(args[0], 10, 32)
	if err != nil {
		return fmt.Errorf("read the niceness: %w", err)
	}
	program, err := exec.LookPath(args[1])
	if err != nil {
		return err
	}
	runtime.LockOSThread() // the settings are those of one thread, which the command inherits
	attributes, err := unix.SchedGetAttr(0, 0)
	if err == nil {
		attributes.Policy, attributes.Nice, attributes.Runtime = unix.SCHED_BATCH, attributes.Nice+int32(niceness), uint64(slice)
		err = unix.SchedSetAttr(0, attributes, 0)
	}
	if err != nil { // a sandbox may forbid it
		fmt.Fprintln(os.Stderr, "background: keeping the usual priority:", err)
	}
	return unix.Exec(program, args[1:], os.Environ())
}
