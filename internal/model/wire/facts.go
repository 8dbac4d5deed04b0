package wire

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/restart"
)

// Facts describe a host's system. They are the host's own claim.
type Facts struct {
	// OS and Release are ID and VERSION_ID of os-release. Older agents send no facts.
	OS      string `json:"os,omitempty" since:"2"`
	Release string `json:"release,omitempty" since:"2"`
	Arch    string `json:"arch,omitempty" since:"2"`
	// SecureBoot is "true" or "false", or "" if the firmware's state cannot be read.
	SecureBoot string `json:"secure_boot,omitempty" since:"2"`
	// Role is the result of the hooks in active.d, or "" without one.
	Role string `json:"role,omitempty" since:"2"`
}

// Platform returns the distribution release and architecture.
func (f Facts) Platform() packages.Platform {
	return packages.Platform{OS: f.OS, Release: f.Release, Arch: f.Arch}
}

// Validate rejects values that are too long or not printable.
func (f Facts) Validate() error {
	if err := cmp.Or(checkName(f.OS, maxID), checkName(f.Release, maxID), checkName(f.Arch, maxID), checkName(f.SecureBoot, maxID), checkName(f.Role, maxID)); err != nil {
		return fmt.Errorf("facts: %w", err)
	}
	return nil
}

// Selectable returns what selectors can match of a report.
func (r *Report) Selectable() fleet.Facts {
	if r.Facts.OS == "" {
		// The role is known before the other facts, and the order of a pair must not wait for them.
		return fleet.Facts{len(fleet.FactKeys) - 1: r.Facts.Role}
	}
	f := r.Facts
	return fleet.Facts{f.OS, f.Release, f.Arch, r.Kernel.Release, r.Agent, f.SecureBoot, strconv.FormatBool(r.Pending.NeedsReboot()), f.Role}
}

// SafeToRestart reports whether afloat restarts a service by default after an update.
func SafeToRestart(unit string) bool { return restart.Default(unit) == "" }

// NeedsRestart reports whether a service that is safe to restart runs replaced code.
func (p Pending) NeedsRestart() bool { return slices.ContainsFunc(p.Restart, SafeToRestart) }

// NeedsReboot reports whether only a reboot puts the installed updates into effect.
func (p Pending) NeedsReboot() bool {
	return p.Kernel != "" || len(p.Reboot) > 0 || slices.ContainsFunc(p.Restart, needsReboot)
}

// Equal reports whether both name the same updates.
func (p Pending) Equal(q Pending) bool {
	return p.Kernel == q.Kernel && slices.Equal(p.Reboot, q.Reboot) && slices.Equal(p.Restart, q.Restart)
}
