package probe

import (
	"os"
	"strconv"
	"testing"
)

func TestOwnTransientUnitIsNoLoss(t *testing.T) {
	for pid, want := range map[int]string{os.Getpid(): "", os.Getppid(): "run-u1.service"} {
		u := unit{"Id": "run-u1.service", "ActiveState": "active", "SubState": "running", "Transient": "yes", "MainPID": strconv.Itoa(pid)}
		if got, _ := lost(u); got != want {
			t.Errorf("with the main process %d, a reboot loses %q, want %q", pid, got, want)
		}
	}
}
