package api

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// StartRollout asks to begin a rollout.
type StartRollout struct {
	Policy string `json:"policy"`         // YAML
	File   string `json:"file,omitempty"` // its name, for people
	// Supersede are the rollouts whose place it takes.
	Supersede []string `json:"supersede,omitempty"`
}

// RolloutVerb is what a person can do to a rollout.
type RolloutVerb string

const (
	VerbAbort  RolloutVerb = "abort"  // start nothing more; what is applied stays
	VerbRevert RolloutVerb = "revert" // start nothing more, and take off what was applied
	VerbPause  RolloutVerb = "pause"
	VerbResume RolloutVerb = "resume"
)

// RolloutVerbs are all of them.
func RolloutVerbs() []RolloutVerb { return []RolloutVerb{VerbPause, VerbResume, VerbRevert, VerbAbort} }

// DoRollout asks for one of the verbs.
type DoRollout struct {
	ID     string      `json:"id"`
	Verb   RolloutVerb `json:"verb"`
	Reason string      `json:"reason,omitempty"`
}

// Checked is what there is to say of a policy of which a rollout could start.
type Checked struct {
	Hot []string `json:"hot,omitempty"` // see Rollout
	// Remedies are what each host would get, if the target is a CVE. For other targets they are
	// the hosts that would not simply get it.
	Remedies map[fleet.HostID]explain.Remedy `json:"remedies,omitempty"`
	// Refused is why the rollout could not start now, nil if it could.
	Refused *Error `json:"refused,omitempty"`
}

// Rollout is one rollout at a glance.
type Rollout struct {
	ID     string `json:"id"`
	Name   string `json:"name"`
	Target string `json:"target"`
	State  string `json:"state"`
	// Ended: nothing more happens by itself. Good: it ended, and all its hosts
	// have the target.
	Ended bool `json:"ended"`
	Good  bool `json:"good"`
	// Acts are what a person can do to it now.
	Acts []RolloutVerb `json:"acts,omitempty"`
	// Stopped says by whose order nothing new happens anywhere, "" if none.
	Stopped string `json:"stopped,omitempty"`
	// Reason why it is in this state, for people.
	Reason  string    `json:"reason,omitempty"`
	By      string    `json:"by,omitempty"`
	Started time.Time `json:"started"`
	Hosts   int       `json:"hosts"`
	// Phases counts the hosts in each phase.
	Phases map[string]int `json:"phases"`
	// Have counts the hosts that have the target, Lacks says why others do not.
	Have  int    `json:"have"`
	Lacks []Lack `json:"lacks,omitempty"`
	Waves []Wave `json:"waves"`
	// Late is what its hosts have shown since it was through, "" for nothing that would have held it.
	Late string `json:"late,omitempty"`
	// Fault is the internal error that keeps the server from deciding or describing it, "" for none.
	Fault string `json:"fault,omitempty"`
	// Rule paused or reverted it, "" if a person did.
	Rule string `json:"rule,omitempty"`
	// Care says what guards a rollout to so few hosts that statistics cannot.
	Care string `json:"care,omitempty"`
	// Then says which reboots follow, "" for none.
	Then string `json:"then,omitempty"`
	// Hot are warnings: of fixes that the live patch takes away, and of functions that it replaces and that keep hosts busy. Only when it starts.
	Hot []string `json:"hot,omitempty"`
	// Verdict is what the gate says last, with its reasons.
	Verdict string   `json:"verdict,omitempty"`
	Reasons []string `json:"reasons,omitempty"`
	// ETA says when it will be through and what bounds that, "" once nothing is
	// left. Only in a RolloutDetail.
	ETA string `json:"eta,omitempty"`
	// Reboot is how soon one must follow by the word of the target's publisher.
	Reboot string `json:"reboot,omitempty"`
	// Passed says what a person let pass last, "" for nothing.
	Passed string `json:"passed,omitempty"`
	// Unbound says which hosts its budgets do not bound, as they lack a label.
	Unbound []string `json:"unbound,omitempty"`
	// Debt says that the reboots it owes, or pays off, will not be in time, and
	// what is in the way. Only in a RolloutDetail.
	Debt string `json:"debt,omitempty"`
}

// Can says whether a person can do that to it now.
func (r Rollout) Can(verb RolloutVerb) bool { return slices.Contains(r.Acts, verb) }

// FollowedBy says that the other rollout began after this one, with the same target.
func (r Rollout) FollowedBy(other Rollout) bool {
	return other.Target == r.Target && other.Started.After(r.Started)
}

// RetiredPage is a part of the rollouts that are over for good, the newest first.
type RetiredPage struct {
	Rollouts []Rollout `json:"rollouts"`
	// Next is the "before" of the page after it, 0 if there is none.
	Next uint64 `json:"next,omitempty"`
}

// Lack is one reason for which hosts lack what a rollout brings.
type Lack struct {
	Reason string         `json:"reason"`
	N      int            `json:"n"`
	Hosts  []fleet.HostID `json:"hosts"` // at most the first hundred
}

// Shortfall is a complete rollout that left hosts out. It stays open for them.
type Shortfall struct {
	Rollout string `json:"rollout"`
	Target  string `json:"target"`
	Hosts   int    `json:"hosts"`  // that lack it
	Reason  string `json:"reason"` // in a sentence, with how many have it
}

// Wave is one wave of a rollout.
type Wave struct {
	Name   string         `json:"name"`
	State  string         `json:"state"` // waiting, open, soaking, held, over or called off
	Hosts  int            `json:"hosts"` // when it is full
	Phases map[string]int `json:"phases"`
	// SoakLeftS is how many seconds of the soak are left.
	SoakLeftS float64 `json:"soak_left_s,omitempty"`
	Reason    string  `json:"reason,omitempty"`
}

// RolloutHost is one host in a rollout.
type RolloutHost struct {
	ID     fleet.HostID `json:"id"`
	Name   string       `json:"name"`
	Wave   string       `json:"wave"`
	Phase  string       `json:"phase"`
	Reason string       `json:"reason,omitempty"`
}

// RolloutDetail is a rollout with its hosts.
type RolloutDetail struct {
	Rollout
	// Members are its hosts; with the cursor of an earlier answer only those that
	// changed since.
	Members []RolloutHost `json:"members"`
	Cursor  uint64        `json:"cursor,omitempty"`
}

// Debt is a host that owes a reboot: live patches keep its old kernel safe.
type Debt struct {
	explain.RebootDebt
	// Late: it will not have booted when it is due. Outlook says why, for all
	// hosts of that rollout.
	Late    bool   `json:"late,omitempty"`
	Outlook string `json:"outlook,omitempty"`
}

// ActionDurations is how long an action has taken on a class of hardware, from admission
// to being of use again.
type ActionDurations struct {
	Action   wire.Action `json:"action"`
	Hardware string      `json:"hardware,omitempty"`
	P90S     float64     `json:"p90_s"` // nine of ten were through within so many seconds
	Hosts    int         `json:"hosts"` // that this rests on
}

// Explanation says what a host is, what it should be, and what it waits for.
type Explanation struct {
	Host       Host     `json:"host"`
	Desired    string   `json:"desired"` // in words
	Generation uint64   `json:"generation"`
	Rollout    string   `json:"rollout,omitempty"`
	Phase      string   `json:"phase,omitempty"` // in that rollout
	Reasons    []string `json:"reasons"`         // each wait, hold and refusal
}
