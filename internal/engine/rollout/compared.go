package rollout

import (
	"slices"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Compared returns what the gate looked at in the waves that are over.
func (r *Rollout) Compared() (all gate.Compared) {
	for _, w := range r.Waves {
		all = all.Add(w.Compared)
	}
	return all
}

// Troubled reports whether a host has failed, crashed or gone down with the change, or an operator has overridden a stop rule.
func (r *Rollout) Troubled() bool {
	failed := r.Count(Failed) > 0 || len(r.Unhealthy) > 0 || slices.ContainsFunc(r.Findings, Finding.Accuses)
	crashed := len(r.Crashed) > 0 || len(r.Boots.Down) > 0 || len(r.Boots.Early) > 0
	return failed || crashed || r.Passed != "" || len(r.OverriddenAt) > 0
}

// Summary says what the waves that are over have found and compared. It is "" before the first, and
// while the rollout is held or reverted, even in part.
func (r *Rollout) Summary() string {
	if r.Held() || r.Phase == PhaseReverting || r.Phase == PhaseReverted || len(r.Undo.Releases)+len(r.Withdrawn) > 0 {
		return ""
	}
	c := r.Compared()
	if failed := r.accused(); len(failed) > 0 {
		return c.After(humanize.List(failed, 3, len(failed)) + " failed; the updates that hosts kept caused no problems on " + fleet.Count(c.Hosts))
	}
	if len(r.Hints) > 0 && !r.Troubled() {
		return c.After("no check failed on " + fleet.Count(c.Hosts) + ", but hosts have reported " + humanize.Count(len(r.Hints), "hint"))
	}
	return c.Summary(r.Troubled())
}

// accused returns the updates that hosts have failed with, if that is all that went wrong.
func (r *Rollout) accused() (names []string) {
	if r.Count(Failed)+len(r.Unhealthy)+len(r.Down)+len(r.Crashed)+len(r.Boots.Down)+len(r.Boots.Early) > 0 || r.Passed != "" {
		return nil
	}
	for _, f := range r.Findings {
		for _, release := range f.Releases {
			if f.Accuses() {
				names = append(names, string(release))
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
