package eligible

import (
	"slices"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// heldByHints returns those of a host's updates that a hint holds, and the wait for the first. The fix
// of an exploited CVE is an emergency for a policy that hastens those.
func (e *Terms) heldByHints(l *packages.List, picked packages.Picked) (held []packages.Release, wait *Blocker) {
	u := e.updateTerms()
	if len(u.hinted) == 0 {
		return nil, nil
	}
	for _, release := range picked.Releases() {
		urgent := func(x packages.Update) bool {
			return x.Release().Source() == release.Source() && u.filter.Hastens(l.Platform, &x)
		}
		if u.hinted[release] != nil && !slices.ContainsFunc(l.Updates, urgent) {
			held = append(held, release)
		}
	}
	if len(held) == 0 {
		return nil, nil
	}
	hint := u.hinted[held[0]]
	wait = Blocked(KindBad, "the hint ends, or has held it for a day", "%s waits, because %s fails on hosts that have it", rollout.NameUpdates(held), hint.Subject)
	wait.Until = hint.Until
	return held, wait.WithCode(reason.RuleUpdateHint)
}
