package server

import (
	"time"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// While more than manyUnsaved reports wait for the store, one that only shows progress waits for up to
// progressLife. The next one usually replaces it by then, which saves a synced write.
const (
	manyUnsaved  = 10
	progressLife = 5 * time.Second
)

// onlyProgress reports whether a report of this age is a recent step of an order, without evidence
// that a host could fail to repeat. The rollout log records the step anyway.
func onlyProgress(r *wire.Report, age time.Duration) bool {
	_, acting := inventory.ActionPhase(r.Phase)
	underWay := acting || r.Phase == wire.PhaseApplying
	return underWay && age < progressLife && len(r.Crashes) == 0 && r.Going == ""
}
