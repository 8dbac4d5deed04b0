package eligible

import (
	"fmt"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/rollout"
)

// Blocker is the one thing that keeps a host from starting.
type Blocker struct {
	Kind Kind `json:"kind"`
	// Code is that of Kind, or a more specific one.
	Code reason.Code `json:"code,omitempty"`
	// Reason is a short sentence. Frees is a clause that completes "Ends when:".
	Reason string    `json:"reason"`
	Frees  string    `json:"frees,omitempty"`
	Until  time.Time `json:"until,omitzero"`
	// About: Until is by what hosts of the class take.
	About bool `json:"about,omitempty"`
	// Limit: at Until it is given up.
	Limit bool `json:"limit,omitempty"`
	// NoFallback is the part of Reason that says why the policy's fallback does not apply.
	NoFallback string `json:"-"`
	// BlockedBy is the rollout that has blocked the host's version, if that is the cause, and BlockedAt when.
	BlockedBy string    `json:"-"`
	BlockedAt time.Time `json:"-"`
	// StoppedBy is the held or paused rollout of the same version, if that is the cause.
	StoppedBy string `json:"-"`
	// Replaced is set if a newer target owns the part, so the host will not get this change.
	Replaced bool `json:"-"`
	// LeasedUntil is set while another rollout has the lease and is on time. The host has to be asked again then.
	LeasedUntil time.Time `json:"-"`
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

var codes = map[Kind]reason.Code{
	KindUnselected: reason.NotSelected,
	KindSilent:     reason.HostOffline,
	KindNoData:     reason.CannotDetect,
	KindObserve:    reason.ObserveMode,
	KindStopped:    reason.StopFile,
	KindForeign:    reason.ForeignPatch,
	KindKernel:     reason.NoBundle,
	KindAbility:    reason.UnsupportedAction,
	KindRemedy:     reason.NoRemedy,
	KindDebt:       reason.RebootFirst,
	KindGone:       reason.HostReplaced,
	KindQuarantine: reason.Quarantined,
	KindBad:        reason.BadTarget,
	KindBusy:       reason.OtherRollout,
	KindHas:        reason.AlreadyApplied,
	KindPaused:     reason.RolloutPaused,
	KindHold:       reason.RolloutHeld,
	KindWave:       reason.WaveNotOpen,
	KindBudget:     reason.BudgetFull,
	KindBatch:      reason.BatchUnsettled,
	KindOver:       reason.RolloutEnded,
	KindFailed:     reason.HostFailed,
	KindNone:       reason.InProgress,
}

// Code returns the default code for blockers of the kind.
func (k Kind) Code() reason.Code { return codes[k] }

// WithCode gives the blocker a more specific code than that of its kind, and returns it.
func (b *Blocker) WithCode(code reason.Code) *Blocker {
	b.Code = code
	return b
}

// since records the rollout that has blocked the version, and returns the blocker.
func (b *Blocker) since(rollout string, at time.Time) *Blocker {
	b.BlockedBy, b.BlockedAt = rollout, at
	return b
}

// Overtakes reports whether another rollout has blocked the host's version since r started. b may be nil.
func (b *Blocker) Overtakes(r *rollout.Rollout) bool {
	return b != nil && b.BlockedBy != "" && b.BlockedBy != r.ID && !b.BlockedAt.Before(r.Started)
}

// Blocked makes a Blocker: its reason is a format with its arguments.
func Blocked(k Kind, frees, format string, args ...any) *Blocker {
	return &Blocker{Kind: k, Code: k.Code(), Reason: fmt.Sprintf(format, args...), Frees: frees}
}

// Ends returns Frees with the time, to follow "Ends when:". It is "" if neither is known.
func (b Blocker) Ends() string {
	at := humanize.Time(b.Until.UTC())
	switch {
	case b.Until.IsZero():
		return b.Frees
	case b.Limit:
		at = "times out at " + at
	case b.About:
		at = "about " + at
	case b.Frees != "":
		at = "at " + at
	}
	if b.Frees == "" {
		return at
	}
	return b.Frees + " (" + at + ")"
}

// AwaitsLease reports whether the host can start once another rollout's action, soak or revert is over. b may be nil.
func (b *Blocker) AwaitsLease() bool { return b != nil && b.Kind == KindBusy && !b.Replaced }
