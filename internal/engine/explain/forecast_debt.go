package explain

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Owing is the reboots that the hosts of one live rollout owe, ready to be
// played ahead. It shares nothing with the State.
type Owing struct {
	// Of is the live rollout, RebootRollout the one that pays it off, "" before that began.
	Of, RebootRollout string
	pol               *policy.Policy // of the reboots
	ids               []fleet.HostID
	work              []plan.Work // all hosts that the policy selects, or may count in its budgets
	due               []time.Time // of each, zero for those that owe nothing
	sample            time.Duration
	cannot            map[string]int // hosts that no rollout could boot, by the reason
	waits             string         // why nobody is let start now, "" for no such thing
}

// Outlook says whether the reboots that a live rollout owes will be in time.
type Outlook struct {
	Of            string `json:"of"`
	RebootRollout string `json:"payoff,omitempty"`
	Owing         int    `json:"owing"`
	// Due is the first deadline, Last the last.
	Due  time.Time `json:"due"`
	Last time.Time `json:"last"`
	// Overdue hosts are past their deadline; Late ones will be, by the forecast:
	// the overdue are among them.
	Overdue int `json:"overdue,omitempty"`
	Late    int `json:"late,omitempty"`
	// Ends is when the last of those that can boot is back, if nothing is in the way.
	Ends time.Time `json:"ends,omitzero"`
	// Binds is what stands in the way, or what no schedule can beat.
	Binds string `json:"binds,omitempty"`

	late map[fleet.HostID]bool
}

// IsLate says that a host will have booted only after its deadline, or never.
func (o Outlook) IsLate(id fleet.HostID) bool { return o.late[id] }

// Text is the outlook in a sentence, "" while all is in time.
func (o Outlook) Text() string {
	var b strings.Builder
	switch {
	case o.Late == 0:
		return ""
	case o.Overdue > 0:
		fmt.Fprintf(&b, "OVERDUE: %d of %s missed the reboot deadline (earliest: %s)", o.Overdue, fleet.Count(o.Owing), stamp(o.Due))
		if more := o.Late - o.Overdue; more > 0 {
			fmt.Fprintf(&b, ", and %d more will miss it", more)
		}
	default:
		fmt.Fprintf(&b, "LATE: %d of %s will miss the reboot deadline (earliest: %s)", o.Late, fleet.Count(o.Owing), stamp(o.Due))
	}
	if !o.Ends.IsZero() {
		fmt.Fprintf(&b, "; the forecast ends at %s", stamp(o.Ends))
	}
	return b.String() + ". " + o.Binds + ". Limits still apply"
}

func stamp(t time.Time) string { return humanize.Time(t.UTC()) }

// Owed are the reboots that are owed under a deadline, by live rollout.
func Owed(s *state.State, v *inventory.Inventory, now time.Time) (out []Owing) {
	for _, r := range s.Rollouts() {
		if r.Policy.Debt.Reboot == 0 {
			continue
		}
		if o, owes := Deadlines(s, v, r.ID, now); owes {
			out = append(out, o)
		}
	}
	return out
}

// Deadlines is Debts for one live rollout, or for the one that pays it off.
func Deadlines(s *state.State, v *inventory.Inventory, id string, now time.Time) (Owing, bool) {
	var o Owing
	o.Add(s, v, id, v.Hosts(), now)
	return o, o.Any()
}

// Add is Deadlines for the next part of the inventory's hosts. It reports whether it needs the others.
func (o *Owing) Add(s *state.State, v *inventory.Inventory, id string, part []fleet.HostID, now time.Time) bool {
	r := s.Rollout(id)
	if r != nil {
		r = cmp.Or(s.Rollout(r.Of), r)
	}
	if r == nil || r.Policy.Debt.Reboot == 0 {
		*o = Owing{}
		return false
	}
	if o.pol == nil {
		*o = owedBy(s, r, now)
	}
	o.addHosts(s, v, r, part, now)
	return true
}

// Any reports whether a host owes a reboot under a deadline.
func (o Owing) Any() bool {
	return slices.ContainsFunc(o.due, func(t time.Time) bool { return !t.IsZero() })
}

// Like says that two say the same of when how many must have booted, and of
// what keeps them.
func (o Owing) Like(p Owing) bool {
	return o.Of == p.Of && o.RebootRollout == p.RebootRollout && o.waits == p.waits && slices.Equal(o.due, p.due) && maps.Equal(o.cannot, p.cannot)
}

func owedBy(s *state.State, r *rollout.Rollout, now time.Time) Owing {
	reboots := r.Policy.RebootPolicy()
	reboots.Waves = reboots.Waves[1:] // the sample is added to the time
	o := Owing{Of: r.ID, pol: reboots.Under(s.Limits()), cannot: map[string]int{}}
	pays := s.RebootsOf(r.ID)
	o.sample = index.SampleLeft(s, r, pays, now)
	if pays != nil {
		o.RebootRollout = pays.ID
	}
	o.waits = keepsDebt(s, r, pays)
	return o
}

func (o *Owing) addHosts(s *state.State, v *inventory.Inventory, r *rollout.Rollout, part []fleet.HostID, now time.Time) {
	for _, id := range part {
		seen, h := v.Host(id), s.Decided(id)
		if seen == nil || len(o.pol.Budgets) == 0 && !r.Policy.Select.Matches(seen.Labels) || seen.Report.Boot == "" { // it has just joined
			continue
		}
		w := plan.Work{Labels: seen.Labels, Order: plan.Order(r.ID, id), Takes: s.RebootTakes(seen.Labels, seen.Report.BootTook()), Out: inventory.Quiet(r, seen, now), Done: true, Observer: seen.Mode != fleet.ModeAct && (h == nil || !h.Phase.Acting())}
		w.Failing = seen.Failure(s.Limits(), now).Lasts() && (h == nil || !h.Phase.Acting())
		var due time.Time
		if h != nil && s.OwedBy(h) == r && r.Policy.Select.Matches(seen.Labels) {
			due = s.RebootDue(h)
			if why := cannotBoot(s, r, seen, now); why != "" {
				o.cannot[why]++
			} else {
				w.Done = false
			}
		}
		o.ids, o.work, o.due = append(o.ids, id), append(o.work, w), append(o.due, due)
	}
}

// keepsDebt says why no host is let start on its reboot, "" if that is not so.
func keepsDebt(s *state.State, r, pays *rollout.Rollout) string {
	switch {
	case r.Policy.DebtIsScheduled() && (pays == nil || pays.Phase == rollout.PhaseComplete):
		return "Policy " + r.Feed.Policy + " reboots a host once a newer kernel is installed on it"
	case pays == nil && r.Phase.Over():
		return fmt.Sprintf("Rollout %s is %s, so its reboots are not scheduled: start a reboot rollout", r.ID, r.Phase)
	case pays == nil:
		return fmt.Sprintf("The reboots have not started, because rollout %s is still %s", r.ID, strings.TrimSuffix(string(r.Phase)+": "+r.Hold.String(), ": "))
	case !pays.Phase.Open():
		return fmt.Sprintf("Reboot rollout %s is %s: %s", pays.ID, pays.Phase, pays.Reason)
	case pays.Hold.Rule != "":
		return fmt.Sprintf("Reboot rollout %s is held: %s", pays.ID, pays.Hold)
	}
	return ""
}

// cannotBoot says why no rollout could boot a host now, "" if one could.
func cannotBoot(s *state.State, r *rollout.Rollout, seen *inventory.HostStatus, now time.Time) string {
	switch b := eligible.OwnerBlocks(seen); {
	case inventory.Quiet(r, seen, now):
		return "offline"
	case b != nil:
		return b.Reason
	case seen.Pause != nil:
		return "paused by an operator"
	case seen.Report.Blind != "":
		return "the agent cannot detect crashes"
	case eligible.Quarantined(s, seen.ID) != nil:
		return "quarantined"
	case !seen.Report.Can(wire.ActionReboot):
		return seen.Report.Cannot(wire.ActionReboot)
	}
	return ""
}

// Outlook plays the reboots ahead from now on. For a big fleet that takes
// seconds: not for the owner of a State to wait for.
func (o Owing) Outlook(now time.Time) Outlook {
	out := Outlook{Of: o.Of, RebootRollout: o.RebootRollout, late: map[fleet.HostID]bool{}}
	f := Ahead(o.pol, o.work, now.Add(o.sample))
	back := make([]time.Time, len(o.work))
	for _, s := range f.Times {
		back[s.Host] = now.Add(o.sample + s.Back)
		out.Ends = state.Later(out.Ends, back[s.Host])
	}
	for i, due := range o.due {
		if due.IsZero() {
			continue
		}
		if out.Owing++; out.Due.IsZero() || due.Before(out.Due) {
			out.Due = due
		}
		out.Last = state.Later(out.Last, due)
		if now.After(due) {
			out.Overdue++
		}
		if now.After(due) || back[i].IsZero() || back[i].After(due) {
			out.Late++
			out.late[o.ids[i]] = true
		}
	}
	out.Binds = o.binds(f)
	return out
}

// binds is the one thing that keeps the reboots from being in time: what lets
// nobody start, who cannot, or the bound that no schedule beats.
func (o Owing) binds(f Forecast) string {
	switch {
	case o.waits != "":
		return o.waits
	case f.Stuck != "":
		return fmt.Sprintf("%s cannot start: %s", fleet.Count(f.Left), f.Stuck)
	case len(o.cannot) > 0:
		why := slices.MaxFunc(slices.Sorted(maps.Keys(o.cannot)), func(a, b string) int { return cmp.Compare(o.cannot[a], o.cannot[b]) })
		return fmt.Sprintf("%s must be rebooted manually: %s", fleet.Count(o.cannot[why]), why)
	case len(f.Bounds) > 0:
		return fmt.Sprintf("The reboots take at least %s (%s)", humanize.Rounded(f.Bounds[0].Least.Round(time.Minute)), f.Bounds[0].Why)
	}
	return "The deadline is too short"
}
