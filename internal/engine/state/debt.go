package state

import (
	"time"

	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Debt is the reboot that a host owes: an old kernel is kept safe by live patches.
type Debt struct {
	Since time.Time `json:"since"`
	// Patches is how many live patches were put on since the last boot.
	Patches int `json:"patches"`
	// Boot is the sum of the boot id in which it was incurred: any other boot pays it.
	Boot uint32 `json:"boot"`
	// Vendor is set if the live patches are a vendor's.
	Vendor bool `json:"vendor,omitempty"`
	// Due is set if the debt began with a CVE that has no live patch.
	Due time.Time `json:"due,omitzero"`
}

// Owes is a host whose debt changed without afloat's order: it booted by
// itself, or runs a live patch that it was not told to put on now.
type Owes struct {
	Host fleet.HostID `json:"host"`
	Boot uint32       `json:"boot"`
	// Live: it runs a live patch.
	Live bool `json:"live,omitempty"`
	// Vendor: that live patch is a vendor's.
	Vendor bool `json:"vendor,omitempty"`
	// Due is set if the host has not booted, but has a CVE that only a reboot fixes.
	Due time.Time `json:"due,omitzero"`
}

// RebootRollout begins the rollout of the reboots that a live rollout owes.
type RebootRollout struct {
	Rollout string         `json:"rollout"`
	Of      string         `json:"of"`
	Sample  []fleet.HostID `json:"sample,omitempty"`
}

// Booted is what an ordered action proved about a class of hardware: a boot, for
// the kernel by the name it was ordered by.
type Booted struct {
	Kernel   string `json:"kernel,omitempty"`
	Hardware string `json:"hardware,omitempty"`
}

// Proof is how often a kernel has booted on a class of hardware by order.
type Proof struct {
	Booted
	OK     int `json:"ok"`
	Failed int `json:"failed,omitempty"`
}
