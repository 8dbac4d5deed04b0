package command

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/cve"
)

// shieldsNow reports whether the policy has "feed.exploited.shield: now".
func (e *entry) shieldsNow() bool {
	return e.err == nil && e.parsed.Feed[policy.Exploited].Shield == policy.ShieldNow
}

// startCVEShield starts the shield for one exploited CVE that has no live patch. It is not the policy's
// run, so it neither waits for live patches nor holds them back. The rollout also serves late hosts,
// so that one revert removes the shield everywhere.
func (a *attempt) startCVEShield() state.Record {
	if !a.shieldsNow() || a.stored.Suspended != "" || a.now.Sub(a.soughtExploited) < a.scanInterval() || a.defers() {
		return state.Record{}
	}
	a.soughtExploited = a.now
	if a.v.FeedTrouble(a.parsed.Target.Feed, a.now) != "" || a.settling() {
		return state.Record{}
	}
	earlier := slices.DeleteFunc(a.s.Rollouts(), func(r *rollout.Rollout) bool {
		return r.Feed == nil || r.Feed.Policy != a.name || len(r.Feed.Shields) == 0
	})
	taken := func(h *inventory.HostStatus, c *cve.Case) bool {
		return slices.ContainsFunc(earlier, func(r *rollout.Rollout) bool { return a.leavesTo(r, h, c) })
	}
	for _, x := range eligible.CVEShields(a.s, a.v, a.parsed, taken) {
		if x.Hosts == 0 {
			continue
		}
		run := &policy.Run{Policy: a.name, Shields: x.Modules, CVE: x.CVE, Severity: policy.Exploited}
		if rec := a.startRemedy(run, nil); !rec.Empty() {
			a.soughtExploited = time.Time{} // the next CVE follows at once
			return rec
		}
	}
	return state.Record{}
}

// leavesTo reports whether an earlier shield of the policy keeps a host from getting a new one for a
// CVE. It serves that host itself, or it was stopped and a new one would bypass that.
func (a *attempt) leavesTo(r *rollout.Rollout, h *inventory.HostStatus, c *cve.Case) bool {
	stopped := r.Stopped()
	if r.Phase.Ending() {
		stopped = r.Phase == rollout.PhaseAborted && a.now.Sub(r.Since) < afterEnd
	}
	if stopped {
		return slices.ContainsFunc(c.In, func(m string) bool { return slices.Contains(r.Feed.Shields, m) })
	}
	sameShield := r.Feed.CVE == c.Record.ID && eligible.CoversModules(r.Feed.Shields, c.In) && r.Policy.Target.Unused <= a.parsed.Target.Unused
	return sameShield && !r.Phase.Ending() && r.Policy.Select.Matches(h.Labels)
}
