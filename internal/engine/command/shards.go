package command

import (
	"fmt"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// AwaitsShards reports whether the start of a policy has to wait for this shard's turn, so that no two
// shards freeze package versions at once. p may be nil.
func AwaitsShards(v *inventory.Inventory, p *policy.Policy, now time.Time) bool {
	return p != nil && (p.Target.Action == policy.Packages || p.Target.CVE) && v.Board.AwaitsTurn(now)
}

// checkShards refuses a package rollout while the versions of other shards are unknown.
func checkShards(v *inventory.Inventory, p *policy.Policy, now time.Time) error {
	why := v.Board.PackagesDoubt(now)
	switch {
	case why == "" || p.Target.Action != policy.Packages:
		return nil
	case why == v.Board.Incompatible(now):
		return &RefusedError{Code: reason.TargetUnavailable, Verb: state.Start, Reason: why, Hint: "upgrade the servers of all shards to the same release"}
	}
	return &RefusedError{Code: reason.TargetUnavailable, Cause: reason.ShardUnavailable, Verb: state.Start, Reason: why, Hint: `run "afloat status" to list the shards`}
}

// checkLocalSource refuses packages.from in a shard that has no hosts to prove versions. Shards do not share proofs.
func checkLocalSource(s *state.State, v *inventory.Inventory, p *policy.Policy) error {
	from := p.Packages.From
	if v.Board == nil || from == "" {
		return nil
	}
	local := s.KnowsSource(from)
	if stored := s.Standing[from]; stored != nil && stored.Rollout == "" {
		source, err := ParseStored(stored.Text)
		local = err == nil && v.Selecting(source.Select) > 0
	}
	if local {
		return nil
	}
	return &RefusedError{Code: reason.NotConfigured, Verb: state.Start,
		Reason: fmt.Sprintf("packages.from does not work across shards, and %s has no hosts in shard %s", from, v.Board.Own),
		Hint:   fmt.Sprintf("first apply %s to some hosts of this shard, or use packages.minAge instead", from)}
}
