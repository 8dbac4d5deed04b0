package unit

import (
	"context"
	"os"
	"strconv"
	"time"

	"github.com/afloat-project/afloat/internal/base/safefile"
)

// LeaveCaller moves this process into a scope of its own, so that it outlives the service or the session that has
// started it. It returns that service, or "". A process that systemd has started stays, because the unit is its own.
func (s *Systemd) LeaveCaller(ctx context.Context) (caller string, err error) {
	if os.Getppid() == 1 {
		return "", nil
	}
	groups, _ := safefile.ReadFile("/proc/self/cgroup") // the caller is then unknown
	caller = ofCgroups(string(groups), topCgroups("/"))
	const stopWithin = 15 * time.Minute // as in the timer's service
	pid := strconv.Itoa(os.Getpid())
	_, err = s.Ask(ctx, "busctl", "call", "org.freedesktop.systemd1", "/org/freedesktop/systemd1", "org.freedesktop.systemd1.Manager",
		"StartTransientUnit", "ssa(sv)a(sa(sv))", "afloat-update-"+pid+".scope", "fail", "4", "PIDs", "au", "1", pid,
		"Description", "s", "Package updates by afloat", "CollectMode", "s", "inactive-or-failed",
		"TimeoutStopUSec", "t", strconv.FormatInt(stopWithin.Microseconds(), 10), "0")
	return caller, err
}
