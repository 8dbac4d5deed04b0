package reports

import (
	"slices"

	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Extend adds the journal's earlier periods to the history of a CVE that was a rollout's target.
// That history is exact and has the deadline, but starts only with the rollout.
func Extend(e, journal explain.Exposure) explain.Exposure {
	if journal.Since.IsZero() || !journal.Since.Before(e.Since) {
		return e
	}
	earlier := make(map[fleet.HostID][]state.Period, len(journal.Hosts))
	for _, h := range journal.Hosts {
		earlier[h.ID] = slices.DeleteFunc(slices.Clone(h.Periods), func(p state.Period) bool { return !p.Since.Before(e.Since) })
	}
	e.Since, e.Hosts = journal.Since, slices.Clone(e.Hosts)
	for i := range e.Hosts {
		h := &e.Hosts[i]
		if len(h.Periods) == 0 || len(h.Periods) >= state.MaxPeriods { // exposed throughout, or its start was dropped
			continue
		}
		h.Periods = slices.CompactFunc(slices.Concat(earlier[h.ID], h.Periods), func(a, b state.Period) bool { return a.Cover == b.Cover })
		for _, p := range slices.Backward(h.Periods) {
			if p.Cover == state.Exposed {
				break
			}
			h.Until, h.Late = p.Since, h.Late && p.Since.After(e.Deadline)
		}
		h.Periods = h.Periods[max(0, len(h.Periods)-state.MaxPeriods):]
	}
	return e
}
