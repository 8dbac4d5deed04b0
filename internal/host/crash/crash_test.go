package crash

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/afloat-project/afloat/internal/model/wire"
)

func parse(text string) []Fault {
	var p Parser
	var out []Fault
	for line := range strings.Lines(text) {
		if f := p.Add(Dumped(strings.TrimSuffix(line, "\n"))); f != nil {
			out = append(out, *f)
		}
	}
	if f := p.Flush(); f != nil {
		out = append(out, *f)
	}
	return out
}

const nullDeref = `usb 1-1: new high-speed USB device
BUG: kernel NULL pointer dereference, address: 0000000000000008
#PF: supervisor write access in kernel mode
#PF: error_code(0x0002) - not-present page
PGD 0 P4D 0
Oops: 0002 [#1] PREEMPT SMP NOPTI
CPU: 0 PID: 1412 Comm: cat Tainted: G           OEK    6.1.0-55-amd64 #1  Debian 6.1.192-1
Hardware name: QEMU Standard PC (i440FX + PIIX, 1996), BIOS 1.16.0 04/01/2014
RIP: 0010:bad_show+0x1a/0x40 [afloat_0123456789ab]
Code: 0f 1f 44 00 00 31 c0 c3
RSP: 0018:ffffc90000a0fd68 EFLAGS: 00010246
Call Trace:
 <TASK>
 ? __die_body.cold+0x1a/0x1f
 seq_read_iter+0x123/0x480
 proc_reg_read_iter+0x4f/0x90
 vfs_read+0x201/0x350
 ksys_read+0x6f/0xf0
 </TASK>
Modules linked in: afloat_0123456789ab(OEK)
---[ end trace 0000000000000000 ]---
RIP: 0010:bad_show+0x1a/0x40 [afloat_0123456789ab]
note: cat[1412] exited with irqs disabled
`

func TestFindsFaults(t *testing.T) {
	for _, tc := range []struct {
		name, text string
		want       []wire.CrashKind
		headline   string
	}{
		{"null dereference", nullDeref, []wire.CrashKind{wire.CrashOops}, "BUG: kernel NULL pointer dereference"},
		{"general protection fault", `general protection fault, probably for non-canonical address 0xdead000000000122: 0000 [#1] PREEMPT SMP PTI
RIP: 0010:__list_del_entry_valid+0x1/0x90
---[ end trace 0000000000000000 ]---
`, []wire.CrashKind{wire.CrashOops}, "general protection fault"},
		{"BUG_ON", `------------[ cut here ]------------
kernel BUG at fs/ext4/inode.c:2734!
invalid opcode: 0000 [#1] PREEMPT SMP NOPTI
RIP: 0010:ext4_writepages+0xfcc/0x1140 [ext4]
Call Trace:
 do_writepages+0xd1/0x1b0
---[ end trace 0000000000000000 ]---
`, []wire.CrashKind{wire.CrashOops}, "kernel BUG at"},
		{"WARN", `------------[ cut here ]------------
WARNING: CPU: 1 PID: 77 at kernel/workqueue.c:1842 __queue_work+0x2e/0x3c0
RIP: 0010:__queue_work+0x2e/0x3c0
Call Trace:
 queue_work_on+0x3e/0x50
---[ end trace 0000000000000000 ]---
`, []wire.CrashKind{wire.CrashWarning}, "WARNING: CPU: 1"},
		{"WARN of a newer kernel", newWarning, []wire.CrashKind{wire.CrashWarning}, "WARNING: fs/proc/softirqs.c:19"},
		{"WARN without a file", strings.Replace(newWarning, "fs/proc/softirqs.c:19 ", "", 1), []wire.CrashKind{wire.CrashWarning}, "WARNING: at show_softirqs"},
		{"panic", "Kernel panic - not syncing: sysrq triggered crash\nCPU: 0 PID: 1 Comm: sh\nCall Trace:\n panic+0x10c/0x2e9\n---[ end Kernel panic - not syncing: sysrq triggered crash ]---\n",
			[]wire.CrashKind{wire.CrashOops}, "Kernel panic"},
		{"soft lockup without an end", "watchdog: BUG: soft lockup - CPU#0 stuck for 26s! [insmod:310]\nRIP: 0010:spin+0x5/0x10 [m]\nCall Trace:\n do_one_initcall+0x56/0x220\n",
			[]wire.CrashKind{wire.CrashOops}, "watchdog: BUG"},
		{"hung task", "INFO: task jbd2/vda-8:120 blocked for more than 120 seconds.\n", []wire.CrashKind{wire.CrashWarning}, "INFO: task jbd2/vda-8:120"},
		{"stalls", "rcu: INFO: rcu_preempt self-detected stall on CPU\nINFO: rcu_sched detected stalls on CPUs/tasks: { 1}\n",
			[]wire.CrashKind{wire.CrashWarning, wire.CrashWarning}, "rcu: INFO: rcu_preempt"},
		{"a fault of the hardware", "mce: [Hardware Error]: Machine check events logged\nKernel panic - not syncing: Fatal machine check\nCall Trace:\n panic+0x10c/0x2e9\n",
			[]wire.CrashKind{wire.CrashWarning}, "Kernel panic - not syncing: Fatal machine check"},
		{"a newer kernel", "<4>Oops: general protection fault, probably for non-canonical address 0xdead: 0000 [#1] PREEMPT(voluntary) SMP NOPTI\n", []wire.CrashKind{wire.CrashOops}, "Oops: general"},
		{"two oopses", nullDeref + nullDeref, []wire.CrashKind{wire.CrashOops, wire.CrashOops}, "BUG:"},
		{"oops, then panic", strings.TrimSuffix(nullDeref, "note: cat[1412] exited with irqs disabled\n") + "Kernel panic - not syncing: Fatal exception\n",
			[]wire.CrashKind{wire.CrashOops}, "BUG:"},
		{"a process's own fault", "traps: web[77] general protection fault ip:40123 sp:7ffd error:0 in web[400000+1000]\nweb[78]: segfault at 0 ip 00 sp 00 error 4\n", nil, ""},
		{"what a device says", "ext4: BUG: not at the start of the line counts\nlivepatch: enabling patch 'afloat_x'\n", nil, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			faults := parse(tc.text)
			var kinds []wire.CrashKind
			for _, f := range faults {
				kinds = append(kinds, f.Kind)
			}
			if diff := cmp.Diff(tc.want, kinds); diff != "" {
				t.Fatalf("kinds (-want +got):\n%s", diff)
			}
			if len(faults) > 0 && !strings.HasPrefix(faults[0].Text, tc.headline) {
				t.Errorf("text begins %.60q", faults[0].Text)
			}
		})
	}
}

// forged are lines that a user without rights can have the kernel print, each
// with a name that the user gave a program, a cgroup or a mount.
var forged = []string{
	"<6>BUG: x[77]: segfault at 0 ip 00 sp 00 error 4 in x[400000+1000]",
	"<6>BUG: kernel NUL[77]: segfault at 0 ip 00 sp 00 error 4",
	"<6>Oops: 0 [#1][77]: segfault at 0 ip 00 sp 00 error 4",
	"<6>Kernel panic - [7]: segfault at 0 ip 00 sp 00 error 4",
	"<6>traps: BUG: x[77] general protection fault ip:40123 sp:7ffd error:0 in x[400000+1000]",
	"<4>BUG: x invoked oom-killer: gfp_mask=0xcc0(GFP_KERNEL), order=0, oom_score_adj=0\n<4>CPU: 0 PID: 77 Comm: BUG: x Not tainted\n<4>Call Trace:\n<4> dump_stack_lvl+0x44/0x5c\n<4> dump_header+0x4a/0x211",
	"<4>Oops: 0 [#1] invoked oom-killer: gfp_mask=0xcc0(GFP_KERNEL), order=0, oom_score_adj=0\n<4>Call Trace:\n<4> dump_stack_lvl+0x44/0x5c",
	"<4>BUG: x: page allocation failure: order:5, mode:0xcc0(GFP_KERNEL)\n<4>Call Trace:\n<4> dump_stack_lvl+0x44/0x5c",
	"<4>BUG: x[77] vsyscall attempted with vsyscall=none ip:ffffffffff600000 cs:33",
	"<3>tmpfs: Unknown parameter 'BUG: x'",
	"<3>overlayfs: unrecognized mount option \"Oops: 0000 [#1]\" or missing value",
	"<3>Memory cgroup out of memory: Killed process 77 (BUG: x) total-vm:1kB",
	"<5>audit: type=1400 comm=\"BUG: x\"",
	"<6>IN=eth0 BUG: x SRC=1.2.3.4",
	"<4>WARNING: a:1 at[77]: segfault at 0 ip 00 sp 00 error 4\n<4>RIP: 0010:f+0x1/0x2",
	"<3>INFO: task x:77[77]: segfault at 0 ip 00 sp 00 error 4",
	"<3>BUG: x", // and whatever else comes without kernel code that ran
}

const newWarning = `------------[ cut here ]------------
WARNING: fs/proc/softirqs.c:19 at show_softirqs+0x143/0x190 [afloat_x], CPU#0: cat/327
RIP: 0010:show_softirqs+0x143/0x190 [afloat_x]
Call Trace:
 seq_read_iter+0x123/0x480
---[ end trace 0000000000000000 ]---
`

func TestNothingThatAUserWritesIsAFault(t *testing.T) {
	for _, text := range forged {
		if faults := parse(text + "\n"); faults != nil {
			t.Errorf("%q is taken for %+v", text, faults)
		}
	}
	real := parse(nullDeref)[0]
	if real.Backed(0) || real.Backed(1<<12|1<<13|1<<15) || !real.Backed(taintDie|1<<12) {
		t.Error("an oops is one if the kernel is tainted for having died, and only then")
	}
	if warning := parse("<4>WARNING: CPU: 1 PID: 7 at a.c:1 f+0x1/0x2\n<4>RIP: 0010:f+0x1/0x2\n")[0]; warning.Backed(taintDie) || !warning.Backed(taintWarn) {
		t.Error("a warning is one if the kernel is tainted for having warned")
	}
	elsewhere := strings.NewReplacer("CPU#0: cat/327", "CPU#3: a, b: c/9", "+0x143/0x190 [", "+0x1/0x2 [").Replace(newWarning)
	if parse(elsewhere)[0].Signature != parse(newWarning)[0].Signature {
		t.Error("the program that ran into a warning changes its signature")
	}
	inside := strings.Replace(nullDeref, "Call Trace:\n", "Call Trace:\n<6>evil+0x1/0x2[77]: segfault at 0 ip 00\n", 1)
	if parse(inside)[0].Signature != real.Signature {
		t.Error("a user's line inside a fault changes its signature")
	}
}

func TestSignatureIsTheSameForTheSameFault(t *testing.T) {
	elsewhere := strings.NewReplacer(
		"0000000000000008", "0000000000000010", "[#1]", "[#3]", "PID: 1412", "PID: 9", "Comm: cat", "Comm: nginx",
		"+0x1a/0x40", "+0x1c/0x44", "+0x123/0x480", "+0x120/0x47c", "[1412]", "[9]",
	).Replace(nullDeref)
	var stamped strings.Builder
	for line := range strings.Lines(elsewhere) {
		stamped.WriteString("[  123.456789] [ T1412] " + line)
	}
	want := parse(nullDeref)[0].Signature
	for name, text := range map[string]string{"other numbers": elsewhere, "stamps and callers": stamped.String()} {
		if got := parse(text)[0].Signature; got != want {
			t.Errorf("%s: signature %s, want %s", name, got, want)
		}
	}
	other := strings.ReplaceAll(nullDeref, "bad_show", "other_show")
	if parse(other)[0].Signature == want {
		t.Error("another function has the same signature")
	}
}

func TestKmsgRecords(t *testing.T) {
	for _, tc := range []struct {
		record string
		want   Line
		ok     bool
	}{
		{"4,419,5085627,-;BUG: x\n SUBSYSTEM=a\n", Line{Since: 5085627 * time.Microsecond, Level: 4, Text: "BUG: x"}, true},
		{"1,7,12,-,caller=T1;Oops: 0002\n", Line{Since: 12 * time.Microsecond, Level: 1, Text: "Oops: 0002"}, true},
		{"12,9,12,-;BUG: written by a process\n", Line{}, false}, // facility 1
		{"x,9,12,-;a\n", Line{}, false},
		{"4,9,12;a\n", Line{}, false},
		{"", Line{}, false},
	} {
		got, ok := parseKmsg([]byte(tc.record))
		if got != tc.want || ok != tc.ok {
			t.Errorf("%q: got %+v, %v", tc.record, got, ok)
		}
	}
}

func TestFollowEndsWithTheLog(t *testing.T) {
	path := filepath.Join(t.TempDir(), "kmsg")
	if err := os.WriteFile(path, []byte("4,1,1,-;only line\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var got []string
	err := Kmsg{Path: path}.Follow(t.Context(), func(l Line) { got = append(got, l.Text) })
	if err == nil || len(got) != 1 || got[0] != "only line" {
		t.Errorf("got %q, %v; want the line and the end of file", got, err)
	}
	if err := (Kmsg{Path: path + "x"}).Follow(t.Context(), func(Line) {}); err == nil {
		t.Error("no error for a log that is not there")
	}
}

func FuzzParser(f *testing.F) {
	f.Add(nullDeref)
	for _, text := range forged {
		f.Add(text)
	}
	f.Add("[ 1.0] [ C0] WARNING: CPU: 1 PID\xff\n------------[ cut here ]------------\n---[ end")
	f.Fuzz(func(t *testing.T, text string) {
		for _, fault := range parse(text) {
			if fault.Kind == "" || len(fault.Signature) != 16 || fault.Text == "" || len(fault.Text) > textLines*201*3 {
				t.Errorf("malformed fault %+v", fault)
			}
		}
	})
}

func FuzzParseKmsg(f *testing.F) {
	f.Add([]byte("4,419,5085627,-;text\n"))
	f.Fuzz(func(t *testing.T, record []byte) {
		if l, ok := parseKmsg(record); ok && strings.Contains(l.Text, "\n") {
			t.Errorf("line holds a newline: %q", l.Text)
		}
	})
}
