package eligible

import (
	"slices"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/admit"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// obstacle returns why admit.Decide keeps a package from a host, or nil. h may be nil.
func (t *trials) obstacle(x packages.Entry, h *state.Host) *Blocker {
	r, all := t.Rollout, t.updateTerms().blocks
	local := all.Local.Of(t.key.scopes, x.Release)
	blocks := slices.Concat(local, all.OfFleet(x.Release, x.Package))
	crashed, dropped, failed := t.suspectElsewhere(x.Release), h.DroppedVersion(x.Release), h.Rejection(x.Release)

	c := t.caseUnder(blocks, x.Release)
	c.CrashedElsewhere, c.Withdrawn, c.Unproven = crashed != nil, h.Withdraws(r, x.Release), t.awaitsProof(x)
	c.NotInArchives = dropped != nil && dropped.Rollout == r.ID
	if failed != nil {
		c.Failure, c.WorksElsewhere, c.FleetRetries = failed.In(r), t.works(x.Release), t.s.OnRetry(r, x.Release)
	}
	a := admit.Decide(c)
	if a.Access != admit.Blocked {
		return nil
	}

	from := r.Policy.Packages.From
	switch a.Cause {
	case admit.ByBlock:
		bad := blocks[a.Block]
		if a.Block < len(local) {
			return locallyBlocked(string(x.Release), bad).WithCode(reason.PackageBlocked)
		}
		return Blocked(KindBad, endsByItself(a.NextTry)+`, or you run "`+all.AllowCommand(bad.Rollout, x.Release)+`"`,
			"%s is blocked %s", x.Release, bad.Origin()).WithCode(reason.PackageBlocked).since(bad.Rollout, bad.At)
	case admit.CrashedElsewhere:
		return crashed
	case admit.Withdrawn:
		return Blocked(KindBad, "you start a new rollout", "%s was reverted", x.Release).WithCode(reason.PackageBlocked)
	case admit.Unproven:
		return Blocked(KindBad, from+" proves a version", "%s is not proven by %s", x.Release, from).WithCode(reason.PackageUnproven)
	case admit.NotInArchives:
		if from == "" {
			return Blocked(KindBad, "the next run installs the version that the host is offered", "the fleet's version %s is not in the host's archives", x.Release).WithCode(dropped.Code)
		}
		return Blocked(KindBad, "a later rollout finds a proven version in the host's archives", "the proven version %s is no longer in the host's archives", x.Release).WithCode(dropped.Code)
	}
	return Blocked(KindBad, endsByItself(a.NextTry)+`, or you run "afloat host release"`, "%s failed on the host in rollout %s", x.Release, failed.Rollout).WithCode(failed.Code)
}

// suspected reports whether a block binds the host, so that it gets the update only on trial.
func (t *trials) suspected(release packages.Release) bool {
	blocks := t.updateTerms().blocks.Against(t.key.scopes, release, packages.Package{})
	return admit.Decide(t.caseUnder(blocks, release)).Access != admit.Allowed
}

// caseUnder returns the host's case with only the blocks of an update.
func (t *trials) caseUnder(blocks []state.Bad, release packages.Release) admit.Case {
	c := state.CaseOf(t.key.peers, blocks, t.Rollout)
	if len(blocks) > 0 {
		canary := t.Rollout.CanaryAmong(t.key.list.Platform, release, &t.key.peers)
		c.PeerIsTesting = canary != nil && canary.Interrupted.IsZero()
	}
	return c
}

// awaitsProof reports whether packages.from has not proven a package, or not for long enough.
func (t *trials) awaitsProof(x packages.Entry) bool {
	p := &t.Rollout.Policy.Packages
	return p.From != "" && !t.updateTerms().proofs.Allows(t.key.list.Platform, x.Release, x.Dependency, t.made.Add(t.v.Lead-p.ProvenFor))
}

// endsByItself says how a block ends without an operator.
func endsByItself(next verdict.Try) string {
	if next == verdict.NextRun {
		return "the next run tries it again"
	}
	return "a newer version appears"
}
