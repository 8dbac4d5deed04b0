package command

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/peers"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Limits in bytes of JSON. A set travels with a host's orders, and all sets are stored with the policy in one record.
const (
	maxSet   = wire.MaxMessage - 32<<10
	maxStart = 400 << 10
)

// Freeze fills in the versions of a start that was read. It refuses one that has nothing to install.
func Freeze(s *state.State, v *inventory.Inventory, c *state.Command, now time.Time) error {
	p := c.Parsed.ForRun(c.Feed)
	if err := checkShards(v, p, now); err != nil {
		return err
	}
	frozen := eligible.Of(s, v, p, now)
	c.Sets, c.Kernels, c.Sample, c.Substituted = frozen.Sets, frozen.Kernels, frozen.Sample, frozen.Substituted
	c.Downgrades = eligible.Downgrades(v, p)
	refused := func(code reason.Code, hint, why string) error {
		return &RefusedError{Code: code, Verb: state.Start, Reason: why, Hint: hint}
	}
	switch {
	case p.Target.Feed != "":
		return freezeFeed(s, v, c, frozen, now)
	case p.Target.PerHost():
		if w := Pending(s, v, p, now); w.Ready+w.Blocked == 0 {
			return refused(reason.NothingToDo, `run "afloat host explain HOST" to see what a host reports`, fmt.Sprintf("no selected host needs the change %q", p.Target))
		}
		return nil
	case p.Target.Action == policy.Vendor:
		return checkVendor(s, v, p, now)
	case p.Target.Action != policy.Packages:
		return nil
	case p.Packages.From != "" && !s.KnowsSource(p.Packages.From):
		return refused(reason.NotFound, `run "afloat policy list" and "afloat rollout list"`, fmt.Sprintf("packages.from names %s, which is neither a stored policy nor a rollout that has proven anything", p.Packages.From))
	case frozen.Listed == 0:
		return refused(reason.TargetUnavailable, `run "afloat host list", and "afloat host explain HOST" for the reason`, "no selected host is online with a known list of updates")
	case !needed(v, p, frozen.Sets):
		if why := unknownAdvisory(v, p, now); why != "" {
			return refused(reason.UnknownAdvisory, "", why)
		}
		cause, why := whyNothing(frozen)
		return &RefusedError{Code: reason.NothingToDo, Cause: cause, Verb: state.Start, Reason: "nothing to install: " + why, Hint: `run "afloat updates" to list the pending updates`}
	}
	total := jsonSize(c.Policy)
	for _, set := range c.Sets {
		size := jsonSize(set)
		if total += size; size > maxSet || total > maxStart || set.Validate() != nil {
			return refused(reason.SetTooLarge, "select fewer platforms, or leave packages out with packages.exclude",
				fmt.Sprintf("too many updates to freeze: %s alone has %d", set.Platform, len(set.Packages)+len(set.Dependencies)))
		}
	}
	return nil
}

func jsonSize[T string | packages.Set](v T) int {
	data, _ := json.Marshal(v) // strings always encode
	return len(data)
}

// needed reports whether a set would upgrade a package on a selected host.
func needed(v *inventory.Inventory, p *policy.Policy, sets []packages.Set) bool {
	checked, choosers := map[*packages.List]bool{nil: true}, eligible.Choosers{Sets: sets, Policy: p}
	for _, h := range v.ByID {
		if l := v.Updates.List(h.Report.Updates.Digest); !checked[l] && p.Select.Matches(h.Labels) {
			checked[l] = true
			if changes, _ := choosers.On(l.Platform).Changes(l); len(changes) > 0 {
				return true
			}
		}
	}
	return false
}

// unknownAdvisory describes the target's advisories that some selected host has no data for, or returns "".
func unknownAdvisory(v *inventory.Inventory, p *policy.Policy, now time.Time) string {
	if len(p.Target.Advisories()) == 0 {
		return ""
	}
	for _, w := range eligible.AdvisoryWarnings(v, p, now) {
		if w.Code == reason.UnknownAdvisory {
			return w.Text()
		}
	}
	return ""
}

func whyNothing(frozen eligible.Result) (reason.Code, string) {
	if len(frozen.Omitted) == 0 {
		return "", "no selected host has a matching update"
	}
	frozen.Omitted = slices.DeleteFunc(slices.Clone(frozen.Omitted), func(o eligible.Omitted) bool { return o.Code == reason.PackageBelowSeverity })
	if len(frozen.Omitted) == 0 {
		return "", "all pending security updates are rated below packages.minSeverity"
	}
	o := slices.MaxFunc(frozen.Omitted, func(a, b eligible.Omitted) int { return relevance[a.Code] - relevance[b.Code] })
	var names []string
	for _, p := range o.Packages {
		names = append(names, p.String())
	}
	return o.Code, humanize.List(names, 3, len(names)) + ": " + o.Reason
}

// relevance orders the causes of whyNothing. What an operator has left out on purpose comes last.
var relevance = map[reason.Code]int{reason.PackageBlocked: 1, reason.PackageHeld: -1, reason.PackageExcluded: -1}

// Work is what a rollout of a policy would find on the selected hosts.
type Work struct {
	// Ready counts the hosts that it would change, at once or after another rollout is done with them.
	Ready int
	// From counts those hosts by the rollouts that have admitted them.
	From map[string]int
	// Paused counts the hosts that an operator has paused. The other counts leave them out.
	Paused int
	// Blocked counts the hosts that may need the target but cannot take it now, and Blocker is the first one's reason.
	Blocked int
	Blocker *eligible.Blocker
	// Listed counts those of them that status lists for a cause of their own, and Selected all hosts with an agent.
	Listed, Selected int
	// Groups counts the peer groups that need a canary of their own. Retries is set if a host would try a suspect again.
	Groups  int
	Retries bool
	// Extends has the rollouts that have updated a host without a fault, but lacked a version that it has been offered since.
	Extends map[string]bool
	// Reverted is the reason of a host that needs only a vendor's level which was reverted, or nil.
	Reverted *eligible.Blocker
}

// Pending answers whether a rollout of the policy would change any host now, for every kind of target.
func Pending(s *state.State, v *inventory.Inventory, p *policy.Policy, now time.Time, superseded ...string) (w Work) {
	w.From, w.Extends = map[string]int{}, map[string]bool{}
	groups := map[peers.Group]bool{}
	terms := eligible.NewTerms(s, v, eligible.Draft(s, v, p, now), now)
	for _, id := range v.Hosts() {
		h := v.Host(id)
		if !p.Select.Matches(h.Labels) || eligible.Agentless(h) != nil || s.Host(id).Gone != "" {
			continue
		}
		if h.Pause != nil {
			w.Paused++
			continue
		}
		w.Selected++
		if terms.OutsideFeed(h) {
			continue
		}
		switch task, b := terms.Offer(h, now); {
		case b != nil && b.Kind == eligible.KindHas:
		case awaitsVendor(p, b):
			w.Reverted = b
		case task != nil && (b == nil || b.AwaitsLease() || terms.Rollout.Feed == nil), b != nil && slices.Contains(superseded, b.StoppedBy):
			w.Ready++
			if task != nil && task.FirstOfGroup() {
				groups[h.Peers] = true
				w.Groups = min(len(groups), peers.MaxGroups)
			}
			w.Retries = w.Retries || task.Retries(s.Decided(id))
			for p := range s.Decided(id).Places() {
				w.From[p.Rollout]++
				w.Extends[p.Rollout] = w.Extends[p.Rollout] || task.Extends(s.Rollout(p.Rollout), s.Decided(id).InstallOf(p.Rollout))
			}
		case h.Ephemeral && h.QuietFor(p.Timeouts.Silent, now): // it is about to be removed
		case !terms.Has(h):
			if w.Blocked++; w.Blocker == nil {
				w.Blocker = b
			}
			if hasOwnStatusItem(p.Target, b) {
				w.Listed++
			}
		}
	}
	return w
}
