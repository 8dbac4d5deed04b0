package full

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/lab"
)

// untilIdle waits until the guest's processor is 80% idle for a second, but at most a minute.
const untilIdle = `idle() { read -r _ _ _ _ ticks _ </proc/stat; echo "$ticks"; }
for _ in $(seq 60); do before=$(idle); sleep 1; [ $(($(idle) - before)) -lt 80 ] || break; done`

// orderedReboot is the time that one reboot by order keeps a host out of rotation, and its parts, in seconds.
type orderedReboot struct {
	total   float64 // as HAProxy sees it
	drain   float64 // the drain, and the checks that follow it
	arm     float64 // the baseline and the boot loader's entry
	verify  float64 // from the end of the boot: health checks and the new default kernel
	undrain float64
}

// TestDrainTime measures by turns for how long a reboot by order keeps a host out of rotation, and
// how long a bare reboot of the same host takes until systemd has finished. It asserts no time.
// The bare time includes the delay of polling the guest, which lowers the ratio.
func TestDrainTime(t *testing.T) {
	rounds := countFromEnv(t, "AFLOAT_ROUNDS", "3")
	boot(t, 1).benchReboot(rounds)
}

// benchReboot prints the median of each figure.
func (f *fleet) benchReboot(rounds int) {
	h := f.Hosts()[0]
	figures := map[string][]float64{}
	for round := range rounds {
		ordered := f.timeOrderedReboot(h)
		f.script(h, untilIdle)
		bare := f.reboot(h, "reboot").Seconds()
		f.Logf("round %d: by order %+.2f, bare %.2f", round+1, ordered, bare)
		for name, value := range map[string]float64{
			"by_order_ratio": ordered.total / bare, "after_checks_ratio": (ordered.total - ordered.drain) / bare,
			"by_order": ordered.total, "bare": bare,
			"extra_drain_and_checks": ordered.drain, "extra_boot_entry": ordered.arm, "extra_verify": ordered.verify, "extra_undrain": ordered.undrain,
			"extra_other": ordered.total - bare - ordered.drain - ordered.arm - ordered.verify - ordered.undrain,
		} {
			figures[name] = append(figures[name], value)
		}
	}
	figures["by_order_ratio_limit"], figures["by_order_ratio_target"] = []float64{1}, []float64{1.15}
	for _, name := range slices.Sorted(maps.Keys(figures)) {
		unit := "s"
		if strings.Contains(name, "ratio") {
			unit = "x"
		}
		values := slices.Sorted(slices.Values(figures[name]))
		fmt.Printf("bench reboot_%s %.2f %s\n", name, values[len(values)/2], unit)
	}
}

// timeOrderedReboot rolls an idle host into its other kernel.
func (f *fleet) timeOrderedReboot(h *lab.Host) (r orderedReboot) {
	f.Helper()
	other := f.script(h, otherKernel)
	f.script(h, untilIdle)
	if err := f.Proxy().WaitAllUp(f.Context()); err != nil {
		f.Fatal(err)
	}
	r.total = f.timeOutOfRotation(func() {
		f.afloat("rollout", "watch", f.rollInto("turn", other, "unavailable: 1"), "--timeout", "20m")
	}).Seconds()
	if runs := f.script(h, "uname -r"); runs != other {
		f.Fatalf("the host runs %s, want %s", runs, other)
	}
	const journal = "journalctl --no-pager --output=short-monotonic _PID=1 + _SYSTEMD_UNIT=afloat-agent.service --boot="
	before, after := f.script(h, journal+"-1"), f.script(h, journal+"0")
	begun, entering := f.loggedAt(before, "record=begun"), f.loggedAt(after, "record=entering")
	r.drain = begun - f.loggedAt(before, "record=leaving")
	r.arm = f.loggedAt(before, "msg=rebooting") - begun
	r.verify = entering - f.loggedAt(after, "(userspace) = ")
	r.undrain = f.loggedAt(after, "record=entered") - entering
	return r
}

// loggedAt returns the uptime, in seconds, of the last line of a journal that contains text.
func (f *fleet) loggedAt(journal, text string) (uptime float64) {
	f.Helper()
	for _, line := range slices.Backward(strings.Split(journal, "\n")) {
		if strings.Contains(line, text) {
			if _, err := fmt.Sscanf(line, "[%f]", &uptime); err != nil {
				f.Fatalf("no uptime in %q: %v", line, err)
			}
			return uptime
		}
	}
	f.Fatalf("the journal has no line with %q:\n%s", text, journal)
	return 0
}
