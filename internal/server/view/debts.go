package view

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Debts returns the ledger with the oldest debt first, and marks the hosts that are forecast to reboot too late.
func Debts(ledger []*api.RebootDebt, owing []explain.Owing, now time.Time) []api.RebootDebt {
	slices.SortStableFunc(ledger, func(a, b *api.RebootDebt) int { return a.Since.Compare(b.Since) })
	out := make([]api.RebootDebt, len(ledger))
	for i, d := range ledger {
		out[i] = *d
	}
	for _, o := range owing {
		ahead := o.Outlook(now)
		text := ahead.Text()
		for i := range out {
			if d := &out[i]; ahead.Of == d.Rollout && ahead.IsLate(fleet.HostID(d.Host)) {
				d.Late, d.Outlook, d.OutlookEnds = true, text, ahead.Ends
			}
		}
	}
	return out
}
