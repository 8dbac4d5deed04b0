package explain

import (
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/engine/tally"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// Evidence is what the gate's verdict on a rollout rests on.
type Evidence struct {
	Events []Event `json:"events"`
	// Gate is the verdict now, with all that its rules say, and Levels those of E that it turns at.
	Gate   gate.Verdict `json:"gate"`
	Levels gate.Levels  `json:"levels"`
	// Summary and Compared are those of rollout.Rollout.
	Summary  string        `json:"summary,omitempty"`
	Compared gate.Compared `json:"compared,omitzero"`
	// Hold is the text of the rollout's hold, or "". Not every stop rule is among the findings.
	Hold string `json:"hold,omitempty"`
	// Held is nil unless the gate holds a version. EvidenceOf leaves it out: it takes a pass over the hosts.
	Held *HeldChange `json:"held,omitempty"`
	// Undo is that of Status.
	Undo *tally.Undo `json:"undo,omitempty"`
	// Userspace is that of the target.
	Userspace bool `json:"userspace,omitempty"`
	// Exposed is how many hosts ever had the target, and Hours for how long, all together.
	Exposed int     `json:"exposed"`
	Hours   float64 `json:"hours"`
	// Updates are the package updates that hosts could not install or keep.
	Updates []UpdateFailure `json:"updates,omitempty"`
	// Crashed is the rollout's count of crashed hosts, and CrashedSince how many more crashed after it had finished.
	Crashed      int `json:"crashed"`
	CrashedSince int `json:"crashed_since,omitempty"`
}

// UpdateFailure is a group of package updates that one host could not install or keep.
type UpdateFailure struct {
	Host          fleet.HostID       `json:"host"`
	Name          string             `json:"name"`
	Updates       []packages.Release `json:"updates,omitempty"`
	Code          reason.Code        `json:"code"`
	Detail        string             `json:"detail,omitempty"`
	Installations int                `json:"installations,omitempty"`
	UnitLog       string             `json:"unit_log,omitempty"`
	Output        string             `json:"output,omitempty"`
	Proof         string             `json:"proof,omitempty"`
}

// Event is one crash, or one boot that nobody explained.
type Event struct {
	At   time.Time    `json:"at"`
	Host fleet.HostID `json:"host"`
	Name string       `json:"name"`
	Kind string       `json:"kind"`
	// After is how long the host had had the target.
	After time.Duration `json:"after_ns"`
	// Passed: a person has let it pass, so it does not count any more.
	Passed    bool   `json:"passed,omitempty"`
	Signature string `json:"signature,omitempty"`
	Text      string `json:"text,omitempty"`
}

// EvidenceOf is that on one rollout, and false if there is none of that id.
func EvidenceOf(s *state.State, v *index.View, id string, now time.Time) (Evidence, bool) {
	r := s.Rollout(id)
	if r == nil {
		return Evidence{}, false
	}
	t := v.Read(s, now)
	facts := t.Facts(r)
	e := Evidence{Events: []Event{}, Gate: gate.Decide(r.Policy.Gate, facts), Levels: gate.LevelsOf(r.Policy.Gate), Exposed: facts.Exposed, Hours: facts.Hours}
	e.Summary, e.Compared, e.Hold, e.Userspace = r.Summary(), r.Compared(), r.Hold.String(), r.Policy.Target.Userspace()
	if r.Held() && e.Hold == "" { // the gate has paused it
		e.Hold = r.Reason
	}
	e.Undo = tally.UndoOf(t, r)
	e.Updates, e.Crashed = updateFailures(t.Inventory, r), r.CrashedHosts()
	if x := ofRecords(r).shown(); x != nil {
		e.Crashed, e.CrashedSince = x.Crashed, e.Crashed-x.Crashed
	}
	for i, c := range r.Crashed {
		e.Events = append(e.Events, Event{At: c.At, Host: c.Host, Name: t.Inventory.Name(c.Host), Kind: string(c.Kind), After: c.After,
			Passed: i < r.Pardoned, Signature: c.Signature, Text: strings.TrimSpace(c.Text)})
	}
	for _, b := range r.Boots.Early {
		e.Events = append(e.Events, Event{At: b.At, Host: b.Host, Name: t.Inventory.Name(b.Host), Kind: "unordered-boot", After: b.After, Text: "the host went down and left no crash evidence"})
	}
	slices.SortStableFunc(e.Events, func(a, b Event) int { return a.At.Compare(b.At) })
	return e, true
}
