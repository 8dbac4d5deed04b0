package explain

import (
	"cmp"
	"slices"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// Obstacle is a group of a rollout's updates that did not go in, for one reason.
type Obstacle struct {
	Code   reason.Code `json:"code"`
	Detail string      `json:"detail,omitempty"`
	// Updates is empty if the cause concerns no particular update.
	Updates []packages.Release `json:"updates,omitempty"`
	// Hosts are the names of the hosts that reported the cause, sorted.
	Hosts []string `json:"hosts,omitempty"`
}

// blockedBy returns the updates that are blocked since a rollout, grouped by the reason.
func blockedBy(s *state.State, r *rollout.Rollout) (out []Obstacle) {
	if len(r.Sets) == 0 {
		return nil
	}
	byReason := map[string][]packages.Release{}
	for key, bad := range s.Within(r.Policy.Select).BadTargets {
		if release, is := state.BlockedRelease(key); is && bad.Rollout == r.ID {
			byReason[bad.Why()] = append(byReason[bad.Why()], release)
		}
	}
	for why, releases := range byReason {
		slices.Sort(releases)
		out = append(out, Obstacle{Code: reason.PackageBlocked, Detail: why, Updates: releases})
	}
	slices.SortFunc(out, func(a, b Obstacle) int { return cmp.Compare(a.Updates[0], b.Updates[0]) })
	return out
}

// obstaclesOf returns the updates that a rollout has blocked, and those that hosts left out and have not installed since.
func obstaclesOf(s *state.State, v *inventory.Inventory, r *rollout.Rollout) []Obstacle {
	out := append(blockedBy(s, r), symptomsOf(s, v, r)...)
	for _, f := range r.Findings {
		h := s.Decided(f.Host)
		var kept []packages.Release
		if x := h.InstallOf(r.ID); x != nil {
			kept = x.Pick.In(r.AllSets()).Releases()
		}
		o := Obstacle{Code: f.Code, Detail: f.Detail, Updates: slices.DeleteFunc(slices.Clone(f.Releases), func(release packages.Release) bool {
			bad, ruled := s.Ruled(r, release)
			return slices.Contains(kept, release) || s.UpdateBlockedFor(r, release) || ruled && bad.Rollout == r.ID
		})}
		if len(f.Releases) == 0 && h != nil && h.Aside != nil && h.Aside.Rollout == r.ID {
			o.Code = reason.HostSetAside
		} else if len(o.Updates) == 0 || f.Code == reason.PackageNotNeeded {
			continue
		}
		if f.Accuses() && f.Evidence.Failures+f.Evidence.Cures > 0 && h.Rejection(o.Updates[0]) != nil {
			o.Detail = h.Rejection(o.Updates[0]).Why()
		}
		ofHost := len(o.Updates) == 0 || o.Code == reason.ConfigTestFailed // then the same code can have another cause on each host
		at := slices.IndexFunc(out, func(other Obstacle) bool {
			return other.Code == o.Code && slices.Equal(other.Updates, o.Updates) && (!ofHost || other.Detail == o.Detail)
		})
		if at < 0 {
			at, out = len(out), append(out, o)
		}
		out[at].Hosts = slices.Compact(slices.Sorted(slices.Values(append(out[at].Hosts, v.Name(f.Host)))))
	}
	return out
}

// updateFailures returns all findings of a rollout, with their logs.
func updateFailures(v *inventory.Inventory, r *rollout.Rollout) (out []UpdateFailure) {
	for _, f := range r.Findings {
		out = append(out, UpdateFailure{Host: f.Host, Name: v.Name(f.Host), Updates: f.Releases, Code: f.Code, Detail: f.Detail,
			Installations: f.Installations, UnitLog: f.UnitLog, Output: f.Output, Proof: proofOf(f)})
	}
	return out
}

func proofOf(f rollout.Finding) string {
	if f.Evidence.Failures+f.Evidence.Cures == 0 {
		return ""
	}
	return f.Evidence.Proof()
}
