package needs

import (
	"fmt"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// troubleOf returns the concern of a host with a lasting symptom after its updates, or the zero value. h may be nil.
func troubleOf(s *state.State, h *state.Host) Concern {
	if h == nil || h.Trouble == nil || h.Trouble.Test.ForOthers || !h.Trouble.Test.Ended.IsZero() {
		return Concern{}
	}
	x := h.Trouble
	r := s.Rollout(x.Rollout)
	c := Concern{Code: reason.RuleUpdateSymptom, Subject: r.ID}
	if x.Symptom.Code == verdict.Unexplained {
		c.Detail = fmt.Sprintf(`%s; repair it, or if another update of rollout %s is the cause, run "afloat undo PACKAGE"`, x.Symptom, r.ID)
		return c
	}
	if x.Suspects == "" {
		c.Detail = fmt.Sprintf("%s, so the updates of rollout %s cannot be checked; start it again", x.Symptom, r.ID)
		if r.PastItsWaves() && !h.Phase.Acting() { // it holds nothing
			return Concern{}
		}
		return c
	}
	var names []string
	for _, release := range x.Releases(r) {
		names = append(names, string(release))
	}
	next := `afloat tests that with an undo once a second host has it; to undo it now, run "afloat undo"`
	switch q := r.InquiryOf(x.Peers); {
	case x.Tested():
		next = "the host undoes its updates, to see whether that helps"
	case q != nil && (q.Shared || !q.Unhelped.IsZero()):
		next = "hosts without the update fail too, so look for a cause that they share"
	case len(r.Undoing) > 0:
		next = "another host undoes its updates first"
	case x.Early || x.Final:
		next = "afloat tests that with an undo if it lasts"
	}
	c.Detail = fmt.Sprintf("%s after rollout %s, and %s may be the cause; %s", x.Symptom, r.ID, humanize.List(names, 3, len(names)), next)
	return c
}

// unclaimedTrouble returns the concern of a symptom after updates that their rollout cannot undo, or the
// zero value. A host that goes offline in its soak and makes room for another leaves the rollout.
func unclaimedTrouble(h *state.Host, reported []wire.Trouble) Concern {
	for _, x := range reported {
		id := state.RolloutOfNonce(x.Nonce)
		if h.Trouble == nil && id != "" && x.Symptom.Code.Unhealthy() && !h.In(id).Admitted() {
			return Concern{Code: reason.RuleUpdateSymptom, Subject: id,
				Detail: fmt.Sprintf(`%s after rollout %s, which the host has left or which is archived; to undo its updates, run "afloat-agent undo PACKAGE" there`, x.Symptom, id)}
		}
	}
	return Concern{}
}

func (s *Situation) troubleConcerns() []Concern {
	if s.Trouble.Code == "" {
		return nil
	}
	return []Concern{s.Trouble}
}

// quorumConcerns leaves a failure after an update to troubleConcerns.
func (s *Situation) quorumConcerns() []Concern {
	if !s.FailsQuorum || s.Trouble.Code != "" {
		return nil
	}
	return []Concern{{Code: reason.QuorumMemberDown, Detail: "its health checks fail, so its quorum counts it as down, and may keep the other members from their changes; repair it"}}
}

// BlockOf returns the block that keeps a package of an update from the host, and whether there is one.
func (s *Situation) BlockOf(release packages.Release, p packages.Package) (state.Bad, bool) {
	return s.Blocks.Keeps(s.Peers, s.Scopes, release, p)
}
