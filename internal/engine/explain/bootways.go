package explain

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// BootGroup names hosts that would reboot in the same way for the same reason.
type BootGroup struct {
	eligible.PlannedBoot
	Hosts []string
}

func (g BootGroup) String() string {
	if g.Code == reason.FirmwareSample && g.Way == wire.BootKexec {
		return "firmware reboot until one of these hosts is healthy on " + g.Because + ", then kexec"
	}
	return BootText(g.Way, whyLonger(g.Code, g.Because))
}

// BootText names a way to reboot, with the reason against a shorter one if there is one.
func BootText(way wire.BootWay, why string) string {
	if why == "" {
		return string(way) + " reboot"
	}
	return fmt.Sprintf("%s reboot (%s)", way, why)
}

func whyLonger(code reason.Code, because string) string {
	switch code {
	case reason.FirmwareSample:
		return "sample for " + cmp.Or(because, "the new kernel")
	case reason.SoftRebootInsufficient:
		return cmp.Or(because, "an update") + " needs a full reboot"
	case reason.FirmwareBootNeeded:
		return cmp.Or(because, "an update") + " needs the boot loader"
	case reason.SoftRebootUnsupported:
		return "the host or its agent does not support soft reboots"
	case reason.KexecUnavailable:
		return "the kernel or the agent does not allow kexec"
	case reason.KexecNotInstalled:
		return "kexec-tools is not installed"
	case reason.KexecUnreliable:
		return "the host hung or was unhealthy after an earlier kexec"
	case reason.KexecInUse:
		return "another program loads kexec images"
	case reason.KexecEntryUnknown:
		return "the boot entry cannot be read for kexec"
	}
	return string(code)
}

// Rebooted returns how a host rebooted for its current order, with a Detail for every Code.
func Rebooted(h *state.Host, r *wire.Report) wire.Rebooted {
	b := h.Act.Rebooted(r)
	if b.Way == wire.BootFirmware && h.Act.Sample {
		b.Code, b.Detail = cmp.Or(r.BootWays.NoKexec, reason.FirmwareSample), ""
	}
	b.Detail = cmp.Or(b.Detail, whyLonger(b.Code, ""))
	return b
}

// BootGroups returns how hosts would reboot, the largest group first. It returns nothing for a policy that allows only the firmware.
func BootGroups(s *state.State, v *inventory.Inventory, p *policy.Policy, now time.Time) (groups []BootGroup, warnings []string) {
	if !p.Kexec && !p.SoftReboot {
		return nil, nil
	}
	type key struct {
		eligible.PlannedBoot
		class state.BootClass // set if the group needs a sample
	}
	terms, places := eligible.NewTerms(s, v, eligible.Draft(s, v, p, now), now), map[key]int{}
	var unguarded []string
	for h, task := range plannedTasks(v, p, terms) {
		k := key{PlannedBoot: terms.PlanBoot(h, task)}
		if k.Way == "" {
			continue
		}
		if k.Code == reason.FirmwareSample {
			k.class = state.BootClassOf(h.Labels, h.Report.Facts)
		}
		if _, known := places[k]; !known {
			places[k], groups = len(groups), append(groups, BootGroup{PlannedBoot: k.PlannedBoot})
		}
		g := &groups[places[k]]
		if g.Hosts = append(g.Hosts, h.Name); k.Way == wire.BootKexec && !h.Report.BootWays.HangReset {
			unguarded = append(unguarded, h.Name)
		}
	}
	for i := range groups {
		if g := &groups[i]; g.Code == reason.FirmwareSample && len(g.Hosts) == 1 {
			g.Way = wire.BootFirmware
		}
	}
	slices.SortStableFunc(groups, func(a, b BootGroup) int { return len(b.Hosts) - len(a.Hosts) })
	if n := len(unguarded); n > 0 {
		warnings = append(warnings, fmt.Sprintf(`warning: no watchdog is known to reset %s (%s) if the kernel hangs after kexec; run "afloat host check -o wide" for the missing settings`,
			fleet.Count(n), humanize.List(unguarded, 3, n)))
	}
	return groups, warnings
}
