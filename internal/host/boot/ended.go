package boot

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"runtime"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Going says that the service manager is taking this machine down, and which way,
// so that whoever is told to stop now can tell a reboot from a restart of its
// service. A machine without systemd never says so; its wtmp does, after the boot.
func (Machine) Going(ctx context.Context) wire.Going {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second) // everything is busy then
	defer cancel()
	if askSystemd(ctx, "is-system-running") != "stopping" {
		return ""
	}
	return goingBy(askSystemd(ctx, "list-jobs", "--full", "--no-legend", "--no-pager"))
}

// askSystemd returns what systemctl prints, whatever its exit status. It asks again if there is no
// answer: while systemd stops the agent, it also signals the processes that the agent has just started.
func askSystemd(ctx context.Context, args ...string) string {
	for range 5 {
		if out, err := Here(ctx, "systemctl", args...); out != "" || err == nil {
			return strings.TrimSpace(out)
		}
	}
	return ""
}

// goingBy reads from systemd's jobs what the machine stops for: lines such as
// "2041 reboot.target start waiting".
func goingBy(jobs string) wire.Going {
	for line := range strings.Lines(jobs) {
		f := strings.Fields(line)
		if len(f) < 3 || f[2] != "start" {
			continue
		}
		switch f[1] {
		case "reboot.target", "kexec.target", "soft-reboot.target":
			return wire.GoingReboot
		case "poweroff.target", "halt.target":
			return wire.GoingOff
		}
	}
	return wire.GoingDown
}

// Ordered says what shows that the boot which was up at a time ended in order,
// "" for nothing. It is asked in a later boot.
func (Machine) Ordered(up time.Time) (string, error) {
	layout := utmpAmd64
	if runtime.GOARCH == "arm64" {
		layout = utmpArm64
	}
	return layout.orderedBy("/var/log/wtmp", up)
}

func (u utmp) orderedBy(path string, up time.Time) (string, error) {
	tail, err := safefile.Tail(path, int64(u.size), 1000)
	if errors.Is(err, fs.ErrNotExist) { // newer distributions keep none
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("read shutdown records: %w", err)
	}
	if u.shutDown(tail, up) {
		return path + " has a shutdown record", nil
	}
	return "", nil
}

// utmp is the size of a utmp(5) record and the offset of its time. glibc keeps the times 32-bit
// on x86-64, to share the file with 32-bit programs, but not on arm64.
type utmp struct{ size, time int }

var utmpAmd64, utmpArm64 = utmp{384, 340}, utmp{400, 344}

// The offsets and record types that both architectures share.
const (
	utmpPID    = 4
	utmpUser   = 44
	utmpUserTo = 76
	utmpRunLvl = 1
	utmpBoot   = 2
)

// shutDown reads wtmp records, oldest first, and says whether the boot that was
// up at a time ended with a shutdown: one comes after that time, and no other
// boot before it. A user's program can write only records of logins.
func (u utmp) shutDown(records []byte, up time.Time) bool {
	for ; len(records) >= u.size; records = records[u.size:] {
		r := records[:u.size]
		if int64(binary.LittleEndian.Uint32(r[u.time:])) < up.Unix() {
			continue
		}
		switch binary.LittleEndian.Uint16(r) {
		case utmpBoot:
			return false
		case utmpRunLvl:
			if goesDown(r) {
				return true
			}
		}
	}
	return false
}

// goesDown: systemd and halt write user shutdown, sysvinit the runlevel 0 or 6.
func goesDown(r []byte) bool {
	user, _, _ := strings.Cut(string(r[utmpUser:utmpUserTo]), "\x00")
	return user == "shutdown" || user == "runlevel" && (r[utmpPID] == '0' || r[utmpPID] == '6')
}
