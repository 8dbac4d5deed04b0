package crash

import (
	"regexp"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// hardLockup is a CPU that takes no interrupts. The kernel sets no taint flag for it.
var hardLockup = headline{"", wire.CrashOops, levelError, 0}

// hardLockupPattern is that whole line. It begins with "NMI watchdog: " in 5.10 and 6.1, with
// "watchdog: " in 6.12, and with "watchdog: CPU3: " in 7.3. RHEL 8 prints no newline after it, so the module list can follow.
var hardLockupPattern = lazy.Regexp(`^(?:(?:NMI )?watchdog: )?(?:CPU\d+: )?Watchdog detected hard LOCKUP on cpu \d+(?:$|Modules linked in:)`)

// hardware is a panic for a hardware error, which no patch is to blame for.
var hardware = headline{"", wire.CrashWarning, levelError, 0}

// hardwarePattern matches those panics. "NMI: Not continuing" is not among them: administrators
// send an NMI to get a dump of a kernel that hangs.
var hardwarePattern = lazy.Regexp(`^` + panicked + `: (?:` + strings.Join([]string{
	// arch/x86/kernel/cpu/mce
	`(?:Fatal |Fatal local |Local fatal |Panicing |Too many consecutive |Consecutive )?[Mm]achine check`,
	`Timeout: (?:Not all CPUs entered broadcast exception handler|.* machine check processing)`,
	`MCA architectural violation`,
	`Failed kernel mode recovery`,
	// drivers/acpi/apei, drivers/edac, drivers/cxl, mm/memory-failure.c, arch/x86/kernel/nmi.c
	`(?:GHES: )?Fatal hardware error`,
	`UE .*\(.*page:0x`,
	`EDAC[: ]`,
	`CXL cachemem error`,
	`Memory failure on page`,
	`NMI IOCK error`,
	// arch/arm64/kernel/traps.c
	`Asynchronous SError Interrupt`,
}, "|") + `)`)

// followsPattern matches the panics that only say that the fault before them was fatal.
// On arm64 the kind of fault comes first, as in "Oops - BUG: Fatal exception".
var followsPattern = lazy.Regexp(`^` + panicked + `: (?:(?:[^:]+: )?Fatal exception|softlockup: hung tasks|Hard LOCKUP)`)

// fatalPattern matches the headlines that the line of diePattern always follows.
var fatalPattern = lazy.Regexp(`^(?:BUG: kernel NULL pointer dereference|BUG: unable to handle page fault|BUG: .*stack guard page was hit|kernel BUG at |Unable to handle kernel )`)

// reportPattern matches the lines that reports consist of: frames, registers and their headings.
var reportPattern = lazy.Regexp(`\+0x[0-9a-f]+/0x[0-9a-f]+|^ ?</?[A-Z#]+>$|^---\[ end |` +
	`^(?:[A-Z][A-Z0-9_]{1,7}|#PF|Code|Call [Tt]race|Tainted|Hardware name|Workqueue|Modules linked in):`)

// programPattern matches the lines that begin with a name that an unprivileged program chose.
var programPattern = lazy.Regexp(`^.{0,15}(?:\[\d+\]:? (?:segfault at|vsyscall|bad frame|overflowed sigaltstack)| invoked oom-killer: |: page allocation failure: |: vmalloc error: )`)

// rewrite replaces one kind of text that differs between two hosts with the same fault.
type rewrite struct {
	pattern func() *regexp.Regexp
	with    string
}

// rewrites are applied in order. Signatures of agents of different versions are compared with each
// other, so a rule must leave a headline alone that has nothing varying, and otherwise should give
// the form that most hosts print.
var rewrites = []rewrite{
	// The program that happened to run.
	{lazy.Regexp(`(?: Comm[: ]|, CPU#).*`), ""},
	{lazy.Regexp(`^INFO: task .{1,15}:\d+`), "INFO: task"},
	{lazy.Regexp(`^(watchdog: BUG: soft lockup|BUG: workqueue lockup) - .*`), "$1"},
	{lazy.Regexp(`^(BUG: (?:scheduling [a-z -]+|workqueue leaked [A-Za-z, ]+|using \S+ in preemptible \[\w+\] code)): .*`), "$1"},
	{lazy.Regexp(`^(BUG: (?:Bad page [a-z]+ in process|(?:spinlock|rwlock) [a-z -]+ on CPU)).*`), "$1"},
	// The CPUs, files and devices that it happened to.
	{lazy.Regexp(`^.*(Watchdog detected hard LOCKUP).*`), "$1"},
	{lazy.Regexp(`(stalls on (?:CPUs/)?tasks:).*`), "$1"},
	{lazy.Regexp(`^(BUG: Dentry) .*( still in use).*`), "$1$2"},
	{lazy.Regexp(`\(device [^)]+\)`), "(device)"},
	// A live patch's module has another name for each kernel.
	{lazy.Regexp(` \[afloat_[^\]]*\]`), ""},
	// What the kernel guesses from the value of a bad pointer.
	{lazy.Regexp(`general protection fault, maybe for address`), "general protection fault, probably for non-canonical address"},
	// The error code, and flags such as PTI, which depends on the CPU.
	{lazy.Regexp(`: [0-9a-f]{4,16} \[#\d+\].*`), ": N N PREEMPT SMP NOPTI"},
	// Offsets, addresses, and CPU and process numbers.
	{lazy.Regexp(`\+0x[0-9a-f]+/0x[0-9a-f]+`), ""},
	{lazy.Regexp(`0x[0-9a-f]+|\b[0-9a-f]{8,16}\b|\(_*ptrval_*\)|\[#\d+\]|\b\d+\b`), "N"},
}

// normal returns a headline without the text that differs between two hosts with the same fault.
func normal(text string) string {
	for _, r := range rewrites {
		text = r.pattern().ReplaceAllString(text, r.with)
	}
	return text
}
