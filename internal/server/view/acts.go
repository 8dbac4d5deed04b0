package view

import (
	"slices"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// Acts returns the verbs that a rollout accepts now, if a pause or an abort makes that choice about its revert.
func Acts(st explain.Status, choice api.RevertChoice) (acts []api.RolloutVerb) {
	for _, verb := range api.RolloutVerbs() {
		forRollout := st.Current && command.Possible(state.Verb(verb), st.Phase, st.Hold != "")
		keepsRevert := verb.Halts() && choice == api.RevertKeep
		forRevert := !keepsRevert && reachesRevert(st, verb)
		if forRollout || forRevert {
			acts = append(acts, verb)
		}
	}
	return acts
}

// revertActs returns the verbs that can stop a rollout's revert now.
func revertActs(st explain.Status) (acts []api.RolloutVerb) {
	for _, verb := range api.RolloutVerbs() {
		if verb.Halts() && reachesRevert(st, verb) {
			acts = append(acts, verb)
		}
	}
	return acts
}

func reachesRevert(st explain.Status, verb api.RolloutVerb) bool {
	return slices.Contains(st.RevertVerbs, state.Verb(verb))
}
