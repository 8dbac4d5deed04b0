package explain

import (
	"fmt"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/engine/tally"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Exceptions returns the selected hosts that would not simply get the target of a policy: those
// that have it, cannot take it, are offline, get the fallback, or may reject it. It asks the same rules as a
// running rollout does. For a target that is a CVE, use Remedies.
func Exceptions(s *state.State, v *inventory.Inventory, p *policy.Policy, now time.Time) map[fleet.HostID]Remedy {
	terms, out := eligible.NewTerms(s, v, eligible.Draft(s, v, p, now), now), map[fleet.HostID]Remedy{}
	untouched := untouchedHosts(s, v, p, now)
	for id, h := range v.ByID {
		if !p.Select.Matches(h.Labels) {
			continue
		}
		// An offline host is judged by its last report: what blocked it then will block it when it returns.
		task, b := terms.Offer(h, h.Heard)
		switch {
		case b != nil && b.Kind == eligible.KindHas, task == nil && terms.Has(h):
			out[id] = untouched(h)
			if left := terms.Unfixed(h); len(left) > 0 {
				out[id] = Remedy{Not: "stays exposed: the update of " + humanize.List(left, 3, len(left)) + " is left out", Code: reason.FixLeftOut}
			}
		case task == nil && b.Kind != eligible.KindSilent:
			out[id] = Remedy{Not: tally.Brief(b, h), Code: b.Code}
		case task == nil || offline(h, now) != nil:
			out[id] = Remedy{Not: "offline", Code: reason.HostOffline, Offline: true}
		default:
			if note := terms.Note(h, task); note != "" {
				out[id] = Remedy{Does: task.Does(), Note: note}
			}
		}
	}
	return out
}

// maxUnableReasons keeps a fleet with many kernels from filling the screen.
const maxUnableReasons = 10

// Unable returns a warning for each reason why selected hosts are known not to get the target
// of a policy. Hosts that are only offline may return in time, and are left out.
func Unable(s *state.State, v *inventory.Inventory, p *policy.Policy, now time.Time) (warnings []string) {
	remediesOf := Exceptions
	if p.Target.CVE {
		remediesOf = Remedies
	}
	remedies, hosts := remediesOf(s, v, p, now), map[string][]fleet.HostID{}
	var reasons []string
	for _, id := range v.Hosts() {
		r := remedies[id]
		if r.Not == "" || r.Covered || r.Offline || eligible.Agentless(v.Host(id)) != nil {
			continue
		}
		if hosts[r.Not] == nil {
			reasons = append(reasons, r.Not)
		}
		hosts[r.Not] = append(hosts[r.Not], id)
	}
	for i, why := range reasons {
		if i == maxUnableReasons {
			return append(warnings, `warning: more hosts are skipped for now; run "afloat rollout status --verbose" to list them`)
		}
		ids := hosts[why]
		warnings = append(warnings, fmt.Sprintf("warning: skipping %s for now (%s): %s", fleet.Count(len(ids)), gate.SomeOf(ids, len(ids), v.Name), why))
	}
	return warnings
}
