package executor

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// A short way is broken on a host if a change failed after it, and then worked through the firmware.
// Failed health checks count only twice in a row, because an outage elsewhere may have ended between the two boots.
// A file in the state directory turns that way off until the administrator removes it.

func (h *Executor) brokenFile(way wire.BootWay) string {
	return filepath.Join(h.Journal.Dir, "no-"+string(way)+"-reboot")
}

// brokenWay returns why a short way is turned off, or nil.
func (h *Executor) brokenWay(way wire.BootWay) error {
	if _, err := os.Stat(h.brokenFile(way)); err == nil {
		return fmt.Errorf("%s reboots are off, because the host hung or was unhealthy after one; remove %s to try again", way, h.brokenFile(way))
	}
	return nil
}

// shortBoot returns the nonce of the order whose newest reboot took a short way and has not passed its health checks, or "".
func (h *Executor) shortBoot() string {
	if h.byHand || h.hands.Boots == nil {
		return ""
	}
	if a := h.lastAttempt(); a.Way != wire.BootFirmware && !a.Healthy {
		return a.Nonce
	}
	return ""
}

// suspect turns an attempt of a short way into the firmware boot that follows its failure.
func (a *attempt) suspect(detail string) {
	if a.Code = reason.KexecUnreliable; a.Way == wire.BootSoft {
		a.Code = reason.SoftRebootFailed
	}
	a.Suspect, a.Way, a.Detail = a.Way, wire.BootFirmware, detail
}

// judgeWay turns a short way off if the host needed the firmware to pass the health checks that it has just passed.
func (h *Executor) judgeWay() error {
	a, j := h.lastAttempt(), &h.Journal.State
	switch last := j.OrderedAction; {
	case h.hands.Boots == nil, last == nil, last.Nonce != a.Nonce, a.Healthy, a.Way == wire.BootFirmware && a.Suspect == "":
		return nil
	case last.Failed != "", j.Update.Active() && j.Update.Retrying(): // the change was at fault
		return nil
	}
	if running, err := h.machine.Kernel(); err != nil || running.Release != a.Release {
		return err
	}
	if h.wasReset(a, j.Boot) {
		a.suspect("the host was reset during the " + string(a.Way) + " reboot")
	}
	if err := h.recordWay(a); err != nil {
		return err
	}
	a.Healthy = true
	return h.storeAttempt(a)
}

// hasBrokenWay reports whether a short way to reboot has failed on this host.
func (h *Executor) hasBrokenWay() bool {
	return h.brokenWay(wire.BootKexec) != nil || h.brokenWay(wire.BootSoft) != nil
}

// wasReset reports whether the boot with an ID came through the firmware although the attempt took a short way.
func (h *Executor) wasReset(a attempt, bootID string) bool {
	if a.Boot == bootID {
		return false
	}
	if a.Way == wire.BootKexec {
		return h.hands.Boots.StartedByLoader()
	}
	return a.Way == wire.BootSoft && !a.Done // a soft reboot keeps the boot's ID
}

// recordWay stores the success or failure of an attempt's short way. Repeating it counts no second failure.
func (h *Executor) recordWay(a attempt) error {
	first := filepath.Join(h.Journal.Dir, "unhealthy-"+string(cmp.Or(a.Suspect, a.Way))+"-reboot")
	if a.Suspect != "" {
		if order, err := safefile.ReadFile(first); a.CameUp && (err != nil || string(order) == a.Nonce) {
			return safefile.Replace(first, []byte(a.Nonce), 0o600)
		}
		h.log.Warn("turning off a way to reboot", "way", a.Suspect, "why", a.Detail)
		if err := safefile.Replace(h.brokenFile(a.Suspect), []byte(a.Detail+"\n"), 0o600); err != nil {
			return err
		}
	}
	if err := os.Remove(first); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
