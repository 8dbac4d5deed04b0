package crash

import (
	"cmp"
	"errors"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Machine is where this machine shows faults of its kernel: in the kernel log
// while it runs, and in what a crash leaves behind for the next boot.
type Machine struct {
	Kmsg
	Root string // "" for /
}

// Left is what a crash of the boot that was up at a time has left behind, nil
// for nothing. Older traces are of boots before that one. It is asked in a
// later boot.
func (m Machine) Left(up time.Time) (*Fault, error) {
	stored, pstoreErr := m.pstore(up)
	dumped, dumpErr := m.dump(up)
	// With both, kdump has the fatal fault: pstore also keeps those that the kernel survived.
	if dumped != nil && (dumped.Signature != "" || stored == nil) {
		return dumped, nil
	}
	if stored != nil {
		return stored, nil
	}
	reset, err := m.watchdog(up)
	if reset != nil {
		return reset, nil
	}
	return nil, errors.Join(pstoreErr, dumpErr, err)
}

// told returns the panic that a file is evidence of. last is the fault that its log ends with, or nil.
func (m Machine) told(by, path string, last *Fault) *Fault {
	f := Fault{Kind: wire.CrashPanic, Text: by + " " + strings.TrimPrefix(path, m.Root)}
	if last != nil {
		f.Signature, f.Text = last.Signature, last.Text+"\n"+f.Text // lists show the first line alone
		if last.Kind == wire.CrashWarning {                         // it is about the hardware, and no patch is to blame
			f.Kind = last.Kind
		}
		if last.causeLost() { // all faults would share this signature
			f.Signature = ""
		}
	}
	return &f
}

// causeLost reports whether f is a panic such as "Fatal exception" whose cause is missing from the log.
func (f *Fault) causeLost() bool { return f.follows && !f.traced }

// maxDump is how much of a dumped log is read, from its end.
const maxDump = 256 << 10

// atOnce is how soon after the last line of a fault a kernel panics that dies of it,
// and how long before the end of a log its last words may be.
const atOnce = time.Second

// lastFault is what the kernel died of by a dumped log: its panic, or the fault that
// this followed at once; nil if the log does not tell. An older fault may have been
// anybody's.
func lastFault(log string) (last *Fault) {
	p := Parser{dumped: true}
	var now, end time.Duration
	fatal := false // a panic is known to have followed last
	keep := func(f *Fault) {
		switch {
		case f == nil || f.Kind != wire.CrashOops && !f.panics:
		case f.resultOf(last):
			fatal = true
		default:
			last, fatal = f, f.panics
		}
	}
	for line := range strings.Lines(log) {
		l := Dumped(strings.TrimRight(line, "\r\n"))
		if l.Text == strings.TrimRight(line, "\r\n") && programPattern().MatchString(stripContext(l.Text)) {
			continue // kdump saves no levels, which otherwise tell these lines from faults
		}
		now = cmp.Or(l.Since, now) // kdump stamps only the first line of a message
		l.Since, end = now, max(end, now)
		keep(p.Add(l))
	}
	keep(p.Flush())
	if last != nil && !fatal && end-last.ended > atOnce {
		return nil
	}
	return last
}

// maxFollow is how long after a fault the kernel may print the panic that names it as its cause.
// Backtraces of all CPUs can come between the two.
const maxFollow = time.Minute

// resultOf reports whether f is the panic that an earlier fault led to.
func (f *Fault) resultOf(cause *Fault) bool {
	if cause == nil || !f.panics {
		return false
	}
	after := f.Since - cause.ended
	return after <= atOnce || f.follows && after <= maxFollow
}

func (m Machine) path(p string) string { return filepath.Join(m.Root+"/", p) }

// dump is what kdump saved of a kernel that panicked. The log is written first, so it is not the newest file.
func (m Machine) dump(up time.Time) (*Fault, error) {
	files, err := recent(m.path("/var/crash"), up, func(name string) bool {
		return isDumpedLog(name) || strings.HasPrefix(name, "vmcore") || strings.HasPrefix(name, "dump.") || strings.HasPrefix(name, "dump-incomplete")
	})
	if len(files) == 0 {
		return nil, err
	}
	for _, f := range files {
		if filepath.Dir(f.path) != filepath.Dir(files[0].path) || !isDumpedLog(filepath.Base(f.path)) {
			continue
		}
		if log, err := safefile.Tail(f.path, 1, maxDump); err == nil { // else the dump alone shows the panic
			return m.told("kdump saved", f.path, lastFault(string(log))), nil
		}
	}
	return m.told("kdump saved", files[0].path, nil), nil
}

// isDumpedLog reports whether kdump gives this name to the crashed kernel's log: dmesg.STAMP on Debian
// and Ubuntu, vmcore-dmesg.txt on RHEL, dmesg or dmesg.txt on SUSE. RHEL's kexec-dmesg.log is the capture kernel's.
func isDumpedLog(name string) bool {
	return name == "dmesg" || strings.HasPrefix(name, "dmesg.") || strings.HasPrefix(name, "vmcore-dmesg")
}

// cardReset is WDIOF_CARDRESET of linux/watchdog.h.
const cardReset = 0x20

// watchdog asks the hardware watchdogs whether one of them reset the machine.
// They speak of the last boot only.
func (m Machine) watchdog(time.Time) (*Fault, error) {
	paths, err := filepath.Glob(m.path("/sys/class/watchdog/watchdog*/bootstatus"))
	for _, path := range paths {
		data, readErr := safefile.ReadFile(path)
		status, parseErr := strconv.ParseUint(strings.TrimSpace(string(data)), 0, 32)
		if readErr == nil && parseErr == nil && status&cardReset != 0 {
			return &Fault{Kind: wire.CrashPanic, Text: "the hardware watchdog reset the host"}, nil
		}
	}
	return nil, err
}
