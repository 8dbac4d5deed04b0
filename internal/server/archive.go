package server

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/server/query"
)

// archives returns a function that archives the rollouts that r retires, or nil if there are none.
// It must succeed before r is applied. Only archives itself reads the state.
func (o *owner) archives(r state.Record) func(context.Context) error {
	if len(r.Retires) == 0 {
		return nil
	}
	old := make([]explain.Status, len(r.Retires))
	for i, id := range r.Retires {
		old[i] = explain.Final(o.state, id)
		if old[i].State() == rollout.StateIncomplete || old[i].Phase == rollout.PhaseReverted || o.state.Rollout(id).Undo.Releases != nil {
			last, _ := query.StatusOf(o.editor.Fleet, id, &explain.StatusCount{}, r.At, o.log)
			old[i].KeepCaughtUp(last)
			old[i].Undo = last.Undo
			if last.Undo != nil {
				old[i].Undo.Active = false
			}
		}
	}
	return func(ctx context.Context) error {
		for _, st := range old {
			data, err := json.Marshal(st)
			if err != nil {
				return fmt.Errorf("archive rollout %s: %w", st.ID, err)
			}
			if err := o.store.Retired.Put(ctx, st.ID, data); err != nil {
				return err
			}
		}
		return nil
	}
}
