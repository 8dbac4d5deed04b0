package ui

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/history"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/hosthistory"
	"github.com/afloat-project/afloat/internal/server/reports"
	"github.com/afloat-project/afloat/internal/server/view"
)

// timelineEvent is one entry of a host's timeline.
type timelineEvent struct {
	At            time.Time
	Tone          tone
	Title, Detail string
	// The other fields are set for a recorded change.
	Items                                    []timelineItem
	MoreItems                                int
	Restarted, Downtime, Reboot, Rollout, By string
}

// timelineItem is the step of one package or patch.
type timelineItem struct {
	Name, Link, From, To string
	Buttons              []button
}

const (
	// timelineEvents limits the changes, and separately the other events, so that those never displace a change.
	timelineEvents = 15
	timelineItems  = 200
	timelineUnits  = 30
)

// The record of changes has these events, with more detail.
var (
	recordedKinds   = []history.Kind{history.Restarted, history.LivePatched, history.ShortReboot, history.UntimedReboot, history.Patched}
	recordedActions = []string{"host.reverting", "host.reverted", "host.failed"}
)

// timeline merges a host's changes with its downtime and its entries in the audit log, the newest first.
func (p *Pages) timeline(r *http.Request, who audit.Actor, h api.Host) ([]timelineEvent, error) {
	entries, _, err := p.auditEntries(r.Context(), auditQuery{reader: who, host: h.ID})
	if err != nil {
		return nil, err
	}
	undoable, err := p.undoableRollouts(r.Context())
	if err != nil {
		return nil, err
	}
	events := []timelineEvent{{At: h.Joined, Tone: toneNeutral, Title: "Joined the fleet"}}
	changes, changesErr := p.server.History.Latest(r.Context(), fleet.HostID(h.ID), timelineEvents)
	periods, periodsErr := p.server.Reports.Timeline(r.Context(), fleet.HostID(h.ID), 4*timelineEvents)
	if err := cmp.Or(changesErr, periodsErr); err != nil { // the rest of the page is needed most when something is broken
		events = append(events, timelineEvent{At: time.Now(), Tone: toneWarn, Title: "The host's history is unavailable", Detail: err.Error()})
	}
	// Events from before the record began, as after an upgrade, have no change near them.
	isRecorded := func(at time.Time) bool {
		return slices.ContainsFunc(changes, func(c api.HistoryEntry) bool { return c.Time.Sub(at).Abs() < time.Hour })
	}
	for _, e := range periods {
		repeats := slices.Contains(recordedKinds, e.Kind) && isRecorded(e.At())
		if !repeats && e.Kind != history.Needed {
			events = append(events, historyEvent(e))
		}
	}
	for _, x := range entries {
		repeats := slices.Contains(recordedActions, x.What) && isRecorded(x.When)
		implied := x.Outcome == audit.Done && slices.Contains([]string{"host.join", "host.admitted", "host.restarted"}, x.What)
		if !repeats && !implied {
			events = append(events, auditEvent(x))
		}
	}
	newestFirst := func(a, b timelineEvent) int { return b.At.Compare(a.At) }
	slices.SortStableFunc(events, newestFirst)
	events = append(changeEvents(changes, h, undoable), first(events, timelineEvents)...)
	slices.SortStableFunc(events, newestFirst)
	return events, nil
}

var outcomeBadges = map[api.HistoryOutcome]badge{
	api.HistoryApplied: {toneGood, "Change applied"}, api.HistoryReverted: {toneWarn, "Change reverted"},
	api.HistoryFailed: {toneBad, "Change failed"}, api.HistoryObserved: {toneNeutral, "Changed outside a rollout"},
}

// changeEvents converts a host's changes, which are the newest first. The last update of each package gets the button Undo.
func changeEvents(changes []api.HistoryEntry, h api.Host, undoable map[string]bool) (events []timelineEvent) {
	changedSince := map[string]bool{}
	for _, c := range changes {
		c.Items = hosthistory.WithoutRetries(c.Items)
		e := timelineEvent{At: c.Time, Tone: outcomeBadges[c.Outcome].Tone, Title: outcomeBadges[c.Outcome].Text, Detail: c.Detail, Rollout: c.Rollout, By: c.RequestedBy,
			Downtime: view.Downtime(c.Downtime), Reboot: c.Reboot, MoreItems: max(0, len(c.Items)-timelineItems), Items: make([]timelineItem, len(c.Items))}
		if n := len(c.Restarted); n > 0 {
			e.Restarted = humanize.List(c.Restarted, timelineUnits, n)
		}
		for i, item := range slices.Backward(c.Items) {
			shown := timelineItem{Name: itemName(item), From: item.From, To: item.To}
			if item.Kind == api.HistoryPackage {
				source := cmp.Or(item.Source, item.Name)
				shown.Link = fixPath(source)
				isUpdate := !item.Undo && item.From != "" && item.To != "" && c.Rollout != ""
				if isUpdate && !changedSince[source] && undoable[c.Rollout] && h.Revoked.IsZero() {
					shown.Buttons = []button{undoButton(source, "host="+h.ID)}
				}
				changedSince[source] = changedSince[source] || isUpdate || item.Undo
			}
			e.Items[i] = shown
		}
		e.Items = first(e.Items, timelineItems)
		events = append(events, e)
	}
	return events
}

func itemName(i api.HistoryItem) string {
	kind := strings.ReplaceAll(string(i.Kind), "-", " ")
	switch {
	case i.Kind == api.HistoryPackage:
		return i.Name
	case string(i.Kind) == i.Name:
		return kind
	}
	return kind + " " + i.Name
}

func changeText(i api.HistoryItem) string {
	return itemName(i) + " " + cmp.Or(i.From, "none") + " → " + cmp.Or(i.To, "none")
}

var historyTones = map[history.Kind]tone{
	history.Patched: toneGood, history.LivePatched: toneGood, history.Needed: toneWarn, history.OutByAfloat: toneBusy, history.Offline: toneBad,
}

func historyEvent(e reports.Event) timelineEvent {
	title, detail, found := strings.Cut(strings.TrimSuffix(e.Text(), "."), " (")
	if !found && e.Kind != history.Restarted {
		title, detail, _ = strings.Cut(title, ": ")
	}
	return timelineEvent{At: e.At(), Tone: cmp.Or(historyTones[e.Kind], toneNeutral), Title: title, Detail: strings.TrimSuffix(detail, ")")}
}

var auditTitles = map[string]string{
	"host.mode": "Mode changed", "host.label": "Labels changed", "host.revoke": "Revoked", "host.crash": "Crash reported", "host.check": "Self-check requested",
	"host.pause": "Paused", "host.resume": "Resumed",
	"host.refresh": "Refresh of package lists requested",
	"host.renew":   "Credentials renewed", "host.lock": "Reboot slot taken", "host.unlock": "Reboot slot returned", "host.release": "Quarantine ended",
	"host.failed": "Change failed", "host.reverting": "Revert started", "host.reverted": "Change reverted", "host.adopted": "Live patch adopted", "host.remove": "Removed while offline", "host.departed": "Replaced in its wave",
	"host.replace": "Replacement requested", "update.left-out": "Update left out",
}

func auditEvent(x auditEntry) timelineEvent {
	e := timelineEvent{At: x.When, Tone: toneNeutral, Title: x.What, Detail: x.Detail}
	if title, known := auditTitles[x.What]; known && x.Outcome == audit.Done {
		e.Title = title
	}
	if x.Who.Kind == audit.ActorOperator {
		e.Title += " by " + x.Who.Name
	}
	if x.Outcome != audit.Done {
		e.Title += " (" + string(x.Outcome) + ")"
	}
	if x.Outcome != audit.Done || x.What == "host.crash" || x.What == "host.failed" {
		e.Tone = toneBad
	}
	return e
}
