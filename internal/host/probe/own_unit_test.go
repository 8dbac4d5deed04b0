package probe

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/restart"
)

func TestOwnTransientUnitIsNoLoss(t *testing.T) {
	for pid, want := range map[int]string{os.Getpid(): "", os.Getppid(): "run-u1.service"} {
		u := unit{"Id": "run-u1.service", "ActiveState": "active", "SubState": "running", "Transient": "yes", "MainPID": strconv.Itoa(pid)}
		if got, _ := lost(u); got != want {
			t.Errorf("with the main process %d, a reboot loses %q, want %q", pid, got, want)
		}
	}
}

func TestOwnServiceIsNotRestarted(t *testing.T) {
	h := serviceHost(t)
	self := filepath.Join(h.Root, "proc", strconv.Itoa(os.Getpid()))
	write(t, filepath.Join(self, "cgroup"), "0::/system.slice/nginx.service\n", 0o644)
	write(t, filepath.Join(self, "maps"), "", 0o644)
	if got := staleOf(t, h, restart.Rules{}, time.Time{}); !strings.Contains(got, "nginx.service file /usr/lib/libssl.so.3 restart-unsafe") {
		t.Errorf("got:\n%s", got)
	}
}
