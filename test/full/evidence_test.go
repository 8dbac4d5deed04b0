package full

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/lab"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// patience is the limit of each wait. An emulated boot takes many minutes on a busy machine.
const patience = 20 * time.Minute

// prepareKdump loads the capture kernel, and removes what the lab adds that would be in the way:
//   - ramoops, because the kernel takes only one pstore backend;
//   - the watchdog, which would reset the guest before the capture kernel has booted;
//   - memmap=, whose dollar sign kdump-config would expand.
const prepareKdump = `rm -f /etc/modules-load.d/ramoops.conf /etc/systemd/system.conf.d/watchdog.conf
systemctl daemon-reload
grep -x inactive /sys/class/watchdog/watchdog0/state
cat >>/etc/default/kdump-tools <<EOF
USE_KDUMP=1
KDUMP_CMDLINE="$(sed -E 's/ (memmap|crashkernel)=[^ ]*//g' /proc/cmdline)"
MAKEDUMP_ARGS="-l -d 31"
EOF
systemctl restart kdump-tools
grep -x 1 /sys/kernel/kexec_crash_loaded`

// TestEvidence makes a live patch oops on a host that panics on an oops. kdump saves the first
// panic, and EFI pstore saves the second. Both must give the same signature and name the patched function.
// The guest then has systemd-boot, so the test of that boot loader follows.
//
// The files that the guest leaves are copied to out/evidence. internal/host/crash/testdata has such a copy.
func TestEvidence(t *testing.T) {
	const diff = "testdata/oopses.patch"
	f := bootWith(t, 1, map[string]string{"kdump": diff, "pstore": diff}, "--install", "systemd-boot,dosfstools,fdisk,kdump-tools,makedumpfile")
	h := f.Hosts()[0]
	f.script(h, prepareKdump)

	id, boot := f.oops(h, "kdump")
	f.await("kdump saves the dump", func() bool {
		log, err := h.ConsoleLog()
		_, after, saved := strings.Cut(log, "saved vmcore in")
		return err == nil && saved && strings.Contains(after, "reboot: ")
	})
	f.powerCycle(h, func() error { return h.AddDisk(512) })
	byKdump := f.reportedPanic(h, id, boot, "kdump saved /var/crash/", "/var/crash")

	f.script(h, "systemctl disable kdump-tools\n"+byUEFI+"\nsync")
	f.powerCycle(h, h.BootByUEFI)
	f.script(h, "modprobe efi_pstore && grep efi /sys/module/pstore/parameters/backend && sysctl kernel.panic_on_oops=1")
	id, boot = f.oops(h, "pstore")
	byPstore := f.reportedPanic(h, id, boot, " /var/lib/systemd/pstore/", "/var/lib/systemd/pstore")

	if byKdump.Signature != byPstore.Signature {
		t.Errorf("one fault has signature %s from kdump and %s from EFI pstore", byKdump.Signature, byPstore.Signature)
	}
	if parts := f.script(h, "find /var/lib/systemd/pstore -name 'dmesg-efi*' | xargs grep -l '^Panic#'"); len(strings.Fields(parts)) < 2 {
		t.Errorf("the panic is not in several parts, so joining them was not tested: %q", parts)
	}
	f.part("systemd-boot", (*fleet).rebootsBySystemdBoot)
}

// oops rolls a live patch out and runs into its fault. It returns the rollout and the boot that ends.
func (f *fleet) oops(h *lab.Host, patch string) (id, boot string) {
	f.Helper()
	id = f.start(fmt.Sprintf("name: %[1]s\ntarget: {live: %[1]s}\nwaves: [{size: 100%%, soak: 2h}]\n", patch))
	f.untilRollout(patience, id, oneSoaking)
	boot = f.script(h, "cat /proc/sys/kernel/random/boot_id")
	f.script(h, "sync; (sleep 2; head -c1 /proc/kmsg) >/dev/null 2>&1 &")
	f.Logf("%s: the live patch is loaded and about to oops", patch)
	return id, boot
}

// powerCycle changes the guest's hardware while it is off, and waits until it has booted.
func (f *fleet) powerCycle(h *lab.Host, change func() error) {
	f.Helper()
	f.afloat("lab", "fault", h.Name, "power-off")
	if err := change(); err != nil {
		f.Fatal(err)
	}
	if err := h.Start(); err != nil {
		f.Fatal(err)
	}
	f.await("the agent runs", func() bool {
		_, err := h.Run(f.Context(), "systemctl", "is-active", "afloat-agent")
		return err == nil
	})
}

// reportedPanic returns the panic that the agent reports for a boot, checks that it has reached the
// server, and ends the rollout. The report must name source. The logs below dir are kept.
func (f *fleet) reportedPanic(h *lab.Host, id, boot, source, dir string) wire.Crash {
	f.Helper()
	var status struct{ Report wire.Report }
	at := -1
	f.await("the agent reports how the boot ended", func() bool {
		out, err := h.Run(f.Context(), "afloat-agent", "status", "-o", "json")
		if err == nil && json.Unmarshal([]byte(out), &status) == nil {
			at = slices.IndexFunc(status.Report.Crashes, func(c wire.Crash) bool { return c.ID == "boot-"+boot })
		}
		return at >= 0
	})
	f.keepLogs(h, dir)
	c := status.Report.Crashes[at]
	f.Logf("%s with signature %s:\n%s", c.Kind, c.Signature, c.Text)
	const patched = wire.InPatch + "kmsg_open)"
	if c.Kind != wire.CrashPanic || c.Signature == "" || c.Live == "" || !strings.Contains(c.Text, patched) || !strings.Contains(c.Text, source) {
		f.Fatalf("got %+v, want a panic in kmsg_open of the live patch, with a signature, from%s", c, source)
	}
	f.until(patience, c.ID, "host", "explain", h.Name, "-o", "json")
	_, _ = f.try("rollout", "abort", id, "--reason", "it has crashed") // it may be reverted already
	_, _ = f.try("host", "release", h.Name, "--reason", "the test continues")
	return c
}

// keepLogs copies the kernel logs below a guest's directory to out/evidence, and logs all file times.
func (f *fleet) keepLogs(h *lab.Host, dir string) {
	f.Helper()
	f.Log(f.script(h, "find "+dir+` -type f -printf '%T@ %m %s %p\n' | sort`))
	for path := range strings.FieldsSeq(f.script(h, "find "+dir+" -type f -name 'dmesg*'")) {
		text, err := h.Run(f.Context(), "cat", path)
		to := filepath.Join("../../out/evidence", path)
		if err == nil {
			err = os.MkdirAll(filepath.Dir(to), 0o755)
		}
		if err == nil {
			err = os.WriteFile(to, []byte(text), 0o644)
		}
		if err != nil {
			f.Fatal(err)
		}
	}
}

func (f *fleet) await(what string, done func() bool) {
	f.Helper()
	began := time.Now()
	if !polltest.Within(patience, 3*time.Second, done) {
		f.Fatalf("timed out after %s: %s", patience, what)
	}
	f.Logf("%s: after %.0f s", what, time.Since(began).Seconds())
}
