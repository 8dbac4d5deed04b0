// Package admit answers whether a host may get a package update: freely, only as a trial, or not at all.
//
// A rollout, a forecast and a host without a server all call Decide. Each fills a Case from what it has
// stored, and has no rule of its own. What a failure proves is the subject of package verdict.
package admit

import (
	"slices"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/peers"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// Access is how a host may get an update.
type Access int

// The values of Access.
const (
	// Allowed means that nothing speaks against the update. Like any new one, it may still need a canary.
	Allowed Access = iota
	// Trial means that the update has failed before, and the host gets it only as a test, or after a peer's test.
	Trial
	// Blocked means that the run must leave the update out.
	Blocked
)

// Cause is what speaks against an update.
type Cause int

// The causes, in the order in which they are checked.
const (
	None Cause = iota
	ByBlock
	CrashedElsewhere
	Withdrawn
	Unproven
	NotInArchives
	FailedOnHost
)

// Answer is the result of Decide.
type Answer struct {
	Access Access
	Cause  Cause
	// Block is the index in Case.Blocks, for ByBlock.
	Block int
	// NextTry is when a suspect is tried again. It is "" if the update is no suspect.
	NextTry verdict.Try
}

// Case is what is known about one update, one host and the run that asks. The zero value is allowed.
type Case struct {
	// Peers is the host's group.
	Peers peers.Group
	// Blocks are those of the fleet, and of the selectors that match the host. The first that applies is the cause.
	Blocks []Block
	// PeerIsTesting is set while a canary of the host's group has the update.
	PeerIsTesting bool

	// CrashedElsewhere is set if hosts crashed with the update in an aborted rollout of another shard.
	CrashedElsewhere bool
	// Withdrawn is set if the update was reverted in this run, everywhere or on the host.
	Withdrawn bool
	// Unproven is set if the policy waits for another one to prove the update.
	Unproven bool
	// NotInArchives is set if this run has found that the host's archives lack the version.
	NotInArchives bool

	// Failure is nil unless the update has failed on the host itself. The last two fields matter only with it.
	Failure *Failure
	// WorksElsewhere is set if other hosts run the update well.
	WorksElsewhere bool
	// FleetRetries is set if the run tests a block of the update.
	FleetRetries bool
}

// Decide answers a case. Any cause that blocks the update outranks those that allow a trial.
func Decide(c Case) Answer {
	var trial Answer
	for i, b := range c.Blocks {
		a := Answer{Access: c.accessUnder(b), Cause: ByBlock, Block: i, NextTry: b.NextTry()}
		if a.Access == Blocked {
			return a
		}
		if a.Access > trial.Access {
			trial = a
		}
	}
	switch {
	case c.CrashedElsewhere:
		return Answer{Access: Blocked, Cause: CrashedElsewhere}
	case c.Withdrawn:
		return Answer{Access: Blocked, Cause: Withdrawn}
	case c.Unproven:
		return Answer{Access: Blocked, Cause: Unproven}
	case c.NotInArchives:
		return Answer{Access: Blocked, Cause: NotInArchives}
	case c.Failure == nil:
		return trial
	case !c.retriesFailure():
		return Answer{Access: Blocked, Cause: FailedOnHost, NextTry: c.Failure.NextTry()}
	case trial.Access == Trial:
		return trial
	}
	return Answer{Access: Trial, Cause: FailedOnHost, NextTry: c.Failure.NextTry()}
}

// Block keeps an update from the fleet, or from the hosts of a selector.
type Block struct {
	// Ruling is nil for a block that needs no proof, such as an operator's.
	Ruling *verdict.Ruling
	// LaterRun is set if the run that asks began after the block, and its result would count for the block's hosts.
	LaterRun bool
}

// Due reports whether the run tests the update again, on one host at a time.
func (b Block) Due() bool { return b.LaterRun && b.Ruling.Retries() }

// NextTry returns when a suspect is tried again, or "" if the block is no suspicion.
func (b Block) NextTry() verdict.Try {
	if b.Ruling == nil {
		return ""
	}
	return b.Ruling.NextTry()
}

// accessUnder returns what one block leaves the host.
func (c Case) accessUnder(b Block) Access {
	if !b.Ruling.Binds(c.Peers) {
		return Allowed
	}
	groupMayPass := b.Ruling != nil && !slices.Contains(b.Ruling.Failed, c.Peers)
	awaitsPeer := groupMayPass && c.PeerIsTesting // if that canary passes, the ruling spares the group
	if b.Due() || awaitsPeer {
		return Trial
	}
	return Blocked
}

// Failure is the record of an update that has failed on the host.
type Failure struct {
	Code reason.Code
	// Evidence is that of all Attempts, which counts the runs in which the update has failed there.
	Evidence verdict.Evidence
	Attempts int
	// Unjudged is set if an earlier release of afloat has recorded the failure, without evidence.
	Unjudged bool
	// Manual is set if only the host's administrator can have the update tried again.
	Manual bool
	// LaterRun is set if the run that asks began after the failure.
	LaterRun bool
}

// maxUnjudgedAttempts is how often a host installs an update that an earlier release of afloat has found at fault there.
const maxUnjudgedAttempts = 2

// Undecided reports whether the evidence calls for another attempt, and that is safe without an operator.
func (f *Failure) Undecided() bool { return f.Evidence.NextTry(f.Attempts-1) == verdict.NextRun }

// NextTry returns when a suspect is tried again, or "" if the evidence shows no suspect.
func (f *Failure) NextTry() verdict.Try {
	switch {
	case f.Unjudged:
		return ""
	case f.Manual && f.Undecided():
		return verdict.Operator
	}
	return f.Evidence.NextTry(f.Attempts - 1)
}

// retriesFailure reports whether the run gives the host an update again that has failed there.
func (c Case) retriesFailure() bool {
	f := c.Failure
	switch {
	case f.Manual || !f.LaterRun:
		return false
	case f.Code == reason.PackageInstallFailed && c.WorksElsewhere: // another attempt harms nothing, because the host is drained
		return true
	case f.Unjudged && f.Code != reason.PackageSuspected:
		doubted := c.WorksElsewhere || c.FleetRetries
		return doubted && f.Attempts < maxUnjudgedAttempts
	}
	return f.Undecided()
}
