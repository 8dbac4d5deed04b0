package state

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// UnprovenBlocks returns an event for each block that an earlier release of afloat made without proof, as far as the state tells.
func (s *State) UnprovenBlocks() (events []UpdateEvent) {
	add := func(targets map[string]Bad, hosts string) {
		for key, bad := range targets {
			release, isUpdate := BlockedRelease(key)
			if !isUpdate || bad.Ruling != nil || bad.Shard != "" {
				continue
			}
			if e, unproven := s.unproven(release, bad); unproven {
				events = append(events, UpdateEvent{Kind: BlockReviewed, Release: release, Select: hosts, Ruling: &verdict.Ruling{Evidence: e}})
			}
		}
	}
	add(s.BadTargets, "")
	for _, scope := range s.localBlocks {
		add(scope.Targets, scope.Hosts.String())
	}
	slices.SortFunc(events, func(a, b UpdateEvent) int {
		return cmp.Or(cmp.Compare(a.Release, b.Release), cmp.Compare(a.Select, b.Select))
	})
	return events
}

// unproven returns the evidence behind a released block, and whether it was only a suspicion. The
// released records tell the gate's blocks from an operator's only by their text.
func (s *State) unproven(release packages.Release, bad Bad) (e verdict.Evidence, unproven bool) {
	r, t := s.rollouts[bad.Rollout], s.Updates.Of(release)
	revertedByOperator := r != nil && (slices.Contains(r.Withdrawn, release) || r.StoredCode == rollout.CodeOperator)
	byOperator := revertedByOperator || strings.HasPrefix(bad.Reason, "by ")
	if byOperator || s.bringsBlockedKernel(release) {
		return e, false
	}
	e.Failures = 1
	if bad.Presumed && strings.Contains(bad.Reason, " failed a health check after the update: ") { // of agents that cannot search
		return e, true
	}
	if own := t.ownOf(bad.Tester); own != nil && own.Claims > 0 {
		t = own
	}
	first, _, byClaims := strings.Cut(bad.Reason, " failed on ")
	if t == nil || !byClaims || strings.Contains(first, " ") {
		return e, false
	}
	culprits := 0
	for _, id := range t.Claimants {
		switch x := s.hosts[id].Rejection(release); {
		case x == nil || x.Evidence != (verdict.Evidence{}):
		case s.rollouts[x.Rollout] != nil && s.rollouts[x.Rollout].Broke(id):
			e.Persisted, unproven = true, true
		case x.Code == reason.PackageSuspected:
			unproven = true
		default:
			culprits++
		}
	}
	return e, unproven && culprits < gate.RevertHosts
}

func (s *State) bringsBlockedKernel(release packages.Release) bool {
	for _, bad := range s.BadTargets {
		if bad.Update == release {
			return true
		}
	}
	return false
}

// applyReview gives a released block its ruling. It keeps its time, so the next run tries the update.
func (s *State) applyReview(e UpdateEvent, at time.Time) error {
	review := func(blocks blockTable, _ Bad) {
		if bad, blocked := blocks.targets[UpdateKey(e.Release)]; blocked {
			blocks.noteSharedLift(e.Release, at)
			bad.Ruling = e.Ruling
			blocks.targets[UpdateKey(e.Release)] = bad
		}
	}
	s.invalidatePlans()
	if e.Select == "" {
		review(s.fleetBlocks(), Bad{})
		return nil
	}
	hosts, err := fleet.ParseSelector(e.Select)
	if err == nil {
		s.blockOn(hosts, Bad{}, review)
	}
	return err
}
