package wire

import (
	"fmt"
	"time"
)

// Measure asks a host to attach a Usage to its requests for orders. It needs no signature, because
// measuring changes nothing. The zero value asks for nothing.
type Measure struct {
	// Every is the time between two readings.
	Every time.Duration `json:"every_ns,omitempty" since:"2"`
	// Baseline asks for a reading before the host acts on the orders that carry it.
	Baseline bool `json:"baseline,omitempty" since:"2"`
}

// MinMeasureEvery is the shortest interval that an agent accepts.
const MinMeasureEvery = 2 * time.Second

// MaxUsageUnits limits Usage.Units.
const MaxUsageUnits = 100

// Usage is one reading of a host's resource counters.
type Usage struct {
	// Boot is the boot ID, and Uptime the time of the reading on CLOCK_BOOTTIME.
	Boot   string        `json:"boot,omitempty" since:"2"`
	Uptime time.Duration `json:"uptime_ns,omitempty" since:"2"`
	// Kernel has the time spent in the kernel, its unreclaimable memory, and the pressure of the whole host.
	Kernel Counters `json:"kernel,omitzero" since:"2"`
	// Segments and Retransmitted count the TCP segments sent since boot.
	Segments      uint64 `json:"segments,omitempty" since:"2"`
	Retransmitted uint64 `json:"retransmitted,omitempty" since:"2"`
	// Units are the running services, by the names of restart.Service.
	Units map[string]Counters `json:"units,omitempty" since:"2"`
}

// Counters are what a service has used since it started, or the kernel since boot.
type Counters struct {
	// Started is the uptime at which the oldest process started. It changes with each restart.
	Started time.Duration `json:"started_ns,omitempty" since:"2"`
	CPU     time.Duration `json:"cpu_ns,omitempty" since:"2"`
	// Memory is in bytes and excludes the page cache. It is 0 if unknown.
	Memory uint64 `json:"memory,omitempty" since:"2"`
	// Pressure is nil on a kernel without pressure stall information.
	Pressure *Pressure `json:"pressure,omitempty" since:"2"`
}

// Pressure is how long at least one task has waited for each resource.
type Pressure struct {
	CPU    time.Duration `json:"cpu_ns,omitempty" since:"2"`
	Memory time.Duration `json:"memory_ns,omitempty" since:"2"`
	IO     time.Duration `json:"io_ns,omitempty" since:"2"`
}

// Validate refuses a reading that no agent sends.
func (u *Usage) Validate() error {
	if len(u.Units) > MaxUsageUnits {
		return fmt.Errorf("resource use: too many units: %d (limit: %d)", len(u.Units), MaxUsageUnits)
	}
	if err := checkName(u.Boot, maxID); err != nil {
		return fmt.Errorf("resource use: boot: %w", err)
	}
	for name := range u.Units {
		if name == "" {
			return fmt.Errorf("resource use: one of %d units has no name", len(u.Units))
		}
		if err := checkName(name, maxName); err != nil {
			return fmt.Errorf("resource use: unit: %w", err)
		}
	}
	return nil
}
