package agent

import (
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/base/subprocess"
)

// AvoidHugePages starts this program again with transparent huge pages turned off, if the kernel would use them
// unasked, as Debian's and RHEL's do. It returns if that is not needed or not possible.
//
// GODEBUG=disablethp covers only Go's heap. The runtime's own tables get another 4 MB of huge pages, some of
// them before main begins, so only a new start helps. Children inherit the setting, and without systemd those
// may be services, so there it is left alone.
func AvoidHugePages() {
	setting, _ := safefile.Bytes("/sys/kernel/mm/transparent_hugepage/enabled", 4096) // a kernel without them lacks it
	underSystemd := os.Getenv("INVOCATION_ID") != ""
	if !underSystemd || !strings.Contains(string(setting), "[always]") || hugePagesAreOff() {
		return
	}
	_ = unix.Prctl(unix.PR_SET_THP_DISABLE, 1, 0, 0, 0)
	if hugePagesAreOff() { // otherwise the new start would do the same, without end
		_ = subprocess.Restart() // a failure only costs memory
	}
}

func hugePagesAreOff() bool {
	off, err := unix.PrctlRetInt(unix.PR_GET_THP_DISABLE, 0, 0, 0, 0)
	return err == nil && off != 0
}
