// Package usage reads the resource counters of a host and its services from /proc and the cgroup tree.
// A figure that the host does not provide is left out, and is never an error.
package usage

import (
	"io/fs"
	"strconv"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/model/wire"
)

// tick is the unit of times in /proc. USER_HZ is 100 on every supported architecture.
const tick = 10 * time.Millisecond

// Read takes one reading. root is the host's root directory, and uptime the time on CLOCK_BOOTTIME.
func Read(root fs.FS, uptime time.Duration) *wire.Usage {
	h := host{root}
	u := &wire.Usage{Boot: strings.TrimSpace(h.text("proc/sys/kernel/random/boot_id")), Uptime: uptime, Units: h.units(uptime)}
	u.Kernel.CPU = h.kernelTime()
	kibibytes, _ := value(h.text("proc/meminfo"), "SUnreclaim:")
	u.Kernel.Memory = kibibytes << 10
	u.Kernel.Pressure = h.pressure("proc/pressure/", "")
	u.Segments, u.Retransmitted = h.segments()
	return u
}

type host struct{ root fs.FS }

// text returns the content of a file, or "" if it cannot be read.
func (h host) text(name string) string {
	data, err := fs.ReadFile(h.root, name)
	if err != nil {
		return ""
	}
	return string(data)
}

// kernelTime returns the time spent in system calls and interrupts.
func (h host) kernelTime() time.Duration {
	const system, irq, softirq = 2, 5, 6
	times := row(h.text("proc/stat"), "cpu")
	return time.Duration(number(times, system)+number(times, irq)+number(times, softirq)) * tick
}

// segments returns the numbers of TCP segments sent and retransmitted.
func (h host) segments() (sent, retransmitted uint64) {
	_, tcp, _ := strings.Cut(h.text("proc/net/snmp"), "\nTcp:")
	header, rest, _ := strings.Cut(tcp, "\n")
	values := row(rest, "Tcp:")
	for i, name := range strings.Fields(header) {
		switch name {
		case "OutSegs":
			sent = number(values, i)
		case "RetransSegs":
			retransmitted = number(values, i)
		}
	}
	return sent, retransmitted
}

// pressure reads the three files whose names have a resource between prefix and suffix.
func (h host) pressure(prefix, suffix string) *wire.Pressure {
	var totals [3]time.Duration
	for i, resource := range []string{"cpu", "memory", "io"} {
		some := row(h.text(prefix+resource+suffix), "some")
		if len(some) == 0 {
			return nil
		}
		microseconds, err := strconv.ParseInt(strings.TrimPrefix(some[len(some)-1], "total="), 10, 64)
		if err != nil {
			return nil
		}
		totals[i] = time.Duration(microseconds) * time.Microsecond
	}
	return &wire.Pressure{CPU: totals[0], Memory: totals[1], IO: totals[2]}
}

// row returns the fields after key in the first line that starts with it.
func row(text, key string) []string {
	for line := range strings.Lines(text) {
		if rest, found := strings.CutPrefix(line, key+" "); found {
			return strings.Fields(rest)
		}
	}
	return nil
}

// value returns the number after key, and whether there is such a line.
func value(text, key string) (uint64, bool) {
	fields := row(text, key)
	return number(fields, 0), len(fields) > 0
}

// number returns field i, or 0 if it is missing or no number.
func number(fields []string, i int) uint64 {
	if i >= len(fields) {
		return 0
	}
	n, err := strconv.ParseUint(fields[i], 10, 64)
	if err != nil {
		return 0
	}
	return n
}
