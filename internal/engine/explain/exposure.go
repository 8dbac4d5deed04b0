package explain

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/engine/tally"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Remedy is what a rollout against a CVE would do to a host.
type Remedy struct {
	Does wire.Action `json:"does,omitempty"`
	// Not says why it would do nothing, and Covered that nothing is needed.
	Not     string      `json:"not,omitempty"`
	Code    reason.Code `json:"code,omitempty"`
	Covered bool        `json:"covered,omitempty"`
	// LeftOut is set with Covered if the host lacks updates that the rollout leaves out.
	LeftOut bool `json:"left_out,omitempty"`
	// Offline is set if nothing else is known to be in the way.
	Offline bool `json:"offline,omitempty"`
	// Note is the result of eligible.Terms.Note.
	Note string `json:"note,omitempty"`
}

// Remedies are those of the hosts that a policy selects, if its rollout began now.
func Remedies(s *state.State, v *inventory.Inventory, p *policy.Policy, now time.Time) map[fleet.HostID]Remedy {
	terms, out := eligible.NewTerms(s, v, rollout.New(s.NextID(), "", "", p, now), now), map[fleet.HostID]Remedy{}
	for id, h := range v.ByID {
		if !p.Select.Matches(h.Labels) {
			continue
		}
		if task, b := terms.Offer(h, now); task != nil { // if another rollout has the host, then afterwards
			out[id] = Remedy{Does: task.Does(), Note: terms.Note(h, task)}
		} else if b.Kind != eligible.KindHas && terms.Has(h) { // by its last report, although it is offline or blocked
			cover := eligible.CoverOf(v, v.CVEs.Case(cve.ID(p.Target.Name), h.Report.Kernel), h.Report)
			out[id] = Remedy{Not: fmt.Sprintf("already protected from %s by its %s", p.Target.Name, cover), Code: reason.AlreadyApplied, Covered: true}
		} else {
			out[id] = Remedy{Not: tally.Brief(b, h), Code: b.Code, Covered: b.Kind == eligible.KindHas}
		}
	}
	return out
}

// Unfixes warns that a policy's live patch lacks fixes of CVEs which hosts run, or forgets what they owe a reboot for: it replaces theirs.
func Unfixes(s *state.State, v *inventory.Inventory, p *policy.Policy) []string {
	if p.Target.Action != policy.Live || p.Target.CVE || p.Target.Feed != "" {
		return nil
	}
	type running struct {
		kernel kernel.ID
		live   bundle.Digest
	}
	hosts, lost, loses := 0, map[string]bool{}, map[running]bool{}
	for _, h := range v.ByID {
		patch, runs := v.InEffect(h.Report)
		if len(runs.CVEs) == 0 || !p.Select.Matches(h.Labels) {
			continue
		}
		same := running{h.Report.Kernel, patch.Bundle}
		if _, known := loses[same]; !known {
			loses[same] = false
			next, _ := eligible.BundleFor(s, v, p.Target.Name, same.kernel)
			if gets, some := v.Catalog[next]; some {
				for _, id := range dropped(runs, gets.Manifest) {
					lost[id], loses[same] = true, true
				}
			}
		}
		if loses[same] {
			hosts++
		}
	}
	if hosts == 0 {
		return nil
	}
	return []string{fmt.Sprintf("warning: %s will lose the fix or the reboot deadline for %s; to keep them, build the patch --on the one that is running", fleet.Count(hosts),
		state.Clip(strings.Join(slices.Sorted(maps.Keys(lost)), ", "), state.MaxClaim))}
}

// dropped are the CVEs that one live patch fixes or leaves to a reboot, and the next does not.
func dropped(runs, next bundle.Manifest) []string {
	left := next.Left()
	gone := slices.DeleteFunc(runs.Left(), func(id string) bool { return slices.Contains(left, id) })
	return slices.DeleteFunc(append(gone, runs.CVEs...), func(id string) bool { return slices.Contains(next.CVEs, id) })
}
