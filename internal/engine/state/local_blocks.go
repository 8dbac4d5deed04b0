package state

import (
	"cmp"
	"maps"
	"slices"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// A local block binds only the hosts that its rollout selects. It comes from a key that is limited to
// some hosts, from one policy's own checks, or from one host's failed update. An operator's undo with a
// selector binds the hosts of that. Shards do not share local blocks.

// LocalScope has the local blocks of one selector.
type LocalScope struct {
	Hosts   storedSelector        `json:"hosts"`
	Bundles map[bundle.Digest]Bad `json:"bundles,omitempty"`
	Targets map[string]Bad        `json:"targets,omitempty"`
}

type storedSelector struct{ fleet.Selector }

func (s storedSelector) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

func (s *storedSelector) UnmarshalText(text []byte) (err error) {
	s.Selector, err = fleet.ParseSelector(string(text))
	return err
}

// LocalBlocks has the scope that changed last at its end. It is replaced, never changed, so it may be
// read outside of the event loop.
type LocalBlocks []LocalScope

// ScopeSet names the scopes that a host is in. Each byte is an index in LocalBlocks.
type ScopeSet string

// maxLocalScopes and maxScopeBlocks bound the state. A version whose block is dropped gets a canary again.
const maxLocalScopes, maxScopeBlocks = 256, 2000

// LocalBlocks returns the local blocks in force.
func (s *State) LocalBlocks() LocalBlocks { return s.localBlocks }

// ScopesOf returns the scopes of a host.
func (all LocalBlocks) ScopesOf(labels fleet.Labels) ScopeSet {
	var in []byte
	for i := range all {
		if all[i].Hosts.Matches(labels) {
			in = append(in, byte(i))
		}
	}
	return ScopeSet(in)
}

// Bundle returns the block of a bundle in some scopes, and whether there is one.
func (all LocalBlocks) Bundle(in ScopeSet, d bundle.Digest) (Bad, bool) {
	for i := range len(in) {
		if bad, blocked := all[in[i]].Bundles[d]; blocked {
			return bad, true
		}
	}
	return Bad{}, false
}

// Target is Bundle for a key of BadTargets.
func (all LocalBlocks) Target(in ScopeSet, key string) (Bad, bool) {
	for i := range len(in) {
		if bad, blocked := all[in[i]].Targets[key]; blocked {
			return bad, true
		}
	}
	return Bad{}, false
}

// Of returns the blocks of an update in some scopes.
func (all LocalBlocks) Of(in ScopeSet, release packages.Release) (blocks []Bad) {
	for i := range len(in) {
		if bad, blocked := all[in[i]].Targets[UpdateKey(release)]; blocked {
			blocks = append(blocks, bad)
		}
	}
	return blocks
}

// Within returns the state as a policy with this selector sees it: the local blocks that bind all its
// hosts are among BadBundles and BadTargets. The result is read-only, and valid until the next record.
func (s *State) Within(hosts fleet.Selector) *State {
	view := s
	for _, scope := range s.localBlocks {
		if hosts.Narrows(scope.Hosts.Selector) {
			view = new(*view)
			view.BadBundles, view.BadTargets = merged(scope.Bundles, view.BadBundles), merged(scope.Targets, view.BadTargets)
		}
	}
	return view
}

// merged returns a new map with the blocks of both. The second takes precedence.
func merged[K comparable](first, second map[K]Bad) map[K]Bad {
	out := make(map[K]Bad, len(first)+len(second))
	maps.Copy(out, first)
	maps.Copy(out, second)
	return out
}

// UpdateBlockedFor reports whether an update is blocked on all hosts of a rollout.
func (s *State) UpdateBlockedFor(r *rollout.Rollout, release packages.Release) bool {
	binds := func(bad Bad, blocked bool) bool { return blocked && bad.Ruling.BindsAll() && !bad.DueIn(r) }
	return binds(s.blockIn(r, false, release)) || slices.ContainsFunc(s.localBlocks, func(scope LocalScope) bool {
		bad, blocked := scope.Targets[UpdateKey(release)]
		return binds(bad, blocked) && r.Policy.Select.Narrows(scope.Hosts.Selector)
	})
}

// Covers reports whether an update has a local block that binds all hosts of a selector.
func (all LocalBlocks) Covers(hosts fleet.Selector, release packages.Release) bool {
	return slices.ContainsFunc(all, func(scope LocalScope) bool {
		_, blocked := scope.Targets[UpdateKey(release)]
		return blocked && hosts.Narrows(scope.Hosts.Selector)
	})
}

// block runs a rule that adds blocks. If local is set, they bind only the hosts of the rollout.
func (s *State) block(r *rollout.Rollout, local bool, bad Bad, rule func(blockTable, Bad)) {
	if !local {
		rule(s.fleetBlocks(), bad)
		return
	}
	bad.Tester = r.Tester()
	within := s.blockOn(r.Policy.Select, bad, rule)
	s.disproveFor(r, without(r.Releases(), func(release packages.Release) bool {
		_, blocked := within.targets[UpdateKey(release)]
		return !blocked
	}))
}

// blockOn runs a rule on the blocks of one selector, and returns them.
func (s *State) blockOn(hosts fleet.Selector, bad Bad, rule func(blockTable, Bad)) blockTable {
	same := func(scope LocalScope) bool { return scope.Hosts.String() == hosts.String() }
	scope := LocalScope{Hosts: storedSelector{hosts}}
	if i := slices.IndexFunc(s.localBlocks, same); i >= 0 {
		scope = s.localBlocks[i]
	}
	blocks := s.copyBlocks(scope.Bundles, scope.Targets)
	scope.Bundles, scope.Targets = blocks.bundles, blocks.targets
	bad.Hosts = Clip(scope.Hosts.String(), MaxClaim)
	bad.Reason = FirstLine(bad.Reason) + " (blocked only on hosts with " + bad.Hosts + ")"
	rule(blocks, bad)
	keepNewest(scope.Bundles)
	keepNewest(scope.Targets)
	s.setLocalBlocks(append(without(s.localBlocks, same), scope))
	return blocks
}

func keepNewest[K cmp.Ordered](blocks map[K]Bad) {
	keys := slices.SortedFunc(maps.Keys(blocks), func(a, b K) int { return cmp.Or(blocks[b].At.Compare(blocks[a].At), cmp.Compare(a, b)) })
	for _, key := range keys[min(len(keys), maxScopeBlocks):] {
		delete(blocks, key)
	}
}

func (s *State) setLocalBlocks(all LocalBlocks) {
	all = without(all, func(scope LocalScope) bool { return len(scope.Bundles)+len(scope.Targets) == 0 })
	s.localBlocks = all[max(0, len(all)-maxLocalScopes):]
	s.invalidatePlans()
}

// blockAborted blocks what has crashed hosts in the aborted rollouts of limited keys. For others, see Suspect.
func (s *State) blockAborted(rec Record) {
	for _, id := range s.RolloutIDs {
		r := s.rollouts[id]
		if !r.Limited || !abortedWithCrashes(r) {
			continue
		}
		aborts := r.Since.Equal(rec.At)
		if aborts || rec.names(id) {
			bad := Bad{Rollout: id, Reason: "hosts crashed, and the rollout was aborted", At: rec.At}
			s.block(r, true, bad, func(blocks blockTable, bad Bad) { blocks.keepOut(r, bad, "", nil, rec.Version) })
		}
	}
}

// LocalBlock identifies a local block. Key is a digest, or a key of BadTargets.
type LocalBlock struct {
	Rollout string `json:"rollout"`
	Key     string `json:"key"`
	// Hosts is Bad.Hosts, or "" for any.
	Hosts string `json:"hosts,omitempty"`
}

// liftLocal ends some local blocks. Their updates start again with a canary, and keep the proofs of other policies.
func (s *State) liftLocal(lifts func(key string, bad Bad) bool) {
	all := slices.Clone(s.localBlocks)
	for i, old := range s.localBlocks {
		all[i].Bundles, all[i].Targets = maps.Clone(old.Bundles), maps.Clone(old.Targets)
		maps.DeleteFunc(all[i].Bundles, func(d bundle.Digest, bad Bad) bool { return lifts(string(d), bad) })
		for key, bad := range old.Targets {
			if !lifts(key, bad) {
				continue
			}
			delete(all[i].Targets, key)
			if release, is := BlockedRelease(key); is {
				s.forgetFailures(release, bad.Tester)
			}
		}
	}
	s.setLocalBlocks(all)
}

// allowLocal ends the local blocks that an operator has named.
func (s *State) allowLocal(blocks []LocalBlock) {
	s.liftLocal(func(key string, bad Bad) bool {
		return slices.Contains(blocks, LocalBlock{bad.Rollout, key, ""}) || slices.Contains(blocks, LocalBlock{bad.Rollout, key, bad.Hosts})
	})
	for _, b := range blocks {
		if r := s.rollouts[b.Rollout]; r != nil && r.Limited && abortedWithCrashes(r) {
			r.Pardon()
		}
	}
}
