package rollout

import (
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// State is what operators are told about a rollout. Its values are the phases and those below.
type State string

// The states that are no phase.
const (
	StateHeld       State = "held"       // a stop rule keeps an unfinished rollout from admitting hosts
	StateIncomplete State = "incomplete" // hosts lacked the target when the rollout finished
)

// Counts are the figures of a rollout. Have, Failed and Reverted count different hosts.
type Counts struct {
	// Have is how many hosts have the target, and Of how many the rollout is for.
	Have int `json:"have"`
	Of   int `json:"of"`
	// Unchanged is how many of Have got the target in another way.
	Unchanged int `json:"unchanged,omitempty"`
	Failed    int `json:"failed,omitempty"`
	Reverted  int `json:"reverted,omitempty"`
	// Crashed is how many hosts crashed with the target, whatever became of them.
	Crashed int `json:"crashed,omitempty"`
}

// Change returns the progress over the hosts that need the change.
func (c Counts) Change() (done, total int) { return c.Have - c.Unchanged, c.Of - c.Unchanged }

// Lack is one reason for which N hosts lack a rollout's target.
type Lack struct {
	Reason string         `json:"reason"`
	Code   reason.Code    `json:"code,omitempty"`
	N      int            `json:"n"`
	Hosts  []fleet.HostID `json:"hosts"` // the first of them
}

// Result is how a rollout finished, or how its later revert did. It never changes, so it may be shared.
type Result struct {
	// State is complete, incomplete, aborted or reverted.
	State State     `json:"state"`
	At    time.Time `json:"at"`
	Counts
	Lacks []Lack `json:"lacks,omitempty"`
	// Text is the counts and the main reasons in a sentence.
	Text  string       `json:"text"`
	Waves []WaveResult `json:"waves,omitempty"`
}

// WaveResult is the planned size of a wave, and its hosts by phase.
type WaveResult struct {
	Goal  int               `json:"goal"`
	Hosts map[HostPhase]int `json:"hosts,omitempty"`
}

// Stopped reports whether the rollout is paused or has a hold.
func (r *Rollout) Stopped() bool { return r.Phase == PhasePaused || r.Hold.Rule != "" }

// OnlySoaks reports whether the last soak is all that remains of the rollout.
func (r *Rollout) OnlySoaks() bool {
	last := len(r.Policy.Waves) - 1
	return !r.Stopped() && last < len(r.Waves) && !r.Waves[last].Soaking.IsZero()
}

// PastItsWaves reports whether the rollout has ended, also if it was paused or resumed afterwards.
func (r *Rollout) PastItsWaves() bool {
	return r.Phase == PhaseComplete || r.Phase.Ending() || r.Result != nil || r.Over(len(r.Policy.Waves)-1)
}

// AwaitsResult reports whether the rollout has reached an end that has no result yet.
func (r *Rollout) AwaitsResult() bool {
	if r.Result == nil {
		return r.Phase == PhaseComplete || r.Phase.Over()
	}
	return r.Phase == PhaseReverted && r.Result.State != State(PhaseReverted) && r.Revert == nil
}

// ResultDue returns when a result is taken although hosts are still on their way.
func (r *Rollout) ResultDue() time.Time { return r.Since.Add(r.Policy.Gate.Crashes.Cap.Within) }

// Finish stores the result that the rollout awaits.
func (r *Rollout) Finish(result *Result) error {
	switch {
	case result == nil || !r.AwaitsResult():
		return ErrIllegal
	case r.Result == nil:
		r.Result = result
	default:
		r.Revert = result
	}
	return nil
}

// CrashedHosts returns how many hosts have crashed with the target.
func (r *Rollout) CrashedHosts() int {
	hosts := map[fleet.HostID]bool{}
	for _, c := range r.Crashed {
		hosts[c.Host] = true
	}
	return len(hosts)
}

// Held reports whether a stop rule keeps the rollout from admitting hosts, late ones included.
func (r *Rollout) Held() bool { return holds(r.Phase, r.Hold, r.StoppedBy) }

// Holds reports whether the change leaves its rollout held.
func (c Change) Holds() bool { return holds(c.Phase, c.Hold, c.By) }

func holds(p Phase, h Hold, stoppedBy gate.Rule) bool {
	return h.Rule != "" || p == PhasePaused && stoppedBy != ""
}
