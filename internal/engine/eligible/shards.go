package eligible

import (
	"slices"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// awaitShards returns the blocker of a host that has to wait for another shard before it installs updates, or nil.
func (e *Terms) awaitShards(on packages.Platform, releases []packages.Release) *Blocker {
	if e.v.Board == nil {
		return nil
	}
	if why := e.v.Board.PackagesDoubt(e.made); why != "" {
		return Blocked(KindWave, `all shards have reported (see "afloat status")`, "%s", why).WithCode(reason.ShardsPending)
	}
	for _, release := range releases {
		if b := e.trialElsewhere(on, release); b != nil {
			return b
		}
	}
	return nil
}

// trialElsewhere returns the wait for another shard's test of an update, or nil. The fleet has one canary at
// a time until one has passed, and again while the update is disputed. After that, each shard runs its own.
func (e *Terms) trialElsewhere(on packages.Platform, release packages.Release) *Blocker {
	own, scope := e.s.Updates.Of(release), plan.Scope{Policy: e.Rollout.Tester(), Platform: on.Major().String()}
	others := e.v.Board.Evidence(release, e.s.Lifts(release))
	passed, disputed := !own.NeedsCanary(e.Rollout, on), own.Disputed()
	for _, x := range others {
		passed, disputed = passed || slices.Contains(x.Passes, scope), disputed || x.Disputed
	}
	for shard, x := range others {
		for _, trial := range x.Trials {
			bindsOnlyItsPolicy := trial.Limited || trial.Stopped
			concernsUs := trial.Platform == scope.Platform && (trial.Policy == scope.Policy || !bindsOnlyItsPolicy)
			settled := passed && !disputed
			worthWaiting := !settled && !shard.Absent(e.made)
			if trial.Harmed { // only a full watch period in this shard outweighs that
				worthWaiting = !own.Final(e.Rollout, on, e.made)
			}
			if !concernsUs || !worthWaiting {
				continue
			}
			if trial.Stopped {
				return Blocked(KindWave, "that rollout is resumed or ended", "rollout %s of shard %s is held or paused with %s", trial.Rollout, shard.Shard, release).WithCode(reason.ShardsPending)
			}
			return Blocked(KindWave, "that host's soak is over", "a host of shard %s is testing %s first", shard.Shard, release).WithCode(reason.UpdateOnTrial)
		}
	}
	return nil
}

// suspectElsewhere returns the blocker of an update with which hosts crashed in another shard's aborted rollout, or nil.
func (e *Terms) suspectElsewhere(release packages.Release) *Blocker {
	for shard, x := range e.v.Board.Evidence(release, e.s.Lifts(release)) {
		if x.Suspect != "" {
			return Blocked(KindBad, `a newer version appears, or you run "`+state.AllowCommand(x.Suspect)+`" in that shard`,
				"hosts crashed with %s in rollout %s of shard %s, which was aborted", release, x.Suspect, shard.Shard).WithCode(reason.PackageBlocked)
		}
	}
	return nil
}

// works reports whether hosts of any shard run an update well.
func (e *Terms) works(release packages.Release) bool {
	for _, x := range e.v.Board.Evidence(release, e.s.Lifts(release)) {
		if len(x.Passes) > 0 && !x.Disputed {
			return true
		}
	}
	return e.s.Updates.Of(release).Works()
}
