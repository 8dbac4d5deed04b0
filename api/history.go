package api

import (
	"cmp"
	"context"
	"iter"
	"net/url"
	"time"
)

// PathHistory is the path of [Client.History] for all hosts.
const PathHistory = "/v1/history"

// HistoryEntry is one change of one host. An entry never changes: a revert is a new entry.
type HistoryEntry struct {
	// Time is when the change ended, by the server's clock.
	Time time.Time `json:"time"`
	// Host is the host's ID.
	Host string `json:"host"`
	// HostName is its name at that time.
	HostName string `json:"host_name"`
	// Outcome says how the change ended.
	Outcome HistoryOutcome `json:"outcome"`
	// Items are in the order in which they happened. A failed attempt that the host undid has one for each direction.
	Items []HistoryItem `json:"items,omitempty"`
	// Restarted are the systemd units that were restarted.
	Restarted []string `json:"restarted,omitempty"`
	// Downtime lists the services that were down during a package update.
	Downtime []ServiceDowntime `json:"downtime,omitempty"`
	// Reboot is firmware, kexec or soft if the host rebooted, or yes if the way is unknown.
	Reboot string `json:"reboot,omitempty"`
	// Reboots is the number of reboots.
	Reboots int `json:"reboots,omitempty"`
	// Rollout is empty for a change that no rollout ordered.
	Rollout string `json:"rollout,omitempty"`
	// Policy is the name of the rollout's policy.
	Policy string `json:"policy,omitempty"`
	// RequestedBy is who started the rollout or asked for the revert.
	RequestedBy string `json:"requested_by,omitempty"`
	// Detail is the cause of a failure, or says what the entry lacks.
	Detail string `json:"detail,omitempty"`
}

// ServiceDowntime is the time for which a service was down, according to systemd's log.
type ServiceDowntime struct {
	// Unit is the name of the service.
	Unit string `json:"unit"`
	// Millis is the sum of its outages, in milliseconds.
	Millis int64 `json:"ms"`
	// Stops is their number.
	Stops int `json:"stops"`
	// Lasts is set if it was still down at the end of the change.
	Lasts bool `json:"lasts,omitempty"`
}

// HistoryOutcome says how a change ended.
type HistoryOutcome string

// The outcomes of a change.
const (
	HistoryApplied  HistoryOutcome = "applied"
	HistoryReverted HistoryOutcome = "reverted"
	HistoryFailed   HistoryOutcome = "failed"
	// HistoryObserved is a change that no rollout ordered, such as a reboot by an administrator.
	HistoryObserved HistoryOutcome = "observed"
)

// HistoryItem is the step of one package or patch from one version to another.
type HistoryItem struct {
	// Kind says what has changed.
	Kind HistoryKind `json:"kind"`
	// Name is that of the binary package, the vendor or the shielded module. For other kinds it is the kind, and From and To are names.
	Name string `json:"name"`
	// Arch is a package's architecture.
	Arch string `json:"arch,omitempty"`
	// Source is the source package if that has another name, or the digest of the new live patch.
	Source string `json:"source,omitempty"`
	// From is empty for something new, and "unknown" if it was not recorded.
	From string `json:"from,omitempty"`
	// To is empty for something that was removed.
	To string `json:"to,omitempty"`
	// Undo is set if the step takes an earlier one back.
	Undo bool `json:"undo,omitempty"`
}

// HistoryKind says what a HistoryItem is about.
type HistoryKind string

// The kinds of item.
const (
	HistoryPackage     HistoryKind = "package"
	HistoryLivePatch   HistoryKind = "live-patch"
	HistoryVendorPatch HistoryKind = "vendor-patch"
	HistoryKernel      HistoryKind = "kernel"
	HistoryModule      HistoryKind = "module"
	HistoryShield      HistoryKind = "shield"
	HistoryImage       HistoryKind = "image"
)

// String describes the item for people, such as "sudo 1.9.13-1 -> 1.9.13-2".
func (i HistoryItem) String() string {
	name := i.Name
	if i.Kind != HistoryPackage && string(i.Kind) != name {
		name = string(i.Kind) + " " + name
	}
	return name + " " + cmp.Or(i.From, "none") + " -> " + cmp.Or(i.To, "none")
}

// HistoryQuery selects entries. The zero value selects all.
type HistoryQuery struct {
	// Host is the ID or a name of one host, also of one that was revoked.
	Host string
	// Select matches the labels that hosts have now.
	Select string
	// Package keeps only the items of this binary or source package, live patch, kernel or module.
	Package string
	Rollout string
	// The period includes Since, but not Until.
	Since, Until time.Time
}

// HistoryPage returns a page of what changed on hosts, in the order in which it was recorded.
func (c *Client) HistoryPage(ctx context.Context, q HistoryQuery, o PageOptions) (Page[HistoryEntry], error) {
	path, query := PathHistory, url.Values{"select": {q.Select}, "package": {q.Package}, "rollout": {q.Rollout}}
	if q.Host != "" {
		path = resourcePath(PathHosts, q.Host) + "/history"
	}
	for name, t := range map[string]time.Time{"since": q.Since, "until": q.Until} {
		if !t.IsZero() {
			query.Set(name, t.UTC().Format(time.RFC3339Nano))
		}
	}
	return getPage[HistoryEntry](ctx, c, path, query, o)
}

// History iterates over the entries of all pages. An error ends the iteration.
func (c *Client) History(ctx context.Context, q HistoryQuery) iter.Seq2[HistoryEntry, error] {
	return Items(ctx, MaxPageSize, func(ctx context.Context, o PageOptions) (Page[HistoryEntry], error) {
		return c.HistoryPage(ctx, q, o)
	})
}
