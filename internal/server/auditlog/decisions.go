package auditlog

import (
	"fmt"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/audit"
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

// decisions are what a record says, in entries for the audit. Commands are
// audited where they come in, with who gave them.
func decisions(r state.Record) []audit.Entry {
	var out []audit.Entry
	for _, c := range r.Changes {
		what, reason := "rollout."+string(c.Phase), c.Reason
		switch {
		case c.Hold.Rule != "":
			what, reason = "rollout.held", c.Hold.String()
		case c.Phase == rollout.PhasePaused && c.By != "": // not by a person
			what = "rollout.held"
		}
		out = append(out, audit.Entry{What: what, Target: c.Rollout, Reason: reason})
	}
	for _, w := range r.Waves {
		out = append(out, audit.Entry{What: "wave." + string(w.What), Target: fmt.Sprintf("%s wave %d", w.Rollout, w.Wave+1), Reason: w.Verdict.With(w.Why)})
	}
	for _, m := range r.Moves {
		if m.Orders() || m.To == rollout.Reverted {
			out = append(out, audit.Entry{What: "host." + string(m.To), Target: targets(m), Reason: m.Reason})
		}
	}
	for _, c := range r.Crashes {
		out = append(out, audit.Entry{What: "host.crash", Target: string(c.Host), Reason: fmt.Sprintf("%s: %s", c.Kind, c.Text)})
	}
	for _, a := range r.Adopts {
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
