package plan

import (
	"hash/fnv"

	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Order is the place of a host in a rollout's queue: a hash, so that a wave is
// a sample of the fleet, and another sample in each rollout.
func Order(rollout string, id fleet.HostID) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(rollout + "/" + string(id))) // a hash takes everything
	x := h.Sum64()
	x ^= x >> 33 // fnv mixes its last bytes little
	x *= 0xff51afd7ed558ccd
	return x ^ x>>33
}
