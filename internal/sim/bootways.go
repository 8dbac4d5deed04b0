package sim

import (
	"cmp"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// bootWays returns the short ways that the host supports.
func (h *host) bootWays() wire.BootWays {
	var f PackageFaults
	if h.pkgs != nil {
		f = h.pkgs.faults
	}
	if f.FirmwareOnly {
		return wire.BootWays{NoKexec: reason.KexecNotInstalled}
	}
	return wire.BootWays{Kexec: true, Soft: true, HangReset: !f.NoWatchdog}
}

// startReboot chooses the way of an ordered reboot as the agent does, and returns how long it takes on average.
func (h *host) startReboot(s *shard, a converge.Action, now time.Duration) time.Duration {
	if s.w.facts && a.Update != nil { // an agent reports each step, and the server times the reboot from this one
		h.told = told{}
		h.tell(s, now)
	}
	var r wire.Report
	h.describe(s, &r, now)
	shortest, _ := a.ShortestWay(r.Pending, cmp.Or(a.Object, h.kernel.Release), h.kernel.Release)
	way, code := h.bootWays().Choose(a.Kexec, a.Soft, shortest)
	h.m.rebooted = &wire.Rebooted{Nonce: h.j.Desired.Nonce, Way: way, Code: code}
	switch way {
	case wire.BootSoft:
		h.m.sent, h.m.next = false, ""
		return h.group.takes.soft
	case wire.BootKexec:
		return h.group.takes.kexec
	default:
		return h.group.takes.boot
	}
}

// softRebooted notes that all of user space runs current code.
func (h *host) softRebooted(s *shard, _ string) error {
	if k := h.historyIn(s.w); k != nil {
		k.truth.Reboots++
	}
	h.rebootedFor = s.w.archive.published() + 1
	return h.restarted(s, "")
}
