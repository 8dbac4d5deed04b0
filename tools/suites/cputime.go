package main

import (
	"encoding/binary"
	"time"

	"golang.org/x/sys/unix"
)

// countCPUTime starts to count for the calling thread and all its future descendants, and returns the reader.
//
// The children's resource usage lacks the processes that end with their PID namespace, as those of
// a container do. So it serves only where the kernel refuses a performance counter.
func countCPUTime() func() time.Duration {
	counter, err := unix.PerfEventOpen(&unix.PerfEventAttr{Type: unix.PERF_TYPE_SOFTWARE, Config: unix.PERF_COUNT_SW_TASK_CLOCK, Bits: unix.PerfBitInherit},
		0, -1, -1, unix.PERF_FLAG_FD_CLOEXEC)
	if err != nil {
		return childrenCPUTime
	}
	return func() time.Duration {
		var value [8]byte
		if _, err := unix.Read(counter, value[:]); err != nil {
			return childrenCPUTime()
		}
		return time.Duration(binary.NativeEndian.Uint64(value[:]))
	}
}

func childrenCPUTime() time.Duration {
	var usage unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_CHILDREN, &usage) // it fails only for invalid arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
