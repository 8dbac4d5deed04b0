package main

import (
	"fmt"
	"math"
	"time"

	"golang.org/x/sys/unix"
)

// printCallCost prints the nanoseconds and the error number of a getpriority call with an invalid
// argument, and the nanoseconds of a getppid call.
func printCallCost() error {
	cost, errno := callCost(unix.SYS_GETPRIORITY)
	other, _ := callCost(unix.SYS_GETPPID)
	_, err := fmt.Println(cost, int(errno), other)
	return err
}

// callCost returns the nanoseconds per call of the fastest batch, which no interrupt has hit.
// It subtracts a batch of half the size, and with it the cost of reading the clock.
func callCost(number uintptr) (ns float64, errno unix.Errno) {
	const calls, batches, invalid = 500, 30, 99
	fastest := func(n int) time.Duration {
		best := time.Duration(math.MaxInt64)
		for range batches {
			start := time.Now()
			for range n {
				_, _, errno = unix.RawSyscall(number, invalid, 0, 0)
			}
			best = min(best, time.Since(start))
		}
		return best
	}
	ns = float64(fastest(2*calls)-fastest(calls)) / calls
	return ns, errno
}
