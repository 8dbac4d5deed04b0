package state

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/packages"
)

const (
	updatePrefix = "update "
	kernelPrefix = "kernel "
	// maxBlockedUpdates bounds the state. Newer versions have long replaced the oldest.
	maxBlockedUpdates = 10_000
)

// UpdateKey returns the key of a blocked update in BadTargets.
func UpdateKey(release packages.Release) string { return updatePrefix + string(release) }

// BlockedRelease returns the update that a key of BadTargets names, and whether it names one.
func BlockedRelease(key string) (packages.Release, bool) {
	release, is := strings.CutPrefix(key, updatePrefix)
	return packages.Release(release), is
}

// Blocks answers which updates are blocked in the whole fleet. It is a copy, so it may be read outside of the event loop.
type Blocks struct {
	releases map[packages.Release]Bad
	// binaries are those of the sets that earlier releases of afloat blocked, and of aborted rollouts with crashes.
	binaries map[packages.Package]Bad
	// kernels are the blocked kernels, by release or package version. No update may bring them.
	kernels map[string]Bad
	// Local has the blocks that bind only some hosts. Of ignores them.
	Local LocalBlocks
	// ignores is nil unless some blocks do not count: see Except.
	ignores func(packages.Release, Bad) bool
}

// Except returns blocks whose Of and On leave out those for which a function is true.
func (b Blocks) Except(ignores func(packages.Release, Bad) bool) Blocks {
	b.ignores = ignores
	return b
}

// Blocks returns the updates that are blocked now.
func (s *State) Blocks() Blocks {
	b := Blocks{map[packages.Release]Bad{}, map[packages.Package]Bad{}, map[string]Bad{}, s.localBlocks, nil}
	for key, bad := range s.BadTargets {
		if release, is := BlockedRelease(key); is {
			b.releases[release] = bad
		} else if name, is := strings.CutPrefix(key, kernelPrefix); is && name != "" {
			b.kernels[name] = bad
		}
	}
	for _, bad := range s.BlockedSets() {
		for _, p := range bad.Set.Packages {
			b.binaries[p] = bad
		}
	}
	return b
}

// OfFleet returns the fleet's blocks of a binary package of an update: by its name, in a set, or as a kernel.
func (b Blocks) OfFleet(release packages.Release, p packages.Package) (all []Bad) {
	if bad, blocked := b.releases[release]; blocked {
		all = append(all, bad)
	}
	if bad, blocked := b.binaries[p]; blocked {
		all = append(all, bad)
	}
	if len(b.kernels) > 0 && packages.BringsKernel(p.Name) {
		for _, name := range []string{p.Version, packages.KernelIn(p)} {
			if bad, blocked := b.kernels[name]; blocked {
				all = append(all, bad)
			}
		}
	}
	return all
}

// Of returns why a binary package of an update is blocked for any group of the fleet, and whether it is.
func (b Blocks) Of(release packages.Release, p packages.Package) (Bad, bool) {
	return b.first(release, b.OfFleet(release, p))
}

// On is Of for a host in some scopes of local blocks.
func (b Blocks) On(in ScopeSet, release packages.Release, p packages.Package) (Bad, bool) {
	return b.first(release, b.Against(in, release, p))
}

func (b Blocks) first(release packages.Release, among []Bad) (Bad, bool) {
	for _, bad := range among {
		if b.ignores == nil || !b.ignores(release, bad) {
			return bad, true
		}
	}
	return Bad{}, false
}

// UpdateBlocked reports whether an update is blocked by its name.
func (s *State) UpdateBlocked(release packages.Release) bool {
	_, blocked := s.BadTargets[UpdateKey(release)]
	return blocked
}

// replaceBlock changes the block of an update. Other shards follow only a higher rank, so a block that does not have one begins anew.
func (blocks blockTable) replaceBlock(release packages.Release, bad Bad) {
	old := blocks.targets[UpdateKey(release)]
	stricter := bad.Ruling == nil && bad.Shard == "" && old.Ruling != nil
	rankHidesChange := bad.rank() == old.rank() && stricter
	if bad.rank() < old.rank() || rankHidesChange {
		blocks.noteSharedLift(release, bad.At)
	}
	blocks.targets[UpdateKey(release)] = bad
	blocks.changed()
}

// overrides reports whether a new block takes the place of an old one: it names an update that was only
// presumed, or needs no proof where the old one would end by itself or spares some hosts.
func (b Bad) overrides(old Bad) bool {
	if b.rank() > old.rank() {
		return true
	}
	dropsNeedForProof := b.Ruling == nil && old.Ruling != nil
	final := old.rank() == rankNamed && old.Ruling.BindsAll()
	weakens := b.Presumed && final
	return dropsNeedForProof && !weakens
}

// blockUpdates blocks updates. One that is blocked already keeps its first reason, unless the new one overrides that.
func (blocks blockTable) blockUpdates(releases []packages.Release, bad Bad) {
	for _, release := range releases {
		if old, blocked := blocks.targets[UpdateKey(release)]; !blocked {
			blocks.targets[UpdateKey(release)] = bad
		} else if bad.overrides(old) {
			blocks.replaceBlock(release, bad)
		}
	}
	blocks.changed()
	if len(blocks.targets) <= maxBlockedUpdates {
		return
	}
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(blocks.targets)), func(key string) bool { return !strings.HasPrefix(key, updatePrefix) })
	slices.SortStableFunc(keys, func(a, b string) int { return blocks.targets[a].At.Compare(blocks.targets[b].At) })
	for _, key := range keys[:max(0, len(keys)-maxBlockedUpdates)] {
		delete(blocks.targets, key)
	}
}

// blockReverted blocks the updates of a reverted rollout. The gate's verdict spares those that were
// proven before: they were in the set only for hosts that came late. After kernel crashes it blocks only
// kernel code, if the rollout has any. The next run tests the rest again.
func (blocks blockTable) blockReverted(r *rollout.Rollout, bad Bad, judged bool, version int) {
	bad.Presumed = true
	kernelCrashed := judged && version >= partsVersion && slices.ContainsFunc(r.Crashed[r.Pardoned:], gate.Crash.Signed)
	weighsCrashes := kernelCrashed && version >= crashBlocksVersion
	calmUntil := bad.At
	if weighsCrashes { // the time for which crashes have held the rollout proves nothing
		calmUntil = r.Crashed[r.Pardoned].At
	}
	suspects := slices.DeleteFunc(r.UsedReleases(), func(release packages.Release) bool {
		return judged && blocks.s.final(r, release, calmUntil)
	})
	if code := kernelCode(r, suspects); kernelCrashed && len(code) > 0 {
		suspects = code
	}
	if weighsCrashes {
		unbooted := blocks.s.unbooted(r)
		suspects = slices.DeleteFunc(suspects, func(release packages.Release) bool { return slices.Contains(unbooted, release) })
	}
	if version >= partsVersion {
		blocks.blockImages(r, suspects, bad)
	}
	blocks.blockUpdates(suspects, bad)
}

// blockImages keeps kernel and reboot rollouts from booting the kernels in some updates of a rollout.
func (blocks blockTable) blockImages(r *rollout.Rollout, among []packages.Release, bad Bad) {
	for i := range r.Sets {
		for _, e := range r.Sets[i].Entries() {
			name := packages.KernelIn(e.Package)
			old, blocked := blocks.targets[kernelPrefix+name]
			blockedForGood := blocked && old.Ruling == nil
			if name != "" && !blockedForGood && slices.Contains(among, e.Release) {
				bad.Update = e.Release
				blocks.targets[kernelPrefix+name] = bad
			}
		}
	}
}

// kernelCode returns those of a rollout's updates that bring a kernel or a module.
func kernelCode(r *rollout.Rollout, among []packages.Release) (code []packages.Release) {
	for i := range r.Sets {
		for _, e := range r.Sets[i].Entries() {
			if slices.Contains(among, e.Release) && (packages.BringsKernel(e.Name) || packages.BringsModule(e.Name)) {
				code = append(code, e.Release)
			}
		}
	}
	return code
}

// KernelCode returns the updates of a rollout that bring a kernel or a module.
func KernelCode(r *rollout.Rollout) []packages.Release { return kernelCode(r, r.Releases()) }

// lift removes the block of an update, with those of its kernels.
func (blocks blockTable) lift(release packages.Release, at time.Time) {
	blocks.noteSharedLift(release, at)
	delete(blocks.targets, UpdateKey(release))
	maps.DeleteFunc(blocks.targets, func(_ string, bad Bad) bool { return bad.Update == release })
}

// unblockUpdate lets an update start again with a canary, on every host.
func (s *State) unblockUpdate(release packages.Release, at time.Time) {
	s.fleetBlocks().lift(release, at)
	s.Updates.forget(release)
	s.disprove(func(_ *ProvenSet, e packages.Entry) bool { return e.Release == release })
	for _, h := range s.hosts {
		if h.forgetRetried(release); h.Rejection(release) != nil {
			h.Rejected = without(h.Rejected, func(x Rejection) bool { return x.Release == release && !x.Own })
		}
	}
	s.invalidatePlans()
}

// applyWithdrawal reverts and blocks some updates of a rollout. If the whole rollout is reverted
// already, it frees the others, except those that hosts have failed with or that were named before.
func (s *State) applyWithdrawal(r *rollout.Rollout, c Command, bad Bad) {
	if s.disproveFor(r, c.Releases); !c.Few {
		s.fleetBlocks().blockUpdates(c.Releases, bad)
		if r.Origin != "" { // it started with partsVersion or later
			s.fleetBlocks().blockImages(r, c.Releases, bad)
		}

	}
	if r.Phase == rollout.PhaseReverting || r.Phase == rollout.PhaseReverted {
		if !c.Few {
			s.liftLocal(func(key string, old Bad) bool {
				release, _ := BlockedRelease(key)
				return old.Rollout == r.ID && old.Presumed && !s.UpdateBlocked(release)
			})
		}
		for key, old := range maps.Clone(s.BadTargets) {
			if old.Rollout != r.ID || c.Few {
				continue
			}
			if release, is := BlockedRelease(key); is && old.Presumed {
				s.unblockUpdate(release, bad.At)
			} else if old.Set != nil {
				delete(s.BadTargets, key)
			}
		}
		return
	}
	r.BeginUndo(c.Releases)
	r.Withdrawn = slices.Compact(slices.Sorted(slices.Values(slices.Concat(r.Withdrawn, c.Releases))))
	conflicts := NewConflicts(s, r, c.Releases)
	for id, h := range s.hosts {
		if conflicts.Of(h).CanUndo() {
			s.orderUndo(r, id, false)
		} else if x := h.InstallOf(r.ID); x != nil {
			h.flagStranded(r, h.WithdrawnOf(r, x.Stranded), bad.At)
		}
	}
	s.invalidatePlans()
}
