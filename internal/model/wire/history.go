package wire

import (
	"fmt"

	"github.com/afloat-project/afloat/internal/model/restart"
)

// History has the changes of a host that the server has not stored yet. The host repeats them until
// Orders.History acknowledges them.
type History struct {
	// After is the acknowledgement that the host had. A server that has less must ignore the changes.
	After   uint64   `json:"after,omitempty" since:"2"`
	Changes []Change `json:"changes,omitempty" since:"2"`
	// Attempt makes a report with the same changes count as news, so that it is sent again.
	Attempt int `json:"attempt,omitempty" since:"2"`
}

// HistoryAck has the Seq of a host's last change that the server has stored, or 0.
type HistoryAck struct {
	Seq uint64 `json:"seq,omitempty" since:"2"`
}

// Change is one entry of a host's own history.
type Change struct {
	// Seq grows with each change. Prev is that of the one before, so that a loss shows.
	Seq  uint64 `json:"seq,omitempty" since:"2"`
	Prev uint64 `json:"prev,omitempty" since:"2"`
	// Boot and UptimeS date its end. At, in Unix seconds of the host's clock, counts only after another boot.
	Boot    string  `json:"boot,omitempty" since:"2"`
	UptimeS float64 `json:"uptime_s,omitempty" since:"2"`
	At      int64   `json:"at,omitempty" since:"2"`
	// Rollout, Generation and Action are those of the order, if there was one.
	Rollout    string        `json:"rollout,omitempty" since:"2"`
	Generation uint64        `json:"generation,omitempty" since:"2"`
	Action     Action        `json:"action,omitempty" since:"2"`
	Outcome    ChangeOutcome `json:"outcome,omitempty" since:"2"`
	Items      []ChangeItem  `json:"items,omitempty" since:"2"`
	Restarted  []string      `json:"restarted,omitempty" since:"2"`
	// Downtime has the services that were down during an update.
	Downtime []restart.Outage `json:"downtime,omitempty" since:"2"`
	// Reboots counts the reboots, and Way is that of the last one, if it is known.
	Reboots int     `json:"reboots,omitempty" since:"2"`
	Way     BootWay `json:"way,omitempty" since:"2"`
	Detail  string  `json:"detail,omitempty" since:"2"`
}

// ChangeOutcome says how a change ended.
type ChangeOutcome string

// The outcomes. Only some orders tell a host that they are reverts; the server recognises the others.
const (
	ChangeApplied  ChangeOutcome = "applied"
	ChangeReverted ChangeOutcome = "reverted"
	ChangeFailed   ChangeOutcome = "failed"
	ChangeObserved ChangeOutcome = "observed"
)

// ChangeItem is a step from one version to another. An empty version stands for none.
type ChangeItem struct {
	Kind   ItemKind `json:"kind,omitempty" since:"2"`
	Name   string   `json:"name,omitempty" since:"2"`
	Arch   string   `json:"arch,omitempty" since:"2"`
	Source string   `json:"source,omitempty" since:"2"`
	From   string   `json:"from,omitempty" since:"2"`
	To     string   `json:"to,omitempty" since:"2"`
	// Undo is set if it reverses an earlier step of the same order.
	Undo bool `json:"undo,omitempty" since:"2"`
}

// ItemKind says what a ChangeItem is about.
type ItemKind string

// The kinds of item. The versions of a live patch are digests of bundles.
const (
	ItemPackage ItemKind = "package"
	ItemLive    ItemKind = "live-patch"
	ItemVendor  ItemKind = "vendor-patch"
	ItemKernel  ItemKind = "kernel"
	ItemModule  ItemKind = "module"
	ItemShield  ItemKind = "shield"
	ItemImage   ItemKind = "image"
)

// Limits of a History: the changes in a report, the items of each, and the bytes of its detail.
const (
	MaxChanges      = 64
	MaxChangeItems  = 400
	MaxChangeDetail = 300
)

// bound cuts texts and refuses none, because an odd package name must not block a host's reports.
func (h *History) bound() error {
	if h == nil {
		return nil
	}
	if len(h.Changes) > MaxChanges {
		return fmt.Errorf("history: too many changes: %d (limit: %d)", len(h.Changes), MaxChanges)
	}
	for i := range h.Changes {
		c := &h.Changes[i]
		if len(c.Items) > MaxChangeItems || max(len(c.Restarted), len(c.Downtime)) > MaxServices {
			return fmt.Errorf("history: change %d has too many items (limit: %d) or units (limit: %d)", c.Seq, MaxChangeItems, MaxServices)
		}
		c.Detail, c.Reboots = Line(c.Detail, MaxChangeDetail), max(0, c.Reboots)
		cutNames(&c.Rollout, (*string)(&c.Outcome), (*string)(&c.Way))
		for j := range c.Items {
			x := &c.Items[j]
			cutNames((*string)(&x.Kind), &x.Name, &x.Arch, &x.Source, &x.From, &x.To)
		}
		for j := range c.Restarted {
			cutNames(&c.Restarted[j])
		}
		for j := range c.Downtime {
			o := &c.Downtime[j]
			o.Unit, o.Millis, o.Stops = Line(o.Unit, maxName), max(0, o.Millis), max(0, o.Stops)
		}
	}
	return nil
}

func cutNames(names ...*string) {
	for _, name := range names {
		*name = Line(*name, maxName)
	}
}
