package auditlog

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/store"
)

// EntriesOf are the entries of a decision. Each one's key follows from the event's
// place in the log, so that a start after a crash adds what is missing and
// nothing twice.
func EntriesOf(event uint64, r state.Record) []audit.Entry {
	out := decisions(r)
	for i := range out {
		out[i].Who, out[i].Outcome, out[i].Key = audit.ServerActor(), audit.Done, place{event, i + 1}.key()
	}
	return out
}

// CodeOf returns the code of the rollout change that an audit record describes. The record cannot
// carry it, because older releases would compute another hash, so it is read from the rollout log.
// It is "" for other records, and once the log has been trimmed past the decision.
func CodeOf(ctx context.Context, log store.EventLog, r audit.Record) (code reason.Code) {
	at, ok := placeOf(r.Key)
	if !ok || at.event == 0 || !strings.HasPrefix(r.What, "rollout.") {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, store.RequestLimit)
	defer cancel()
	_ = log.Replay(ctx, at.event-1, func(_ uint64, data []byte) error { // a failure leaves the code empty
		var e store.Event
		if json.Unmarshal(data, &e) == nil && e.Record != nil && at.entry >= 1 && at.entry <= len(e.Record.Changes) {
			code = e.Record.Changes[at.entry-1].ReasonCode() // a decision's first entries are its changes
		}
		return errors.New("one event is enough")
	})
	return code
}

// decisions are what a record says, in entries for the audit. Commands are
// audited where they come in, with who gave them.
func decisions(r state.Record) []audit.Entry {
	var out []audit.Entry
	for _, c := range r.Changes {
		what, why := "rollout."+string(c.Phase), c.Reason
		if c.Summary != "" {
			why += "; " + c.Summary
		}
		if c.Holds() {
			what, why = "rollout.held", cmp.Or(c.Hold.String(), why)
		}
		out = append(out, audit.Entry{What: what, Target: c.Rollout, Reason: why})
	}
	for _, w := range r.Waves {
		out = append(out, audit.Entry{What: "wave." + string(w.What), Target: fmt.Sprintf("%s wave %d", w.Rollout, w.Wave+1), Reason: w.Verdict.With(w.Why)})
	}
	for _, m := range r.Moves {
		undoFailedInPart := m.To == rollout.Soaking && m.Code == reason.RevertFailed
		if m.Outcome != nil && (m.To == rollout.Waiting || undoFailedInPart) {
			out = append(out, outcomeEntries(m)...)
		} else if m.Orders() || m.To == rollout.Reverted {
			out = append(out, audit.Entry{What: "host." + string(m.To), Target: targets(m), Reason: m.Reason})
		}
		if m.Restarts != nil && len(m.Restarts.Restart) > 0 {
			out = append(out, audit.Entry{What: "host.restarted", Target: targets(m), Reason: humanize.Truncate(m.Restarts.String(), state.MaxSaid)})
		}
	}
	out = append(out, updateEntries(r)...)
	for _, a := range r.Acquittals {
		out = append(out, audit.Entry{What: "bundle." + string(state.Allow), Target: a.Rollout, Reason: "rollout " + a.Culprit + " could have caused the same crashes, and has crashed hosts alone"})
	}
	for _, c := range r.Crashes {
		why := fmt.Sprintf("%s: %s", c.Kind, c.Text)
		if c.Loop != nil {
			why += "; it keeps crashing, so it reverts the kernel code of rollout " + c.Loop.Rollout
		}
		out = append(out, audit.Entry{What: "host.crash", Target: string(c.Host), Reason: why})
	}
	if c := r.Command; c != nil && c.Standing != nil && c.Standing.Kind.ByScheduler() {
		out = append(out, audit.Entry{What: "policy." + string(c.Standing.Kind), Target: c.Standing.Name, Reason: c.Standing.Reason + c.Rollout})
	}
	if c := r.Command; c != nil && c.Retries != "" {
		out = append(out, audit.Entry{What: "rollout.retry", Target: c.Rollout, Reason: "it tries the suspects of rollout " + c.Retries + " again"})
	}
	for _, a := range r.Adopts {
		if a.Departed {
			out = append(out, audit.Entry{What: "host.departed", Target: string(a.Host), Reason: "the host went offline, and another takes its place in the wave"})
			continue
		}
		out = append(out, audit.Entry{What: "host.adopted", Target: string(a.Host), Reason: fmt.Sprintf("generation %d, live patch %s", a.Generation, a.Live)})
	}
	return out
}

// targets names the rollout and as many hosts as fit; the event log has them all.
func targets(m state.Move) string {
	const most = 20
	text := m.Rollout + ":"
	for i, id := range m.Hosts {
		if i == most {
			return fmt.Sprintf("%s and %d more", text, len(m.Hosts)-most)
		}
		text += " " + string(id)
	}
	return text
}

// NoteDecision queues the entries of a decision. It does not block if the caller respects Behind.
func (r *Recorder) NoteDecision(event uint64, record state.Record) {
	r.notes <- note{entries: EntriesOf(event, record)}
}

// outcomeEntries returns the entry of hosts that a package order has left as they were, if that is a failure.
func outcomeEntries(m state.Move) []audit.Entry {
	switch o := m.Outcome; {
	case o.Aside != nil && o.Aside.Code != reason.RuleHostDown, o.ChecksFailed:
		return []audit.Entry{{What: "host.set-aside", Target: targets(m), Reason: m.Reason}}
	case len(o.Findings) > 0 || m.Code == reason.RevertFailed:
		return []audit.Entry{{What: "host." + string(rollout.Failed), Target: targets(m), Reason: m.Reason}}
	}
	return nil
}

// updateEntries returns what a record says about single updates.
func updateEntries(r state.Record) (out []audit.Entry) {
	for _, m := range r.Moves {
		if m.Outcome == nil {
			continue
		}
		for _, f := range m.Outcome.Findings {
			names := make([]string, len(f.Releases))
			for i, release := range f.Releases {
				names[i] = string(release)
			}
			if len(names) > 0 {
				out = append(out, audit.Entry{What: "update.left-out", Target: targets(m), Reason: fmt.Sprintf("%s: %s", humanize.List(names, 5, len(names)), cmp.Or(f.Detail, string(f.Code)))})
			}
		}
	}
	for _, e := range r.Updates {
		switch e.Kind {
		case state.UpdateBlocked:
			if e.Local {
				e.Reason += " (blocked only on the hosts of rollout " + e.Rollout + ")"
			}
			if e.Ruling != nil {
				e.Reason += "; " + e.Ruling.String()
			}
			out = append(out, audit.Entry{What: "update.blocked", Target: string(e.Release), Reason: e.Reason})
		case state.BlockAdopted: // the shard that made the block has sent the notification
			why := "unblocked in another shard"
			if e.Rank.Blocked() {
				why = "blocked " + e.Reason
			}
			out = append(out, audit.Entry{What: "update.shared", Target: string(e.Release), Reason: why})
		case state.HostDown:
			out = append(out, audit.Entry{What: "host.down", Target: fmt.Sprintf("%s: %s", e.Rollout, e.Host), Reason: e.Reason})
		case state.BlockReviewed:
			out = append(out, audit.Entry{What: "update.suspected", Target: string(e.Release), Reason: "an earlier release of afloat blocked it without proof; " + e.Ruling.String()})
		case state.TroubleNoted:
			why := e.Trouble.Detail
			if e.Trouble.Outlasted {
				why += "; the rollout goes on without the host"
			}
			out = append(out, audit.Entry{What: "host.symptom", Target: fmt.Sprintf("%s: %s", e.Rollout, e.Host), Reason: why})
		case state.HintNoted:
			out = append(out, audit.Entry{What: "host.hint", Target: fmt.Sprintf("%s: %s", e.Rollout, e.Host), Reason: e.Hint.Evidence() + "; " + e.Hint.Advice()})
		case state.HintHolds:
			out = append(out, audit.Entry{What: "update.held", Target: rollout.NameUpdates(e.Hint.Held), Reason: e.Reason})
		case state.HintReleased:
			out = append(out, audit.Entry{What: "update.released", Target: rollout.NameUpdates(e.Hint.Held), Reason: e.Reason})
		case state.TroubleEnded:
			out = append(out, audit.Entry{What: "host.symptom-ended", Target: fmt.Sprintf("%s: %s", e.Rollout, e.Host)})
		case state.UndoJudged:
			what := "host." + string(rollout.Failed)
			if len(e.Outcome.Findings) == 0 {
				what = "host.symptom-ended"
			}
			out = append(out, audit.Entry{What: what, Target: fmt.Sprintf("%s: %s", e.Rollout, e.Host), Reason: e.Reason})
		case state.SoakFailed, state.OwnBlock:
			out = append(out, audit.Entry{What: "host." + string(rollout.Failed), Target: fmt.Sprintf("%s: %s", e.Rollout, e.Host), Reason: e.Reason})
		}
	}
	return out
}
