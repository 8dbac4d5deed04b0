package state

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// same says whether both are nothing or equal.
func same[T comparable](a, b *T) bool {
	if a == nil || b == nil {
		return a == b
	}
	return *a == *b
}

// nonce is one that no other order of the host has: generations only grow.
func nonce(rollout string, generation uint64) string {
	return fmt.Sprintf("%s-%d", rollout, generation)
}

// GenerationOfNonce returns the generation that a nonce names, or 0.
func GenerationOfNonce(nonce string) uint64 {
	_, number, found := strings.Cut(nonce, "-")
	if !found { // most reports have no nonce, and the error below would be allocated for each
		return 0
	}
	generation, _ := strconv.ParseUint(number, 10, 64)
	return generation
}

// RolloutOfNonce returns the ID of the rollout that a nonce names.
func RolloutOfNonce(nonce string) string {
	id, _, _ := strings.Cut(nonce, "-")
	return id
}

// NoWayBack reports whether the host has made a change that cannot be reverted: a restart, or a module whose
// previous build the policy does not name. After a boot of the same kernel, its live patch can still be unloaded.
func (h *Host) NoWayBack(phase rollout.HostPhase, r wire.Report) bool {
	if !h.Acted(phase, r) || h.Act.WayBack {
		return false
	}
	return !h.Act.Reversible() && !h.Act.BootsSame()
}

// NeedsWayBack says that the host goes back by an action that disrupts it again.
func (h *Host) NeedsWayBack(phase rollout.HostPhase, r wire.Report) bool {
	act := h.Act
	if act == nil || act.WayBack || !act.Reversible() {
		return false
	}
	if phase == rollout.Failed && act.BootsInto() && r.Kernel.Named(act.Name) {
		return true // the report may have the nonce of a later order
	}
	if phase == rollout.Failed || phase == rollout.Admitted || phase == rollout.Draining {
		return r.Nonce == act.Nonce && (!act.Action.Boots() || !r.Kernel.Named(act.Was))
	}
	return true
}
