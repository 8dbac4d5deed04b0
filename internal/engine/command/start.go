package command

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/nearest"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Read reads the policy of a start, so that Do need not: a caller that answers
// others meanwhile does it beforehand. Errors are those of Do.
func Read(c *state.Command) (err error) {
	if c.Verb == state.Start && c.Parsed == nil {
		text := withWaves(c.Policy, func(fleet.Selector) int { return 1 }, 0)
		c.Waveless = text != c.Policy
		c.Parsed, err = parse(text)
	}
	return err
}

// parse reads a policy that records have room for.
func parse(text string) (*policy.Policy, error) {
	if err := checkSize(text); err != nil {
		return nil, err
	}
	return policy.Parse([]byte(text))
}

func checkSize(text string) error {
	if len(text) > state.MaxPolicy {
		return refuse(reason.InvalidPolicy, state.Start, "", "the policy is too large: %d bytes (limit: %d)", len(text), state.MaxPolicy)
	}
	return nil
}

// withWaves is the policy with waves for as many hosts as it selects, if it names none.
func withWaves(text string, selected func(fleet.Selector) int, groups int) string {
	if len(text) > state.MaxPolicy {
		return text // who parses it next says what is wrong
	}
	return string(policy.WithWavesFor([]byte(text), selected, groups))
}

// Check refuses a start, which was read, whose patch set or hosts are not there. A
// reboot may be planned before any agent can do it.
func Check(s *state.State, v *inventory.Inventory, c state.Command) error {
	if t := c.Parsed.Target; !t.Disrupts() && !t.CVE && t.Feed == "" {
		if err := checkSet(s.Within(c.Parsed.Select), v, t.Name); err != nil {
			return err
		}
	}
	return cmp.Or(checkLocalSource(s, v, c.Parsed), checkHosts(v, c.Parsed), checkBudgets(s, v, c.Parsed), checkCVE(s, v, c.Parsed), checkKind(v, c.Parsed))
}

// AsThingsAre begins the note that a start would be refused now.
const AsThingsAre = "if started now: "

// CheckNow refuses a start, which passed Check, for what may change: other rollouts, and the state of its target.
// target is the result of CheckTarget.
func CheckNow(s *state.State, v *inventory.Inventory, c *state.Command, target error) error {
	p := c.Parsed.ForRun(c.Feed)
	return cmp.Or(checkSupersede(s, c), checkDuplicate(s, v, p, c), target, checkSuspect(s, v, p.Target))
}

func checkStart(s *state.State, v *inventory.Inventory, c *state.Command, now time.Time) error {
	if err := Read(c); err != nil {
		return err
	}
	if err := ResolveCVE(s, v, c); err != nil {
		return err
	}
	if c.Waveless {
		groups := 0
		if c.Parsed.Target.Action == policy.Packages {
			groups = Pending(s, v, c.Parsed, now).Groups
		}
		c.Policy, c.Parsed, c.Waveless = withWaves(c.Policy, v.Selecting, groups), nil, false
		return checkStart(s, v, c, now)
	}
	p := c.Parsed
	if err := CheckNow(s, v, c, CheckTarget(s.Within(p.Select), v, p.ForRun(c.Feed).Target)); err != nil {
		return err
	}
	if err := cmp.Or(checkLocalSource(s, v, p), checkHosts(v, p), checkBudgets(s, v, p), checkCVE(s, v, p), checkKind(v, p)); err != nil {
		return err
	}
	c.Rollout, c.Reboot, c.Second, c.Most = s.NextID(), "", alone(s, v, *c), c.Alone.Of(len(v.ByID))
	if p.Target.Action == policy.Live && p.Target.Feed == "" {
		c.Reboot = rebootUrgency(s, v, p.Target.Name)
	}
	return nil
}

// checkSelects refuses a rollout that concerns nobody.
func checkSelects(v *inventory.Inventory, sel fleet.Selector) error {
	why, hint := selectsNobody(v, sel)
	if why == "" {
		return nil
	}
	return &RefusedError{Code: reason.NoMatchingHosts, Verb: state.Start, Subject: AboutHost, Reason: why, Hint: hint}
}

// selectsNobody says why no host of the fleet is selected, and nothing if one is.
func selectsNobody(v *inventory.Inventory, sel fleet.Selector) (reason, hint string) {
	var all []fleet.Labels
	for _, h := range v.ByID {
		if sel.Matches(h.Labels) {
			return "", ""
		}
		all = append(all, h.Labels)
	}
	return Nobody(sel, all)
}

// checkHosts refuses a rollout that concerns nobody, and one with a wave for hosts that
// nobody is among those selected: what should go to the canaries first would go to the
// others first.
func checkHosts(v *inventory.Inventory, p *policy.Policy) error {
	if err := checkSelects(v, p.Select); err != nil {
		return err
	}
	if !slices.ContainsFunc(p.Waves, func(w policy.Wave) bool { return w.Select != nil }) {
		return nil
	}
	var all []fleet.Labels
	for _, h := range v.ByID {
		if p.Select.Matches(h.Labels) {
			all = append(all, h.Labels)
		}
	}
	for _, w := range p.Waves {
		if w.Select == nil || slices.ContainsFunc(all, w.Select.Matches) {
			continue
		}
		why, hint := Nobody(*w.Select, all)
		return &RefusedError{Code: reason.NoMatchingHosts, Verb: state.Start, Subject: AboutHost, Reason: fmt.Sprintf("wave %s would be empty: %s", w.Name, why), Hint: hint}
	}
	return nil
}

// CheckTarget refuses what no host may get.
func CheckTarget(s *state.State, v *inventory.Inventory, t policy.Target) error {
	if t.CVE || t.Feed != "" {
		return nil // see checkCVE and freezeFeed
	}
	if !t.Disrupts() {
		return checkSet(s, v, t.Name)
	}
	if b, bad := s.TargetReverted(t); bad {
		return &RefusedError{Code: reason.TargetBlocked, Verb: state.Start, Subject: AboutBundles, Hint: letBack(t.String()),
			Reason: fmt.Sprintf("%s was reverted by rollout %s: %s", t, b.Rollout, b.Reason)}
	}
	kind := t.Kind()
	for _, seen := range v.ByID {
		if seen.Report.Can(kind.Action) {
			return nil
		}
	}
	return &RefusedError{Code: reason.TargetUnavailable, Verb: state.Start, Subject: AboutTarget, Reason: "no host has an agent that can " + kind.Ability, Hint: kind.Enable}
}

// checkKind refuses what the rules of the target's kind refuse.
func checkKind(v *inventory.Inventory, p *policy.Policy) error {
	if why, hint := eligible.Refusal(v, p); why != "" {
		return &RefusedError{Code: reason.TargetUnavailable, Verb: state.Start, Subject: AboutTarget, Reason: why, Hint: hint}
	}
	return nil
}

// checkSet refuses a patch set of which no bundle may be used.
func checkSet(s *state.State, v *inventory.Inventory, name string) error {
	var why []string
	for d, e := range v.Catalog {
		if !e.Manifest.Provides(name) {
			continue
		}
		bad := eligible.Unusable(s, v, d)
		if bad == "" {
			return nil
		}
		why = append(why, bad)
	}
	if len(why) == 0 {
		var known []string
		for _, e := range v.Catalog {
			known = append(known, e.Manifest.Name)
		}
		return &RefusedError{Code: reason.NotFound, Verb: state.Start, Subject: AboutMissing, Reason: "the catalog has no bundle named " + name, Hint: nearest.DidYouMean(name, known)}
	}
	slices.Sort(why)
	e := &RefusedError{Code: reason.TargetBlocked, Verb: state.Start, Subject: AboutBundles, Reason: fmt.Sprintf("no usable bundle named %s: %s", name, strings.Join(why, "; "))}
	if revertedOnly(s, v, name) {
		e.Hint = letBack(name)
	}
	return e
}

// rebootUrgency is how soon hosts of a patch set must boot by its publisher's word: the
// strictest that a usable bundle of it says.
func rebootUrgency(s *state.State, v *inventory.Inventory, set string) bundle.Reboot {
	var most bundle.Reboot
	reverts := eligible.RevertsOf(s, v)
	for d, e := range v.Catalog {
		if e.Manifest.Provides(set) && eligible.Unusable(s, v, d) == "" && !reverts.Shuns(set, d) {
			most = most.Stricter(e.Manifest.Reboot)
		}
	}
	return most
}

// checkBudgets refuses a budget that could bound no host that it selects, as
// none of them has the label that it groups by: a slip of the pen. And it refuses hosts
// that are in no budget, where others are: all of them would be out at once.
func checkBudgets(s *state.State, v *inventory.Inventory, p *policy.Policy) error {
	for _, b := range p.Budgets {
		if err := checkBudget(v, b); err != nil {
			return err
		}
	}
	for _, u := range plan.UnboundBy(p, index.Labelled(s, v)) {
		if u.Budget == "" {
			return &RefusedError{Code: reason.InvalidBudget, Verb: state.Start, Subject: AboutBudget, Reason: u.String(),
				Hint: `add a budget that selects them, or set "unavailable: 5%" as a limit for all hosts of the rollout`}
		}
		if u.Hosts == u.Of {
			return refuse(reason.InvalidBudget, state.Start, AboutBudget, "budget %s groups by the label %s, but none of its hosts has that label (they have: %s)", u.Budget, u.Label, labelsOf(index.Labelled(s, v), u.Spec(p).Select))
		}
	}
	return nil
}

// checkBudget refuses a budget for hosts that nobody is: it would let all go at once that it was to guard.
func checkBudget(v *inventory.Inventory, b policy.Budget) error {
	if err := checkNoFacts(v, b); err != nil {
		return err
	}
	if len(b.Select.Terms()) == 0 {
		return nil
	}
	why, hint := selectsNobody(v, b.Select)
	if why == "" {
		return nil
	}
	return &RefusedError{Code: reason.InvalidBudget, Verb: state.Start, Subject: AboutBudget, Reason: fmt.Sprintf("budget %s covers no hosts: %s", b.Name, why), Hint: hint}
}

// labelsOf names the labels of the selected hosts.
func labelsOf(hosts iter.Seq[fleet.Labels], of fleet.Selector) string {
	keys := map[string]bool{}
	for l := range hosts {
		if of.Matches(l) {
			for k := range l.All() {
				if _, label := l[k]; label {
					keys[k] = true
				}
			}
		}
	}
	if len(keys) == 0 {
		return "no labels"
	}
	return strings.Join(slices.Sorted(maps.Keys(keys)), ", ")
}

// passes says in a sentence what a resume lets pass, "" for nothing.
func passes(v *inventory.Inventory, r *rollout.Rollout, verb state.Verb) string {
	rule, said := r.StoppedBy, r.Reason
	if r.Phase.Open() {
		rule, said = r.Hold.Rule, r.Hold.String()
	}
	hosts := r.Struck()
	switch {
	case verb != state.Resume || rule == "" || rule == gate.RuleApproval:
		return ""
	case (rule == gate.RuleCap || rule == gate.RuleEvidence) && len(hosts) > 0:
		return fmt.Sprintf("the resume accepts that %s crashed (%s); the crash count restarts at 0",
			humanize.Count(len(hosts), "host"), gate.Some(hosts, v.Name))
	}
	return "the resume overrides this hold: " + said
}
