package explain

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Barred returns the stored limit that each waiting host of a running rollout is stopped by, by rollout ID.
func Barred(s *state.State, v *index.View, among []fleet.HostID, now time.Time) map[string]map[fleet.HostID]string {
	all := map[string]map[fleet.HostID]string{}
	for _, r := range s.Active() {
		if len(s.Limits()) == 0 || r.Phase != rollout.PhaseRunning || v.Faults.Of(r.ID) != nil {
			continue
		}
		t := v.Read(s, now)
		p, hosts := t.Planner(r), map[fleet.HostID]string{}
		for _, id := range among {
			i, enrolled := v.Place(id)
			if !enrolled {
				continue
			}
			if b := p.Barred(i); b != nil {
				hosts[id] = b.Text
			}
		}
		all[r.ID] = hosts
	}
	return all
}

// Neighbour is a stored policy that selects some of the hosts of a policy that is being checked.
type Neighbour struct {
	*policy.Policy
	// Hosts counts the hosts that both select.
	Hosts int
	// Runs is set if it will start rollouts by itself.
	Runs bool
}

// Neighbours returns the neighbours of p by name. If p replaces the stored policy of its name, that is left out.
// It is too slow for the event loop.
func Neighbours(s *state.State, v *inventory.Inventory, p *policy.Policy, replaces bool) (out []Neighbour) {
	except := ""
	if replaces {
		except = p.Name
	}
	out = storedPolicies(s, except)
	if len(out) == 0 {
		return nil
	}
	for labels := range index.Labelled(s, v) {
		if !p.Select.Matches(labels) {
			continue
		}
		for i := range out {
			if out[i].Select.Matches(labels) {
				out[i].Hosts++
			}
		}
	}
	return slices.DeleteFunc(out, func(n Neighbour) bool { return n.Hosts == 0 })
}

// storedPolicies returns all stored policies but one, by name and without their host counts.
func storedPolicies(s *state.State, except string) (out []Neighbour) {
	for _, name := range slices.Sorted(maps.Keys(s.Standing)) {
		if name == except {
			continue
		}
		if other, err := policy.ReadStored(s.Standing[name].Text); err == nil { // the scheduler reports the error
			out = append(out, Neighbour{Policy: other, Runs: !other.Schedule.Once() && s.Standing[name].Suspended == ""})
		}
	}
	return out
}

// LimitNotes names the stored limits that would bind a rollout of p, the freezes that it would pass,
// and the windows that it or its neighbours would disregard.
func LimitNotes(p *policy.Policy, neighbours []Neighbour, wall time.Time) (notes []string) {
	if own := p.Limits(); own != nil && p.Urgency == policy.Emergency {
		notes = passedFreezes(own, wall)
	}
	for _, n := range neighbours {
		notes = append(notes, n.limitNotes(p, wall)...)
		if n.Name == p.Name {
			continue
		}
		if p.DisruptsOutside(n.Policy, wall) {
			notes = append(notes, fmt.Sprintf("warning: this policy may disrupt %s of policy %s outside that policy's windows (%s)", fleet.Count(n.Hosts), n.Name, windowList(n.Policy)))
		}
		if n.Runs && n.DisruptsOutside(p, wall) {
			notes = append(notes, fmt.Sprintf("warning: policy %s may disrupt %s of this policy outside its windows (%s), which bind no other policy", n.Name, fleet.Count(n.Hosts), windowList(p)))
		}
	}
	return slices.Compact(notes)
}

func (n Neighbour) limitNotes(p *policy.Policy, wall time.Time) (notes []string) {
	l, what := n.Limits(), "this rollout"
	if l == nil {
		return nil
	}
	if p.Urgency == policy.Emergency && p.MayDrain() {
		notes = passedFreezes(l, wall)
	}
	if !p.MayDrain() && p.Debt.Reboot > 0 {
		p, what = p.RebootPolicy(), "the later reboots"
	}
	bound := p.Under([]*policy.Limits{l})
	var names []string
	for _, b := range bound.Budgets[len(p.Budgets):] {
		name := "budget " + b.Owners[0].Budget
		if b.Unavailable.Quorum {
			name += " (" + b.Unavailable.String() + ")"
		}
		names = append(names, name)
	}
	for _, f := range l.Freezes {
		if len(bound.FrozenBy) > 0 && f.Until.After(wall) {
			names = append(names, "freeze "+f.String())
		}
	}
	if len(names) > 0 {
		notes = append(notes, fmt.Sprintf("policy %s limits %s on %s: %s", n.Name, what, fleet.Count(n.Hosts), humanize.List(names, 5, len(names))))
	}
	return notes
}

// FreezeWaits warns of each stored freeze that a rollout of p waits for if it starts now.
func FreezeWaits(p *policy.Policy, neighbours []Neighbour, wall time.Time) (warnings []string) {
	for _, n := range neighbours {
		l := n.Limits()
		if l == nil || len(p.Under([]*policy.Limits{l}).FrozenBy) == 0 {
			continue
		}
		if f, frozen := l.FreezeAt(wall); frozen {
			until := command.OpenFrom(nil, l.Freezes, wall) // another freeze may follow at once
			waits := "this rollout waits"
			if !p.Target.Disrupts() && !p.Owns(l) {
				waits = "the reboots of this rollout wait"
			}
			warnings = append(warnings, fmt.Sprintf("warning: %s for the %s, which protects %s until %s",
				waits, l.Describe(f), fleet.Count(n.Hosts), humanize.Time(until.UTC())))
		}
	}
	return warnings
}

func passedFreezes(l *policy.Limits, wall time.Time) (notes []string) {
	for _, f := range l.Freezes {
		if f.Until.After(wall) {
			notes = append(notes, "warning: as an emergency, this rollout passes the "+l.Describe(f))
		}
	}
	return notes
}

func windowList(p *policy.Policy) string {
	var texts []string
	for _, w := range p.AllWindows() {
		texts = append(texts, w.String())
	}
	return strings.Join(texts, "; ")
}
