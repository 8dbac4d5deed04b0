package needs

import (
	"fmt"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/signals"
)

// hintConcerns returns a concern for each kind of hint that a host reports. One fault may show on many paths of a site.
func hintConcerns(s *state.State, reported []signals.Hint) (all []Concern) {
	var kinds []signals.Kind
	for _, y := range reported {
		if !slices.Contains(kinds, y.Kind) {
			kinds, all = append(kinds, y.Kind), append(all, hintConcern(s, y, reported))
		}
	}
	return all
}

// hintConcern prefers the rollout's record, whose text is the same for all hosts and does not change with each request.
func hintConcern(s *state.State, y signals.Hint, reported []signals.Hint) Concern {
	c, undo := Concern{Code: reason.RuleUpdateHint}, `"afloat-agent undo %s" there`
	if r := s.Rollout(state.RolloutOfNonce(y.Nonce)); r != nil {
		c.Subject, undo = r.ID, `"afloat undo %s"`
		for _, x := range r.Hints {
			if x.Kind == y.Kind && slices.ContainsFunc(reported, func(other signals.Hint) bool { return other.Subject == x.Subject }) {
				c.Detail = x.Evidence() + "; " + x.Advice() + holdNote(s, r, x)
				return c
			}
		}
	}
	suspect := "PACKAGE"
	if len(y.Suspects) > 0 {
		suspect = y.Suspects[0].Name
	}
	c.Detail = fmt.Sprintf("%s fail since an update; to take that back, run "+undo, strings.TrimSuffix(string(y.Kind)+" of "+y.Unit, " of "), suspect)
	return c
}

func holdNote(s *state.State, r *rollout.Rollout, x rollout.Hint) string {
	if !x.Holds() || s.IgnoresHints(r) {
		return ""
	}
	return "; other hosts wait for up to a day before they get " + rollout.NameUpdates(x.Held)
}
