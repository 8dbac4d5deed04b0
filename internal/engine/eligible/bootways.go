package eligible

import (
	"slices"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// nextKernel returns the kernel that a reboot for the task may start, or "" for the running one.
func (o *Task) nextKernel(r *wire.Report) string {
	if o.act.BootsInto() {
		return o.act.Name
	}
	if o.set != nil {
		if next := packages.LatestKernel(packages.LatestKernel(r.Kernel.Release, o.set.Packages), o.set.Dependencies); next != r.Kernel.Release {
			return next
		}
	}
	return r.Pending.Kernel
}

// IsSample reports whether a host that starts now must use the firmware in place of the policy's kexec,
// because no comparable host has booted its next kernel that way. Nobody waits for a sample, so it cannot stall a rollout.
func (o *Task) IsSample(s *state.State, p *policy.Policy, h *inventory.HostStatus) bool {
	if kexec, _ := o.act.Shortcuts(p); !kexec {
		return false
	}
	next := o.nextKernel(&h.Report)
	return next != "" && !s.FirmwareBooted(state.BootClassOf(h.Labels, h.Report.Facts), next, h.Report.Kernel.Release)
}

// PlannedBoot is how a host is expected to reboot.
type PlannedBoot struct {
	Way wire.BootWay
	// Code says why it is not the shortest way that the policy allows, and Because names the kernel or package behind that.
	// With reason.FirmwareSample, Way applies once the sample has passed.
	Code    reason.Code
	Because string
}

// PlanBoot returns how a host would reboot for a task, or for the debt that it leaves. It returns the zero value for no reboot.
func (e *Terms) PlanBoot(h *inventory.HostStatus, o *Task) PlannedBoot {
	p, r := e.Rollout.Policy, &h.Report
	if p.Debt.Reboot > 0 && (o.act == nil || o.act.Action == wire.ActionVendor) {
		o = &Task{act: &state.Act{Action: wire.ActionReboot}}
		switch name := p.Debt.Kernel; {
		case r.Kernel.Named(name):
			return PlannedBoot{}
		case name != wire.Installed:
			o.act.Name = name
		}
	}
	mayReboot := o.Does().Boots() || o.set != nil
	if !mayReboot || !r.Can(wire.ActionReboot) {
		return PlannedBoot{}
	}
	var updated []string
	if o.set != nil {
		for _, x := range slices.Concat(o.set.Packages, o.set.Dependencies) {
			updated = append(updated, x.Name)
		}
	}
	pending, ways := r.Pending, r.BootWays
	pending.Kernel = o.nextKernel(r)
	shortest, because := wire.ShortestWay(pending, updated)
	if !ways.Known() && o.Does().Boots() && r.Protocol > 1 { // released agents use kexec for every reboot order that allows it
		ways.Kexec, shortest = true, wire.BootKexec
	}
	way, code := ways.Choose(p.Kexec, p.SoftReboot, shortest)
	switch {
	case way == wire.BootKexec && o.IsSample(e.s, p, h):
		return PlannedBoot{way, reason.FirmwareSample, "kernel " + pending.Kernel}
	case code == reason.SoftRebootInsufficient && because == "":
		code = reason.SoftRebootUnsupported
	case code == reason.SoftRebootInsufficient || code == reason.FirmwareBootNeeded:
		return PlannedBoot{way, code, because}
	}
	return PlannedBoot{Way: way, Code: code}
}
