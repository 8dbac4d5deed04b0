// Package crash finds evidence of kernel faults: it reads the kernel log as it
// grows and picks out oopses, BUGs, panics and warnings, each with a signature
// that is the same for the same fault on every host. The parser is pure; only
// Kmsg and Machine touch the machine. It decides nothing: whether a fault counts
// against a live patch is for the server's gate.
//
// Much of the kernel log is written by whoever runs a program: many lines begin
// with its name. So a fault is one only if its lines have the level and the form
// that the kernel gives to faults, and if the kernel has tainted itself for it.
package crash

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Line is one line of the kernel log.
type Line struct {
	// Since boot, as the kernel stamps it; 0 when it is not known.
	Since time.Duration
	// Level of syslog(3): 0 is the gravest, or not known.
	Level int
	Text  string
}

// Fault is one fault in the kernel log.
type Fault struct {
	Kind wire.CrashKind // CrashOops or CrashWarning
	// Since boot of its first line.
	Since time.Duration
	// Signature is the hash of the headline and the top frames, without
	// anything that differs from host to host.
	Signature string
	Text      string // its first lines
	taint     Taint
	ended     time.Duration // since boot of its last line
	panics    bool          // it is the kernel's end
	follows   bool          // it is a panic that only says that an earlier fault was fatal
	traced    bool          // it has stack frames
}

// Taint are the flags of /proc/sys/kernel/tainted.
type Taint uint64

// Flags that the kernel sets when it finds a fault in itself, until it ends.
const (
	taintBadPage    Taint = 1 << 5
	taintDie        Taint = 1 << 7
	taintWarn       Taint = 1 << 9
	taintSoftlockup Taint = 1 << 14
	taintAny              = taintBadPage | taintDie | taintWarn | taintSoftlockup
)

// Backed says whether a kernel with these flags knows of such a fault. The kernel sets no flag for
// stalls and hard lockups; their lines are too long for a program's name to forge.
func (f Fault) Backed(flags Taint) bool {
	return f.taint&flags != 0 || f.taint == 0
}

const (
	maxLines  = 120 // of one fault; what follows is not of it
	textLines = 12
	topFrames = 4
	// maxPause is the longest time between two lines of one report. A slow serial console takes seconds for a long line.
	maxPause = 10 * time.Second
)

// Parser finds faults in lines that come one by one. Its zero value is ready.
type Parser struct {
	lines    []Line
	kind     wire.CrashKind
	headline string
	frames   []string
	inTrace  bool
	printing bool          // the last line was a frame of arm64's stack printer
	died     bool          // it has the line of diePattern
	last     time.Duration // since boot of the last line that has the form of a report's
	taint    Taint
	patched  []string // functions of live patches that it ran through
	kernel   bool     // it was kernel code that ran
	dumped   bool     // the log is of a kernel that ended: the line of a panic is enough
}

// Add takes the next line and returns the fault that it completes, or nil.
func (p *Parser) Add(l Line) *Fault {
	if l.Level > levelWarning { // no fault speaks so softly, and most of what names a program does
		return nil
	}
	l.Text = stripContext(l.Text)
	h := headlineOf(l)
	var done *Fault
	if p.open() && l.Since-p.last > maxPause { // lockups have no end marker
		done = p.Flush()
	}
	switch {
	case h != nil && p.open() && p.belongs(h.kind) && (l.Since-p.lines[0].Since <= atOnce || h == &died && !p.died && p.precedesDie()):
		// "Oops: 0000 [#1]" follows "BUG: unable to handle page fault".
	case h != nil:
		done = cmp.Or(done, p.Flush())
		p.kind, p.headline, p.taint = h.kind, normal(l.Text), h.taint
	case !p.open():
		return done
	}
	if p.take(l); h != nil || reportPattern().MatchString(l.Text) {
		p.last = l.Since
	}
	if p.ends(l.Text) || len(p.lines) >= maxLines {
		return cmp.Or(done, p.Flush()) // a stall that follows a lockup is its consequence
	}
	return done
}

// Flush returns the fault that is not complete yet, or nil: nothing more comes.
func (p *Parser) Flush() *Fault {
	if !p.open() {
		return nil
	}
	f := &Fault{Kind: p.kind, Since: p.lines[0].Since, Signature: p.signature(), Text: p.text(), taint: p.taint,
		ended: p.last, panics: strings.HasPrefix(p.lines[0].Text, panicked),
		follows: followsPattern().MatchString(p.lines[0].Text), traced: len(p.frames) > 0}
	if !p.kernel {
		f = nil
	}
	*p = Parser{dumped: p.dumped}
	return f
}

func (p *Parser) open() bool { return len(p.lines) > 0 }

// belongs says whether another headline is part of the fault that is open: the
// kernel prints up to three for one oops before its call trace.
func (p *Parser) belongs(kind wire.CrashKind) bool {
	return kind == wire.CrashOops && p.kind == wire.CrashOops && !p.inTrace
}

// precedesDie reports whether the open fault began with a line after which the kernel always dies.
func (p *Parser) precedesDie() bool { return fatalPattern().MatchString(p.lines[0].Text) }

func (p *Parser) take(l Line) {
	p.lines = append(p.lines, l)
	p.died = p.died || diePattern().MatchString(l.Text)
	if strings.HasPrefix(l.Text, "Call Trace:") || strings.HasPrefix(l.Text, "Call trace:") { // x86, arm64
		p.inTrace = true
	}
	p.kernel = p.kernel || strings.HasPrefix(l.Text, kernelRIP) || p.dumped && strings.HasPrefix(l.Text, panicked) ||
		p.died || stuckPattern().MatchString(l.Text) || hardLockupPattern().MatchString(l.Text)
	frame, ok := frameOf(l.Text)
	// On arm64 a trace begins with the functions that print it, which would fill the signature.
	p.printing = len(p.frames) == 0 && (frame == "dump_backtrace" || frame == "show_stack" || p.printing && strings.HasPrefix(frame, "dump_stack"))
	if p.printing {
		return
	}
	if ok && strings.Contains(l.Text, " [afloat_") && !slices.Contains(p.patched, frame) {
		p.patched = append(p.patched, frame)
	}
	if ok && len(p.frames) < topFrames && (len(p.frames) == 0 || p.frames[len(p.frames)-1] != frame) {
		p.frames, p.kernel = append(p.frames, frame), true
	}
}

func (p *Parser) ends(text string) bool {
	return strings.HasPrefix(text, "---[ end ") || stuckPattern().MatchString(text)
}

func (p *Parser) signature() string {
	parts := append([]string{p.headline}, p.frames...)
	sum := sha256.Sum256([]byte(strings.Join(parts, "\n")))
	return hex.EncodeToString(sum[:8])
}

func (p *Parser) text() string {
	var b strings.Builder
	for i, l := range p.lines[:min(len(p.lines), textLines)] {
		b.WriteString(strings.ToValidUTF8(truncate(l.Text, 200), "?"))
		if i == 0 && len(p.patched) > 0 {
			b.WriteString(wire.InPatch + strings.Join(p.patched[:min(len(p.patched), topFrames)], ", ") + ")")
		}
		b.WriteByte('\n')
	}
	return b.String()
}

func truncate(s string, n int) string { return s[:min(len(s), n)] }

// Levels of syslog(3).
const (
	levelError   = 3
	levelWarning = 4
)

// headline is how a fault begins, in the kernel's arch/x86/kernel/dumpstack.c,
// arch/x86/mm/fault.c, kernel/panic.c, mm/kasan, kernel/watchdog.c and others.
type headline struct {
	prefix string
	kind   wire.CrashKind
	level  int   // at most
	taint  Taint // any of these flags proves it
}

var headlines = []headline{
	{"BUG: workqueue lockup", wire.CrashWarning, levelError, 0},
	{"BUG: ", wire.CrashOops, levelError, taintAny},
	{"kernel BUG at ", wire.CrashOops, levelError, taintDie},
	{panicked, wire.CrashOops, levelError, taintDie},
	{"watchdog: BUG: ", wire.CrashOops, levelError, taintSoftlockup},
	{"Unable to handle kernel ", wire.CrashOops, levelError, taintDie},
	{"WARNING: CPU: ", wire.CrashWarning, levelWarning, taintWarn},
}

// panicked begins the last words of a kernel. Where it had a fault before, no trace
// follows; and the name of a program, of 15 bytes at most, cannot be all of it.
const panicked = "Kernel panic - not syncing"

// died is the line that the kernel prints once for each time that it dies, with the count.
var died = headline{"", wire.CrashOops, levelWarning, taintDie}

// diePattern is that whole line: a name that a program gave itself cannot fill it.
var diePattern = lazy.Regexp(`^(?:Oops|[a-z][a-z ]* (?:fault|error|opcode|segment|check|overrun|present|page)|int3|bounds|overflow|invalid TSS|unexpected #NM exception|segment-related|Bad pagetable|Internal error)\b[^\[\]]*` +
	`: [0-9a-f]{4,16} \[#\d+\](?: [A-Z_]+(?:\([a-z]+\))?)*$`)

// warned is how a warning begins from 6.19 on: its place is first, and the program last.
var warned = headline{"", wire.CrashWarning, levelWarning, taintWarn}

// warnPattern is that line as far as the kernel writes it itself: no program's name reaches to the processor.
var warnPattern = lazy.Regexp(`^WARNING: (?:\S+:\d+ )?at \S+(?: \[[^\]]+\])?, CPU#\d+: `)

// stuckPattern is the one line that the kernel prints, before traces of a lower level, when a task or a
// processor does not go on. Programs that wait for a dead disk or file server do that too.
var stuckPattern = lazy.Regexp(`^(?:INFO: task .{1,15}:\d+ blocked(?: in I/O wait)? for more than \d+ seconds\.|` +
	`(?:rcu: )?INFO: rcu_\w+ (?:self-detected stall on CPU|detected (?:expedited )?stalls?(?: on (?:CPUs/)?tasks:|, but suppressed full report).*))$`)

var stuck = headline{"", wire.CrashWarning, levelError, 0}

// kernelRIP begins the line that says where kernel code was; a program's is 0033.
const kernelRIP = "RIP: 0010:"

// headlineOf says whether a fault begins here, nil for no.
func headlineOf(l Line) *headline {
	text := strings.TrimPrefix(l.Text, "------------[ cut here ]------------")
	if hardwarePattern().MatchString(text) && l.Level <= hardware.level {
		return &hardware
	}
	if hardLockupPattern().MatchString(text) && l.Level <= hardLockup.level {
		return &hardLockup
	}
	for i, h := range headlines {
		if strings.HasPrefix(text, h.prefix) && l.Level <= h.level {
			return &headlines[i]
		}
	}
	if diePattern().MatchString(text) {
		return &died
	}
	if stuckPattern().MatchString(text) && l.Level <= stuck.level {
		return &stuck
	}
	if warnPattern().MatchString(text) && l.Level <= warned.level {
		return &warned
	}
	return nil
}

var (
	// With CONFIG_PRINTK_CALLER each line begins with the caller: [    T123] or [    C0].
	callerPattern = lazy.Regexp(`^\[ *[TC]\d+\] ?`)
	stampPattern  = lazy.Regexp(`^\[ *\d+\.\d+\] ?`)
	// frame: " ? name.isra.0+0x1a/0x40 [module]"; RIP: "RIP: 0010:name+0x1a/0x40 [module]".
	framePattern = lazy.Regexp(`^(?:RIP: [0-9a-f]{4}:| ?)([A-Za-z_][A-Za-z0-9_.]*)\+0x[0-9a-f]+/0x[0-9a-f]+`)
	compilerTail = lazy.Regexp(`\.(?:isra|constprop|part|cold|llvm)(?:\.\d+)*`)
)

func stripContext(text string) string {
	text = stampPattern().ReplaceAllString(text, "")
	return callerPattern().ReplaceAllString(text, "")
}

// frameOf reads the function of a stack frame the unwinder is sure of; those
// with a question mark are left out.
func frameOf(text string) (string, bool) {
	m := framePattern().FindStringSubmatch(text)
	if m == nil {
		return "", false
	}
	return compilerTail().ReplaceAllString(m[1], ""), true
}
