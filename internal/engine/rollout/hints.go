package rollout

import (
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/signals"
)

const (
	// HintHold is the longest time for which a hint holds an update.
	HintHold = 24 * time.Hour
	// MaxHintHosts limits the hosts of a hint, and maxHints the hints of a rollout.
	MaxHintHosts, maxHints = 8, 32
)

// Hint is what hosts have reported about one subject after the updates of a rollout. It is replaced, never changed.
type Hint struct {
	signals.Subject
	Since time.Time `json:"since"`
	// Hosts are the first that reported it. Detail and Errors are those of the very first.
	Hosts  []fleet.HostID `json:"hosts"`
	Detail string         `json:"detail,omitempty"`
	Errors string         `json:"errors,omitempty"`
	// Suspects are the updates that all hosts suspect, the likeliest first. There is at least one.
	Suspects []packages.Release `json:"suspects"`
	// Shared is set once a host has reported it that suspects none of them.
	Shared bool `json:"shared,omitempty"`
	// Held are the updates that it holds until Until, unless Released is set. Each hint holds once.
	Held     []packages.Release `json:"held,omitempty"`
	Until    time.Time          `json:"until,omitzero"`
	Released bool               `json:"released,omitempty"`
}

// Holds reports whether hosts wait for the updates in Held.
func (x Hint) Holds() bool { return len(x.Held) > 0 && !x.Released }

// Evidence says what fails.
func (x Hint) Evidence() string {
	return strings.TrimSuffix(x.String()+" fails since the update: "+x.Detail, ": ")
}

// Undo returns the command that takes the likeliest suspect back.
func (x Hint) Undo() string { return "afloat undo " + x.Suspects[0].Source() }

// Advice names the suspects and the way back.
func (x Hint) Advice() string {
	cause := " may be the cause"
	if x.Shared {
		cause += ", although a host without that update has it too"
	}
	return NameUpdates(x.Suspects) + cause + `; to take it back, run "` + x.Undo() + `"`
}

// NameUpdates lists the first of some updates.
func NameUpdates(all []packages.Release) string {
	names := make([]string, len(all))
	for i, release := range all {
		names[i] = string(release)
	}
	return humanize.List(names, 3, len(names))
}

// HintOf returns the hint about a subject, or nil. The caller must not change it.
func (r *Rollout) HintOf(s signals.Subject) *Hint {
	if i := slices.IndexFunc(r.Hints, func(x Hint) bool { return x.Subject == s }); i >= 0 {
		return &r.Hints[i]
	}
	return nil
}

// HasRoomForHint reports whether a host may add a hint. One host must not use up the room of all others.
func (r *Rollout) HasRoomForHint(id fleet.HostID) bool {
	own := slices.DeleteFunc(slices.Clone(r.Hints), func(x Hint) bool { return x.Hosts[0] != id })
	return len(r.Hints) < maxHints && len(own) < signals.MaxHints
}

// SetHint adds a hint, or replaces that of the same subject.
func (r *Rollout) SetHint(x Hint) error {
	if len(x.Hosts) == 0 || len(x.Suspects) == 0 {
		return ErrIllegal
	}
	r.Hints = slices.Clone(r.Hints)
	if old := r.HintOf(x.Subject); old != nil {
		*old = x
	} else {
		r.Hints = append(r.Hints, x)
	}
	return nil
}
