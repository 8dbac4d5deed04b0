// Package garbage lets a daemon trade memory for processor time: it keeps little garbage while it is idle, and more during work.
package garbage

import (
	"runtime/debug"
	"sync"
)

// The garbage that may pile up, in percent of the live heap. Go's default of 100 keeps at least 4 MB.
// With idlePercent, collections took a fifth of the agent's own time in an update.
const idlePercent, busyPercent = 50, 400

var state struct {
	sync.Mutex
	tuned bool
	// busy counts the calls of Allow that have not ended.
	busy int
}

// KeepLittle makes the process collect garbage early. Without it, Allow does nothing.
func KeepLittle() {
	state.Lock()
	defer state.Unlock()
	state.tuned = true
	debug.SetGCPercent(idlePercent)
}

// Allow makes collections rare until end is called. Calls may overlap.
func Allow() (end func()) {
	add(1)
	return func() { add(-1) }
}

func add(n int) {
	state.Lock()
	defer state.Unlock()
	wasBusy := state.busy > 0
	state.busy += n
	switch isBusy := state.busy > 0; {
	case !state.tuned, isBusy == wasBusy:
		return
	case isBusy:
		debug.SetGCPercent(busyPercent)
	default:
		debug.SetGCPercent(idlePercent)
	}
}
