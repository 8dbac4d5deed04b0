package explain

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// RebootDebt is one host of the debt ledger.
type RebootDebt struct {
	Host     fleet.HostID `json:"id"`
	Name     string       `json:"name"`
	Kernel   string       `json:"kernel"` // release that it runs
	Hardware string       `json:"hardware,omitempty"`
	Since    time.Time    `json:"since"`
	Patches  int          `json:"patches"`
	// Due is when it must have booted by policy, zero for no rule, and Rollout
	// the live one with that policy.
	Due     time.Time `json:"due,omitzero"`
	Rollout string    `json:"rollout,omitempty"`
	// CVEs are those that its live patch leaves to a reboot. They are due without a policy too.
	CVEs []string `json:"cves,omitempty"`
	// Proven: its kernel has booted by order on its class of hardware.
	Proven bool `json:"proven"`
}

// Overdue reports whether the deadline has passed on the server's clock.
func (d RebootDebt) Overdue(now time.Time) bool { return !d.Due.IsZero() && now.After(d.Due) }

// leftWithin is when CVEs that a live patch has left are due, where no policy says so.
const leftWithin = 30 * 24 * time.Hour

// Ledger lists who owes a reboot, the longest first.
func Ledger(s *state.State, v *inventory.Inventory) (out []RebootDebt) {
	for _, id := range v.Hosts() {
		if d := DebtOf(s, v, id); !d.Since.IsZero() {
			out = append(out, d)
		}
	}
	slices.SortStableFunc(out, func(a, b RebootDebt) int { return a.Since.Compare(b.Since) })
	return out
}

// DebtOf is what one host owes, the zero RebootDebt for nothing.
func DebtOf(s *state.State, v *inventory.Inventory, id fleet.HostID) RebootDebt {
	h, seen := s.Decided(id), v.Host(id)
	if h == nil || h.Debt == nil || seen == nil {
		return RebootDebt{}
	}
	d := RebootDebt{Host: id, Name: seen.Name, Kernel: seen.Report.Kernel.Release, Hardware: seen.Labels["hardware"],
		Since: h.Debt.Since, Patches: h.Debt.Patches, Due: s.RebootDue(h)}
	if r := s.OwedBy(h); r != nil {
		d.Rollout = r.ID
	}
	_, live := v.InEffect(seen.Report)
	if d.CVEs = live.Left(); len(d.CVEs) > 0 && d.Due.IsZero() {
		d.Due = slices.MinFunc([]time.Time{d.Since, live.Created}, time.Time.Compare).Add(leftWithin) // a boot of the same kernel gains no time
	}
	d.Proven = s.Proven(seen.Report.Kernel, d.Hardware)
	return d
}

// DebtOverdue reports whether DebtOf is overdue, and is much faster. decided may be nil.
func DebtOverdue(s *state.State, v *inventory.Inventory, seen *inventory.HostStatus, decided *state.Host, now time.Time) bool {
	if decided == nil || decided.Debt == nil || seen.Pause != nil {
		return false
	}
	if due := s.RebootDue(decided); !due.IsZero() {
		return now.After(due)
	}
	for i := range seen.Report.Live {
		if live := v.Catalog[seen.Report.Live[i].Bundle].Manifest; len(live.Left()) > 0 {
			return DebtOf(s, v, seen.ID).Overdue(now)
		}
	}
	return false
}
