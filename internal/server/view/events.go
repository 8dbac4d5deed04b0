package view

import (
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/audit"
)

// Tone says whether an event is good, bad or neutral.
type Tone string

// The tones.
const (
	Neutral Tone = "neutral"
	Good    Tone = "good"
	Warning Tone = "warn"
	Bad     Tone = "bad"
)

// Event is one entry of a rollout's timeline.
type Event struct {
	At            time.Time
	Tone          Tone
	Title, Detail string
	Host, By      string
	// Mark is the event's label in the gate's chart, "" for an event that is not marked.
	Mark string
}

// audited maps the actions of the audit log to events. Imperatives are commands, and participles
// the server's decisions.
var audited = map[string]Event{
	"rollout.pause":     {Tone: Warning, Title: "Paused", Mark: "Paused"},
	"rollout.resume":    {Tone: Neutral, Title: "Resumed", Mark: "Resumed"},
	"rollout.promote":   {Tone: Neutral, Title: "Promoted"},
	"rollout.revert":    {Tone: Bad, Title: "Revert started", Mark: "Revert"},
	"rollout.abort":     {Tone: Bad, Title: "Aborted", Mark: "Aborted"},
	"rollout.held":      {Tone: Warning, Title: "Held by the gate", Mark: "Held"},
	"rollout.running":   {Tone: Neutral, Title: "Hold cleared"},
	"rollout.paused":    {Tone: Warning, Title: "Paused"},
	"rollout.complete":  {Tone: Good, Title: "All waves ended"},
	"rollout.aborted":   {Tone: Bad, Title: "Aborted"},
	"rollout.reverting": {Tone: Bad, Title: "Revert started", Mark: "Revert"},
	"rollout.reverted":  {Tone: Bad, Title: "Reverted"},
}

// EventOf converts an audit entry. It reports false for one that is not part of a rollout's timeline.
func EventOf(entry audit.Entry) (Event, bool) {
	e, ok := audited[entry.What]
	e.At, e.Detail = entry.When, entry.Reason
	if entry.What == "rollout.complete" { // its reason is a tally, which the page has in figures
		e.Detail = ""
	}
	if entry.Who != audit.ServerActor() {
		e.By = entry.Who.Name
	}
	return e, ok && entry.Outcome == audit.Done
}

// Events returns a rollout's timeline, newest first. logged are its events from the audit log,
// which may not reach back to its start.
func Events(p Page, logged []Event) []Event {
	all := []Event{{At: p.Status.Started, Tone: Neutral, Title: "Started", By: p.Status.By}}
	for i, w := range p.Record.Waves {
		failed := p.Status.Updates.Waves[i].Hosts
		if i < len(p.Status.Waves) {
			failed += p.Status.Waves[i].Hosts[rollout.Failed]
		}
		all = append(all, waveEvents(w, failed)...)
	}
	for _, e := range p.Evidence.Events {
		all = append(all, faultEvent(e))
	}
	all = append(all, logged...)
	if e, ok := audited["rollout."+string(p.Status.Phase)]; ok && p.Status.Phase != rollout.PhaseRunning && !p.Record.Since.IsZero() &&
		!slices.ContainsFunc(logged, func(l Event) bool { return !l.At.Before(p.Record.Since) }) {
		e.At = p.Record.Since
		all = append(all, e)
	}
	slices.SortStableFunc(all, func(a, b Event) int { return a.At.Compare(b.At) })
	slices.Reverse(all)
	return all
}

func waveEvents(w rollout.Wave, failed int) (out []Event) {
	if w.Opened.IsZero() || !w.Closed.IsZero() && w.Verdict == "" && failed == 0 { // it had no hosts
		return nil
	}
	name := "Wave " + w.Name
	out = append(out, Event{At: w.Opened, Tone: Neutral, Title: name + " started"})
	if !w.Soaking.IsZero() {
		out = append(out, Event{At: w.Soaking, Tone: Neutral, Title: name + " began its soak"})
	}
	if !w.Closed.IsZero() {
		e := Event{At: w.Closed, Tone: Good, Title: name + " passed"}
		if w.Verdict != gate.LevelGo && w.Verdict != gate.LevelInconclusive {
			e.Detail = w.Why
		}
		if failed > 0 {
			e.Tone, e.Title = Warning, name+" ended with "+humanize.Count(failed, "failed host")
		}
		out = append(out, e)
	}
	return out
}

func faultLabel(e explain.Event) string {
	if e.Kind == "unordered-boot" {
		return "went down"
	}
	return "crashed"
}

func faultEvent(e explain.Event) Event {
	title := faultLabel(e)
	mark := e.Name + " " + title
	title += " " + humanize.Rounded(e.After.Round(time.Second)) + " after the change"
	if e.Passed {
		title += " (accepted)"
	}
	return Event{At: e.At, Tone: Bad, Title: title, Host: e.Name, Detail: strings.TrimSpace(humanize.FirstLine(e.Text)), Mark: mark}
}
