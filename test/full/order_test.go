package full

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/polltest"
)

// otherKernel prints the one that is installed and does not run.
const otherKernel = `ls /lib/modules | grep -vx "$(uname -r)"`

// rollInto starts a rollout of the fleet into a kernel, and returns its id. Unavailable is a line of its policy.
func (f *fleet) rollInto(name, kernel, unavailable string) string {
	f.Helper()
	return f.start(fmt.Sprintf("name: %s\ntarget: {kernel: %s}\nwaves: [{size: 100%%, soak: 1s}]\n%s\ntimeouts: {drain: 10m, boot: 15m, stuck: 30m}\n", name, kernel, unavailable))
}

// start starts a rollout by a policy, and returns its id.
func (f *fleet) start(policy string) string {
	f.Helper()
	file := filepath.Join(f.TempDir(), "policy.yaml")
	if err := os.WriteFile(file, []byte(policy), 0o644); err != nil {
		f.Fatal(err)
	}
	said := strings.Fields(f.afloat("rollout", "start", file)) // rollout r1 started: ...
	if len(said) < 2 {
		f.Fatalf("afloat rollout start said %q", said)
	}
	return said[1]
}

// until asks every few seconds, and shows what a command said last if that takes too long.
func (f *fleet) until(limit time.Duration, want string, args ...string) string {
	f.Helper()
	var said string
	if !polltest.Within(limit, 2*time.Second, func() bool {
		said, _ = f.try(args...) // status fails for a rollout that did
		return strings.Contains(said, want)
	}) {
		f.Fatalf("afloat %s does not come to say %q within %s; it says\n%s", strings.Join(args, " "), want, limit, said)
	}
	return said
}

// TestRebootByOrder has a rollout bring a host into a kernel that it does not have: it is
// named by the package's version, installed, booted once, verified, and made the default.
func TestRebootByOrder(t *testing.T) {
	f := boot(t, 1)
	h := f.Hosts()[0]
	other := f.script(h, otherKernel)
	version := f.script(h, "dpkg-query -W -f '${Version}' linux-image-"+other)
	f.script(h, literalCommandLine+"DEBIAN_FRONTEND=noninteractive apt-get purge -qy linux-image-"+other+" >&2 && apt-get -q update >&2")
	id := f.rollInto("by-version", version, "unavailable: 100%")
	f.untilRollout(25*time.Minute, id, complete)
	if got := f.script(h, "uname -r"); got != other {
		t.Errorf("the host runs %s, want %s", got, other)
	}
	if f.reboot(h, "reboot"); f.script(h, "uname -r") != other {
		t.Errorf("%s did not become the default", other)
	}
	// Only the other kernel has booted through the firmware by order, so only that one is started by kexec.
	id = f.rollInto("sample", h.Kernel.Release, "unavailable: 100%\nboot: kexec")
	f.untilRollout(25*time.Minute, id, complete)
	id = f.rollInto("by-kexec", other, "unavailable: 100%\nboot: kexec")
	f.untilRollout(25*time.Minute, id, complete)
	log, err := h.ConsoleLog()
	if grub := log[max(0, strings.LastIndex(log, "Booting ")):]; err != nil || !strings.Contains(grub, h.Kernel.Release) || f.script(h, "uname -r") != other {
		t.Errorf("the host was to be brought into %s without GRUB, which said last: %s (%v)", other, grub, err)
	}
}
