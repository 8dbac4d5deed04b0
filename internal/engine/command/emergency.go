package command

import (
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/policy"
)

// hasEmergency reports whether the next run of a feed policy would be an emergency, which passes freezes.
func (a *attempt) hasEmergency() bool {
	feed := a.parsed.Target.Feed
	if feed == "" || a.v.FeedTrouble(feed, a.now) != "" {
		return false
	}
	return a.parsed.ForRun(eligible.Of(a.s, a.v, a.parsed, a.now).Feed).Urgency == policy.Emergency
}
