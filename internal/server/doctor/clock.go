package doctor

import "golang.org/x/sys/unix"

// ClockKept says whether a time service keeps this machine's clock right: adjtimex(2).
// Not for the server itself: its unit forbids that call, and the kernel would end it.
func ClockKept() bool {
	var t unix.Timex
	state, err := unix.Adjtimex(&t)
	return err == nil && state != unix.TIME_ERROR
}
