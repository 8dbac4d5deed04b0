package state

import (
	"fmt"
	"slices"
)

// Acquittal lifts the blocks of a rollout that the gate reverted for crashes, because another suspect
// of the same crashes has since crashed hosts alone.
type Acquittal struct {
	Rollout string `json:"rollout"`
	Culprit string `json:"culprit"`
}

// blocksOfRevert returns the blocks that rest only on the revert of a rollout, as the command that lifts
// them. An update that failed a host's checks, or that an operator named, has a reason of its own.
func (s *State) blocksOfRevert(id string) (c Command) {
	byRevert := func(key string, bad Bad) bool {
		if bad.Rollout != id {
			return false
		}
		release, isUpdate := BlockedRelease(key)
		if !isUpdate {
			release = bad.Update
		}
		if release == "" {
			return true
		}
		hasOwnReason := s.Updates.Of(release).Disputed() || slices.Contains(s.rollouts[id].Withdrawn, release)
		return !hasOwnReason
	}
	for d, bad := range s.BadBundles {
		if byRevert(string(d), bad) {
			c.Digests = append(c.Digests, d)
		}
	}
	for key, bad := range s.BadTargets {
		if byRevert(key, bad) {
			c.Targets = append(c.Targets, key)
		}
	}
	for _, scope := range s.localBlocks {
		for d, bad := range scope.Bundles {
			if byRevert(string(d), bad) {
				c.LocalBlocks = append(c.LocalBlocks, LocalBlock{Rollout: id, Key: string(d)})
			}
		}
		for key, bad := range scope.Targets {
			if byRevert(key, bad) {
				c.LocalBlocks = append(c.LocalBlocks, LocalBlock{Rollout: id, Key: key})
			}
		}
	}
	slices.Sort(c.Targets) // lifting a block records when, so every replay must use one order
	return c
}

// BlocksByRevert reports whether an Acquittal of a rollout would lift any block.
func (s *State) BlocksByRevert(id string) bool {
	c := s.blocksOfRevert(id)
	return len(c.Digests)+len(c.Targets)+len(c.LocalBlocks) > 0
}

func (s *State) applyAcquittal(a Acquittal, rec Record) error {
	if s.rollouts[a.Rollout] == nil {
		return fmt.Errorf("lift the blocks of rollout %s: there is no such rollout", a.Rollout)
	}
	s.applyAllow(s.blocksOfRevert(a.Rollout), rec.At)
	return nil
}
