package eligible

import (
	"fmt"
	"strings"
	"time"
)

// Blocker is the one thing that keeps a host from starting.
type Blocker struct {
	Kind Kind `json:"kind"`
	// Reason in a sentence, Frees what or when ends it.
	Reason string    `json:"reason"`
	Frees  string    `json:"frees,omitempty"`
	Until  time.Time `json:"until,omitzero"`
	// About: Until is by what hosts of the class take.
	About bool `json:"about,omitempty"`
	// Limit: at Until it is given up.
	Limit bool `json:"limit,omitempty"`
}

// Kind names what keeps a host from being admitted.
type Kind string

const (
	KindUnselected Kind = "unselected"
	KindSilent     Kind = "silent"
	KindNoData     Kind = "no data"
	KindObserve    Kind = "observe"
	KindStopped    Kind = "stop file"
	KindForeign    Kind = "foreign live patch"
	KindKernel     Kind = "kernel"
	KindAbility    Kind = "ability"
	KindRemedy     Kind = "no remedy"
	KindDebt       Kind = "debt"
	KindGone       Kind = "replaced"
	KindQuarantine Kind = "quarantine"
	KindBad        Kind = "bad version"
	KindBusy       Kind = "other rollout"
	KindHas        Kind = "has it"
	KindPaused     Kind = "paused"
	KindHold       Kind = "held"
	KindWave       Kind = "wave"
	KindBudget     Kind = "budget"
	KindBatch      Kind = "batch"
	KindOver       Kind = "over"
	KindFailed     Kind = "failed"
	KindNone       Kind = "none" // nothing blocks: it is on its way or settled
)

// Blocked makes a Blocker: its reason is a format with its arguments.
func Blocked(k Kind, frees, format string, args ...any) *Blocker {
	return &Blocker{Kind: k, Reason: fmt.Sprintf(format, args...), Frees: frees}
}

// Ends says in words what or when ends it, "" for nothing that is known.
func (b Blocker) Ends() string {
	if b.Limit && !b.Until.IsZero() {
		return b.Frees + ", and counts as failed if that is not so by " + b.Until.UTC().Format(time.RFC3339)
	}
	at := ""
	if !b.Until.IsZero() {
		at = map[bool]string{true: "about ", false: "at "}[b.About] + b.Until.UTC().Format(time.RFC3339)
	}
	return strings.TrimPrefix(strings.TrimSuffix(b.Frees+", "+at, ", "), ", ")
}
