package crash

import (
	"os"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/model/wire"
)

func fixture(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func onlyFault(t *testing.T, log string) Fault {
	t.Helper()
	faults := parse(log)
	if len(faults) != 1 {
		t.Fatalf("%d faults in %.120q, want 1", len(faults), log)
	}
	return faults[0]
}

const trace = "\n<4>RIP: 0010:f+0x1/0x2\n<4>Call Trace:\n<4> g+0x1/0x2\n"

// The wordings are those of Debian's sources of 5.10, 6.1, 6.12 and 7.3.
func TestHardLockups(t *testing.T) {
	log := fixture(t, "hard-lockup-6.8.log")
	want := onlyFault(t, log)
	if want.Kind != wire.CrashOops || !want.Backed(0) || !strings.Contains(want.Text, wire.InPatch+"fixed_show)") {
		t.Errorf("got %+v, want an oops in fixed_show that needs no taint flag", want)
	}
	for _, line := range []string{
		"NMI watchdog: Watchdog detected hard LOCKUP on cpu 12",
		"watchdog: CPU3: Watchdog detected hard LOCKUP on cpu 4",
		"NMI watchdog: Watchdog detected hard LOCKUP on cpu 0Modules linked in: xfs libcrc32c", // RHEL 8
	} {
		if got := onlyFault(t, strings.Replace(log, "watchdog: Watchdog detected hard LOCKUP on cpu 1", line, 1)); got.Signature != want.Signature {
			t.Errorf("%s: another signature", line)
		}
	}
	for _, forged := range []string{"<3>tmpfs: Unknown parameter 'Watchdog detected hard LOCKUP on cpu 1", "<6>Watchdog detected hard LOCKUP on cpu 1"} {
		if faults := parse(forged + trace); faults != nil {
			t.Errorf("%s is taken for %+v", forged, faults)
		}
	}
}

func TestStalls(t *testing.T) {
	for _, line := range []string{
		"INFO: task kworker/u8:1:77 blocked for more than 120 seconds.",
		"INFO: task dd:77 blocked in I/O wait for more than 120 seconds.",
		"rcu: INFO: rcu_preempt detected stalls on CPUs/tasks:",
		"rcu: INFO: rcu_sched self-detected stall on CPU",
		"rcu: INFO: rcu_preempt detected expedited stalls on CPUs/tasks: { 1-.... } 26 jiffies s: 5 root: 0x2/.",
		"rcu: INFO: rcu_preempt detected stall, but suppressed full report due to a stuck CSD-lock.",
		"rcu: INFO: rcu_preempt detected expedited stalls, but suppressed full report due to a stuck CSD-lock.",
		"INFO: rcu_tasks detected stalls on tasks:",
		"INFO: rcu_tasks_trace detected stalls on tasks:",
	} {
		t.Run(line, func(t *testing.T) {
			if f := onlyFault(t, "<3>"+line+"\n"); f.Kind != wire.CrashWarning {
				t.Errorf("kind %s", f.Kind)
			}
		})
	}
	lockup := fixture(t, "soft-lockup-a.log")
	if faults := parse(lockup + "<3>[ 5000.5] rcu: INFO: rcu_preempt self-detected stall on CPU\n"); len(faults) == 0 || faults[0].Kind != wire.CrashOops {
		t.Errorf("a stall hides the lockup before it: %+v", faults)
	}
}

func TestHardwarePanics(t *testing.T) {
	for message, want := range map[string]wire.CrashKind{
		"Fatal machine check on current CPU":                              wire.CrashWarning,
		"Fatal local machine check":                                       wire.CrashWarning,
		"Local fatal machine check!":                                      wire.CrashWarning,
		"Panicing machine check CPU died":                                 wire.CrashWarning,
		"Too many consecutive machine checks while accessing user data":   wire.CrashWarning,
		"Consecutive machine checks to different user pages":              wire.CrashWarning,
		"Timeout: Not all CPUs entered broadcast exception handler":       wire.CrashWarning,
		"Timeout: Subject CPUs unable to finish machine check processing": wire.CrashWarning,
		"Timeout: Monarch CPU did not finish machine check processing":    wire.CrashWarning,
		"MCA architectural violation!":                                    wire.CrashWarning,
		"Failed kernel mode recovery":                                     wire.CrashWarning,
		"Fatal hardware error!":                                           wire.CrashWarning,
		"GHES: Fatal hardware error":                                      wire.CrashWarning,
		"UE memory read error on DIMM_A1 (channel:0 page:0x1 offset:0x0)": wire.CrashWarning,
		"EDAC: PCI Parity Error":                                          wire.CrashWarning,
		"Memory failure on page 1a2b":                                     wire.CrashWarning,
		"NMI IOCK error: Not continuing":                                  wire.CrashWarning,
		"NMI: Not continuing":                                             wire.CrashOops,
		"Hard LOCKUP":                                                     wire.CrashOops,
		"hung_task: blocked tasks":                                        wire.CrashOops,
	} {
		t.Run(message, func(t *testing.T) {
			if f := onlyFault(t, "<0>"+panicked+": "+message+trace); f.Kind != want {
				t.Errorf("kind %s, want %s", f.Kind, want)
			}
		})
	}
}

func TestVaryingTextIsNotInSignatures(t *testing.T) {
	if a, b := onlyFault(t, fixture(t, "soft-lockup-a.log")), onlyFault(t, fixture(t, "soft-lockup-b.log")); a.Signature != b.Signature {
		t.Error("the two soft lockups have different signatures")
	}
	seen := map[string]string{}
	for _, same := range [][2]string{
		{"watchdog: BUG: soft lockup - CPU#2 stuck for 22s! [nginx:1]", "watchdog: BUG: soft lockup - CPU#17 stuck for 145s! [kworker/u8:2:99]"},
		{"BUG: workqueue lockup - pool cpus=0 node=0 flags=0x0 nice=0 stuck for 33s!", "BUG: workqueue lockup - pool cpus=0-7 flags=0x4 nice=-20 stuck for 61s!"},
		{"BUG: scheduling while atomic: nginx/12/0x00000002", "BUG: scheduling while atomic: a: b/99/0x00000100"},
		{"BUG: workqueue leaked lock or atomic: kworker/0:1/0x00000001/7", "BUG: workqueue leaked lock or atomic: kworker/u8:3/0x00000001/9"},
		{"BUG: workqueue leaked atomic, lock or RCU: kworker/0:1[7]", "BUG: workqueue leaked atomic, lock or RCU: kworker/u8:3[9]"},
		{"BUG: using smp_processor_id() in preemptible [00000000] code: cat/7", "BUG: using smp_processor_id() in preemptible [00000000] code: java/9"},
		{"BUG: Bad page state in process cat  pfn:1a2b3", "BUG: Bad page state in process java  pfn:10f"},
		{"BUG: Bad page map in process cat  pte:1a2b3c4d pmd:10f00067", "BUG: Bad page map in process java  pte:00000001 pmd:1b00f0067"},
		{"BUG: spinlock bad magic on CPU#0, cat/7", "BUG: spinlock bad magic on CPU#3, java/9"},
		{"BUG: Dentry 00000000a1b2c3d4{i=1f,n=a}  still in use (1) [unmount of ext4 sda1]", "BUG: Dentry 00000000d4c3b2a1{i=2,n=log}  still in use (2) [unmount of ext4 dm-0]"},
		{"BUG: TASK stack guard page was hit at 00000000a1b2c3d4 (stack is 00000000a1b2c3d5..00000000a1b2c3d6)", "BUG: TASK stack guard page was hit at (____ptrval____) (stack is (____ptrval____)..(____ptrval____))"},
		{"BUG: KFENCE: use-after-free read in f+0x1/0x2 [afloat_fix_1a2b]", "BUG: KFENCE: use-after-free read in f+0x3/0x4 [afloat_fix_9f8e]"},
		{"general protection fault, probably for non-canonical address 0xdead000000000122: 0000 [#1] PREEMPT SMP NOPTI", "general protection fault, maybe for address 0xffff888000000001: 0000 [#2] SMP PTI"},
		{"divide error: 0000 [#1] PREEMPT SMP NOPTI", "divide error: 0000 [#1] PREEMPT SMP PTI"},
		{panicked + ": EXT4-fs (device sda1): panic forced after error", panicked + ": EXT4-fs (device nvme0n1p2): panic forced after error"},
	} {
		a, b := onlyFault(t, "<0>"+same[0]+trace), onlyFault(t, "<0>"+same[1]+trace)
		if a.Signature != b.Signature {
			t.Errorf("different signatures:\n%s\n%s", normal(same[0]), normal(same[1]))
		}
		if other, ok := seen[a.Signature]; ok {
			t.Errorf("one signature:\n%s\n%s", other, same[0])
		}
		seen[a.Signature] = same[0]
	}
}

// A fleet has agents of several versions. These signatures were computed by 5654a0f.
func TestSignaturesOfReleasedAgents(t *testing.T) {
	for _, tc := range []struct{ log, want string }{
		{fixture(t, "oops-in-patch.log"), "ffdf328dea7c57bf"},
		{"<1>BUG: unable to handle page fault for address: ffffffffc0a01000" + trace, "df6f6fd5ebbfba47"},
		{"<2>kernel BUG at fs/ext4/inode.c:2734!" + trace, "ada0604a0bfe1dfd"},
		{"<4>general protection fault, probably for non-canonical address 0xdead000000000122: 0000 [#1] PREEMPT SMP NOPTI" + trace, "5fba2ba9a724ce17"},
		{"<0>" + panicked + ": sysrq triggered crash" + trace, "f8bf1474f1ccc962"},
	} {
		if got := parse(tc.log)[0].Signature; got != tc.want {
			t.Errorf("signature %s, want %s: %.60q", got, tc.want, tc.log)
		}
	}
}
