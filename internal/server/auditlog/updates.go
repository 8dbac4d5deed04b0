package auditlog

import (
	"cmp"
	"fmt"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/audit"
)

// outcomeEntries returns the entry of hosts that a package order has left as they were, if that is a failure.
func outcomeEntries(m state.Move) []audit.Entry {
	switch o := m.Outcome; {
	case o.Aside != nil:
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
			out = append(out, audit.Entry{What: "update.blocked", Target: string(e.Release), Reason: e.Reason})
		case state.SoakFailed:
			out = append(out, audit.Entry{What: "host." + string(rollout.Failed), Target: fmt.Sprintf("%s: %s", e.Rollout, e.Host), Reason: e.Reason})
		}
	}
	return out
}
