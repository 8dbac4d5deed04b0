// Package cputest measures computation in processor time, which other load on the machine affects little.
package cputest

import (
	"syscall"
	"testing"
	"time"
)

// Used returns the processor time of the whole process so far. The caller must not be a parallel test.
func Used(t testing.TB) time.Duration {
	t.Helper()
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		t.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
