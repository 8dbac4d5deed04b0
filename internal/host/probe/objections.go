package probe

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/hook"
	"github.com/afloat-project/afloat/internal/base/safefile"
)

// Objections are the reasons not to reboot the host right now: whoever holds shutdowns
// up or is logged in, and the vetoes. A question that is not answered is an objection.
func (h *Host) Objections(ctx context.Context, config string) []string {
	return append(answers(ctx, h.seated), h.Vetoes(ctx, config)...)
}

func answers(ctx context.Context, ask func(context.Context) ([]string, error)) []string {
	found, err := ask(ctx)
	if err != nil {
		found = append(found, err.Error())
	}
	return found
}

// Vetoes are the reasons not to disrupt the host's services right now: whoever installs
// packages, a check that could not be run afterwards, and what the owner's programs in
// veto.d say.
func (h *Host) Vetoes(ctx context.Context, config string) []string {
	all := answers(ctx, h.packagers)
	if _, err := hook.In(filepath.Join(config, checks)); err != nil { // after the disruption it is too late
		all = append(all, err.Error())
	}
	return append(all, h.ownersSay(ctx, filepath.Join(config, vetoes), "veto")...)
}

// packagers are programs that hold the lock of a package manager.
func (h *Host) packagers(context.Context) ([]string, error) {
	var found []string
	for _, path := range []string{"var/lib/dpkg/lock-frontend", "var/lib/dpkg/lock", "var/lib/rpm/.rpm.lock"} {
		pid, err := lockedBy(filepath.Join(h.Root, path))
		if err != nil {
			return found, fmt.Errorf("check for a running package manager: %w", err)
		}
		if pid == 0 {
			continue
		}
		name, _ := safefile.ReadFile(fmt.Sprintf("/proc/%d/comm", pid)) // it may be gone by now
		words := fmt.Sprintf("packages are being installed by %s (pid %d)", strings.TrimSpace(string(name)), pid)
		if !slices.Contains(found, words) {
			found = append(found, words)
		}
	}
	return found, nil
}

// lockedBy is the process that has locked a file, 0 for none.
func lockedBy(path string) (int32, error) {
	f, err := safefile.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	defer f.Close()
	lock := unix.Flock_t{Type: unix.F_WRLCK}
	if err := unix.FcntlFlock(f.Fd(), unix.F_GETLK, &lock); err != nil {
		return 0, fmt.Errorf("check the lock on %s: %w", path, err)
	}
	if lock.Type == unix.F_UNLCK {
		return 0, nil
	}
	return lock.Pid, nil
}

const logind = "systemd-logind.service"

// seated are people and programs that logind knows to mind a shutdown. Where there is
// no logind, nobody can have told it.
func (h *Host) seated(ctx context.Context) ([]string, error) {
	units, err := h.units(ctx, logind)
	if err != nil {
		return nil, err
	}
	if len(units) == 0 || units[0]["ActiveState"] != "active" {
		return nil, nil
	}
	var found []string
	inhibitors, err := h.logindSays(ctx, "ListInhibitors")
	if err != nil {
		return nil, err
	}
	for _, i := range inhibitors { // what, who, why, mode, uid, pid
		if i[3] == "block" && strings.Contains(i[0], "shutdown") {
			found = append(found, fmt.Sprintf("%s holds a shutdown inhibitor lock: %s", i[1], i[2]))
		}
	}
	if ignoresSessions(ctx) {
		return found, nil
	}
	sessions, err := h.logindSays(ctx, "ListSessions")
	if err != nil {
		return nil, err
	}
	for _, s := range sessions { // id, uid, user, seat, path
		is, err := h.Ask(ctx, "loginctl", "show-session", "--property=Class", "--property=State", "--", s[0])
		if err == nil && (!strings.Contains(is, "Class=user") || strings.Contains(is, "State=closing")) {
			continue
		}
		found = append(found, fmt.Sprintf("user %s is logged in (session %s)", s[2], s[0]))
	}
	return found, nil
}

// logindSays returns the rows that a method of logind returns. Each has at least four columns.
func (h *Host) logindSays(ctx context.Context, method string) (rows [][]string, err error) {
	said, err := h.Ask(ctx, "busctl", "call", "org.freedesktop.login1", "/org/freedesktop/login1", "org.freedesktop.login1.Manager", method)
	if err == nil {
		rows, err = parseBusRows(said, 4)
	}
	if err != nil {
		return nil, fmt.Errorf("query logind for sessions and inhibitors: %w", err)
	}
	return rows, nil
}
