package agent

import (
	"os"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/garbage"
)

// TuneDaemon sizes the Go runtime for a process that mostly sleeps, unless the environment does.
// Without systemd, a service that a hook or a package restarts is a descendant of the agent and
// would inherit its timer slack, so that is left alone.
func TuneDaemon(systemd bool) {
	useOneProcessor()
	if os.Getenv("GOGC") == "" {
		garbage.KeepLittle()
	}
	if systemd {
		relaxTimers()
	}
}

// TuneApply prepares the Go runtime for a process that applies a live patch and starts no service.
func TuneApply() {
	useOneProcessor()
	relaxTimers()
}

// useOneProcessor keeps each timer from waking several threads, each with its own memory caches.
func useOneProcessor() {
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(1)
	}
}

// relaxTimers lets the kernel delay this process's timers by up to 5 ms. Otherwise the runtime's
// monitor thread wakes every 20 µs around system calls, which can cost as much as the work itself.
func relaxTimers() { setTimerSlack(5 * time.Millisecond) }

// RestoreTimers gives a child of the agent the kernel's default timer slack, so that it can measure time.
func RestoreTimers() { setTimerSlack(50 * time.Microsecond) }

func setTimerSlack(slack time.Duration) {
	_, _, _ = syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_SET_TIMERSLACK, uintptr(slack), 0) // it fails with cgo, which only costs time
}
