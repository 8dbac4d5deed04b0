package takeover

import (
	"context"
	"os"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/model/standalone"
)

// Configuration management repeats the command, also while a run waits for its random delay.
func TestRepeatingKeepsTheTimer(t *testing.T) {
	const stamp = "var/lib/systemd/timers/stamp-" + updateTimer
	f, s := newHost(t, "", map[string]string{stamp: ""}), standalone.Defaults()
	must(t, f.StartTimers(t.Context(), s))
	must(t, os.WriteFile(f.path(stamp), nil, 0o644))
	must(t, f.StartTimers(t.Context(), s))
	if !f.has(stamp) {
		t.Error("the timer has forgotten its last run")
	}
	s.Schedule, f.failing = []string{"03:00"}, "daemon-reload"
	if err := f.StartTimers(t.Context(), s); err == nil || !f.HasTimers() || !f.enabled[updateTimer] || !f.active[updateTimer] {
		t.Errorf("a failed change left no timer (%v)", err)
	}
	if f.has(stamp) {
		t.Error("the new schedule would fire at once")
	}
}

func TestAScheduleMustNotEnd(t *testing.T) {
	h := Host{Run: func(_ context.Context, _ string, args ...string) (string, error) {
		return "Normalized form: " + args[1] + "\n    Next elapse: Mon 2099-01-05 06:00:00 UTC\n", nil
	}}
	for event, valid := range map[string]bool{"Mon *-*-* 06:00:00": true, "2099/1-*-* 06:00:00": true, "2099-01-05 06:00:00": false, "Mon 2098..2099-*-* 06:00:00": false} {
		if err := h.CheckSchedule(t.Context(), []string{event}); (err == nil) != valid {
			t.Errorf("%s: %v", event, err)
		}
	}
}

func TestDrift(t *testing.T) {
	for timer, file := range map[string]string{aptTimer: unattendedProgram, installTimer: "etc/dnf/automatic.conf"} {
		f, s := newHost(t, "", map[string]string{file: ""}), standalone.Defaults()
		expect := func(want string) {
			t.Helper()
			if got := strings.Join(f.Drift(t.Context(), s), "\n"); !strings.Contains(got, want) || (got == "") != (want == "") {
				t.Errorf("got %q, want %q", got, want)
			}
			must(t, f.StartTimers(t.Context(), s))
		}
		expect("") // not set up yet
		s.Reboot, _ = standalone.ParseWindow("02:00")
		expect(rebootTimer + " does not match")
		f.active[updateTimer] = false
		expect(updateTimer + " is stopped")
		expect("")
		f.enabled[timer] = true
		expect("is on again")
	}
}
