package state

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// BlockRank orders the states of an update's block without a clock. In each shard it only grows: from
// free to presumed to named, and with each lift to the next free. So shards agree once each has taken the highest.
type BlockRank int

const (
	rankFree BlockRank = iota
	rankPresumed
	rankNamed
	ranksPerLift
)

// Blocked reports whether the rank is that of a block.
func (r BlockRank) Blocked() bool { return r%ranksPerLift != rankFree }

// lift is how often an update was unblocked, and when last.
type lift struct {
	Count int       `json:"count"`
	At    time.Time `json:"at"`
}

// Lifts returns how often an update was unblocked.
func (s *State) Lifts(release packages.Release) int { return s.lifts[release].Count }

// BlockOf returns the rank of an update, and its block. Of an unblocked update, that has only the time of the lift.
func (s *State) BlockOf(release packages.Release) (BlockRank, Bad) {
	free := BlockRank(s.Lifts(release)) * ranksPerLift
	bad, blocked := s.BadTargets[UpdateKey(release)]
	if !blocked {
		return free, Bad{At: s.lifts[release].At}
	}
	return free + bad.rank(), bad
}

// rank returns the rank of a block, apart from its lifts. One that a later run may end counts as presumed.
func (b Bad) rank() BlockRank {
	awaitsProof := b.Ruling != nil && (b.Ruling.Lone || b.Ruling.Evidence.Verdict() != verdict.AtFault)
	if b.Presumed || awaitsProof {
		return rankPresumed
	}
	return rankNamed
}

// EverBlocked returns the updates that are or were blocked, the latest change first.
func (s *State) EverBlocked() []packages.Release {
	changed := map[packages.Release]time.Time{}
	for release, l := range s.lifts {
		changed[release] = l.At
	}
	for key, bad := range s.BadTargets {
		if release, is := BlockedRelease(key); is {
			changed[release] = bad.At
		}
	}
	return slices.SortedFunc(maps.Keys(changed), func(a, b packages.Release) int { return cmp.Or(changed[b].Compare(changed[a]), cmp.Compare(a, b)) })
}

// noteSharedLift makes other shards drop their block of an update. Local blocks are not shared.
func (blocks blockTable) noteSharedLift(release packages.Release, at time.Time) {
	s := blocks.owner
	if s == nil {
		return
	}
	s.lifts[release] = lift{s.Lifts(release) + 1, at}
	if len(s.lifts) > maxBlockedUpdates {
		delete(s.lifts, slices.MinFunc(slices.Collect(maps.Keys(s.lifts)), func(a, b packages.Release) int {
			return cmp.Or(s.lifts[a].At.Compare(s.lifts[b].At), cmp.Compare(a, b))
		}))
	}
}

// adoptBlock takes over the higher rank that another shard has for an update.
func (s *State) adoptBlock(e UpdateEvent, at time.Time) {
	if count := int(e.Rank / ranksPerLift); count > s.Lifts(e.Release) {
		s.unblockUpdate(e.Release, at)
		s.lifts[e.Release] = lift{count, at}
	}
	if !e.Rank.Blocked() {
		return
	}
	s.fleetBlocks().blockUpdates([]packages.Release{e.Release}, Bad{Rollout: e.Rollout, Shard: e.Shard, Reason: e.Reason, At: at, Presumed: e.Rank%ranksPerLift == rankPresumed, Ruling: e.Ruling})
	if e.Ruling != nil {
		s.followRuling(nil, e.Release, e.Ruling, false, at)
	}
}

// Origin completes "blocked ...".
func (b Bad) Origin() string {
	if b.Shard != "" {
		return "by shard " + b.Shard
	}
	since := "since rollout " + b.Rollout
	if b.Rollout == "" {
		since = "by an operator"
	}
	if b.Hosts != "" {
		return "on hosts with " + b.Hosts + " " + since
	}
	return since
}
