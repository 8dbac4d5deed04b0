package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Tally says which of the hosts that a rollout selects have what it brings, whoever
// brought it. Hosts that run what a newer rollout brought are that one's to count.
type Tally struct {
	Have int `json:"have"`
	Of   int `json:"of"`
	// Newer is how many of the selected hosts are for newer rollouts to count.
	Newer int `json:"newer,omitempty"`
	// OtherKernel is how many hosts run a kernel for which a feed's rollout has no bundle.
	OtherKernel int `json:"-"`
	// Underway of those that lack it will have it without anybody's doing, or fail.
	Underway int `json:"underway,omitempty"`
	// Lacks groups those that lack it by the reason, the most hosts first.
	Lacks []Lack `json:"lacks,omitempty"`
	// Text is all that in a sentence: "2 of 3 patched; h3: no bundle for 6.1.0-58".
	Text string `json:"text"`
}

// Lack is one reason for which N hosts lack what a rollout brings.
type Lack struct {
	Reason string         `json:"reason"`
	Code   reason.Code    `json:"code,omitempty"`
	N      int            `json:"n"`
	Hosts  []fleet.HostID `json:"hosts"` // the first of them
}

// All says that no host lacks it.
func (c Tally) All() bool { return c.Have == c.Of && c.Of+c.Newer+c.OtherKernel > 0 }

// TallyOf counts who has what the rollout brings.
func TallyOf(t *index.Moment, r *rollout.Rollout) Tally {
	c, lacks, newer, p := Tally{}, map[string]*Lack{}, newerCode(t.State, r), t.Planner(r)
	var fellBack []int32 // a newer rollout was to bring them the same, and they went back
	for i := range t.Index.Hosts {
		if h := t.Index.Hosts[i].Status; eligible.Agentless(h) != nil { // nobody means those
			continue
		} else if p.OutsideFeed(h) {
			c.OtherKernel++
			continue
		}
		why, way, counts := lacking(t, r, int32(i), newer)
		switch h := t.Index.Hosts[i].Status; {
		case why.text != "" && h.Ephemeral && inventory.Quiet(r, h, t.Now): // it is about to be removed
		case counts:
			c.count(lacks, t.Index.Hosts[i].Status.ID, why, way)
		case !p.State(int32(i)).Selected():
		case t.State.LastMeant(r, t.Index.Hosts[i].Decided):
			fellBack = append(fellBack, int32(i))
		default:
			c.Newer++
		}
	}
	for _, i := range fellBack {
		if c.Have == 0 { // no host runs it any more: these miss nothing
			c.Newer++
			continue
		}
		c.count(lacks, t.Index.Hosts[i].Status.ID, inTheWay(t, r, i), false)
	}
	for _, l := range lacks {
		c.Lacks = append(c.Lacks, *l)
	}
	slices.SortFunc(c.Lacks, func(a, b Lack) int { return cmp.Or(b.N-a.N, strings.Compare(a.Reason, b.Reason)) })
	c.Text = sentence(t, r, c)
	return c
}

// cause is why a host lacks a rollout's target. The zero value means that the host has it.
type cause struct {
	code reason.Code
	text string
}

// lost returns the cause for a host that had the target. An empty text means that it still does.
func lost(text string) cause {
	if text == "" {
		return cause{}
	}
	return cause{reason.ChangeLost, text}
}

// count takes in a host, which has it if there is no reason why not.
func (c *Tally) count(lacks map[string]*Lack, id fleet.HostID, why cause, way bool) {
	c.Of++
	if why.text == "" {
		c.Have++
		return
	}
	if way {
		c.Underway++
	}
	if lacks[why.text] == nil {
		lacks[why.text] = &Lack{Reason: why.text, Code: why.code}
	}
	lacks[why.text].add(id)
}

func (l *Lack) add(id fleet.HostID) {
	if l.N++; l.N <= maxLacking {
		l.Hosts = append(l.Hosts, id)
	}
}

// lacking says why host i lacks what the rollout brings, "" if it has it, whether it
// is on its way there, and whether it is for this rollout to count.
func lacking(t *index.Moment, r *rollout.Rollout, i int32, newer map[string]bool) (why cause, way, counts bool) {
	x, p := &t.Index.Hosts[i], t.Planner(r)
	quiet, state := inventory.Quiet(r, x.Status, t.Now), p.State(i)
	if state.Selected() && state != plan.Taken && quiet { // planners are not told where it changes nothing for them
		state = plan.Unfit
	}
	switch state {
	case plan.Absent, plan.Other:
		return cause{}, false, false
	case plan.AlreadyDone:
		if !r.Policy.Target.Disrupts() {
			if why = lost(x.Without()); why.text != "" && t.State.CountsElsewhere(r, x.Decided, newer) { // it is taking a newer patch
				return cause{}, false, false
			}
			return why, true, true
		}
		if r.Of != "" && !x.Status.Report.Kernel.Named(r.Policy.Target.Name) { // it owes no reboot
			return cause{}, false, false
		}
		return cause{}, false, true
	case plan.Taken:
		why, way = lacksOnceTaken(t, r, x)
		return why, way, true
	case plan.Fit, plan.LivenessUnknown:
		// An agent has no list for a while after each start, which does not undo its update.
		if state == plan.LivenessUnknown && r.Phase == rollout.PhaseComplete && len(r.Sets) > 0 && x.Decided.ActedFor(r) {
			return cause{}, false, true
		}
		why = cause{reason.NotStarted, "not started yet"}
		if p.Deferred(i) {
			why = cause{p.Blocks[i].Code, p.Blocks[i].Reason}
		}
		return why, r.Phase.Open() && r.Hold.Rule == "", true
	}
	if !quiet && runsTarget(t, r, x.Status) || !r.Policy.Target.Lasts() && x.Decided.ActedFor(r) {
		return cause{}, false, true
	}
	if t.State.CountsElsewhere(r, x.Decided, newer) {
		return cause{}, false, false
	}
	if quiet && x.Decided != nil && x.Decided.Rollout != "" && (p.Has(x.Status) || r.Policy.Target.Freezes() && x.Decided.ActedFor(r)) {
		return cause{}, false, true // going offline after a later rollout took the host undoes nothing
	}
	return inTheWay(t, r, i), !quiet && p.Blocks[i].Kind == eligible.KindBusy, true
}

// inTheWay says why a host cannot get what the rollout brings.
func inTheWay(t *index.Moment, r *rollout.Rollout, i int32) cause {
	h := t.Index.Hosts[i].Status
	if inventory.Quiet(r, h, t.Now) {
		return cause{reason.HostOffline, "offline"}
	}
	b := t.Planner(r).Blocks[i]
	return cause{b.Code, brief(b, h)}
}

// runsTarget says that a host runs the live patch of a rollout, whoever brought it,
// and also where that may be given to nobody any more.
func runsTarget(t *index.Moment, r *rollout.Rollout, h *inventory.HostStatus) bool {
	d := inventory.Enabled(h.Report.Live)
	if d == "" || r.Policy.Target.Disrupts() || !r.Policy.Provides(d, t.Inventory.Catalog[d].Manifest) {
		return false
	}
	newest, b := eligible.BundleOf(t.State, t.Inventory, r.Policy, h.Report.Kernel)
	return b != nil || newest == d
}

// newerCode are the newer rollouts that decide what code a host runs, the reboots
// into a fixed kernel among them.
func newerCode(s *state.State, r *rollout.Rollout) map[string]bool {
	out := map[string]bool{}
	for _, id := range s.RolloutIDs[slices.Index(s.RolloutIDs, r.ID)+1:] {
		out[id] = s.Rollout(id).Policy.Target.Kind().Result == wire.Exclusive
	}
	return out
}

// lacksOnceTaken is lacking for a host that the rollout has taken.
func lacksOnceTaken(t *index.Moment, r *rollout.Rollout, x *index.Host) (why cause, way bool) {
	phase := r.HostPhase(x.Decided.Phase, x.Decided.Wave)
	if len(r.Sets) > 0 && phase.Exposed() {
		if r.Undoing[x.Status.ID] {
			return cause{reason.PackageUnhealthy, "waits to undo its updates"}, false
		}
		if b := t.Planner(r).LeftOut(x.Status); b != nil {
			return cause{b.Code, b.Reason}, false
		}
	}
	switch {
	case phase.Exposed() && (r.Policy.Target.CVE || r.Policy.Target.Disrupts()):
		return lost(lostCover(t.State, t.Inventory, r, x.Status)), false
	case phase.Exposed():
		return lost(x.Without()), true
	case phase == rollout.Failed && x.Decided.Reason != "":
		return cause{reason.HostFailed, "failed: " + state.FirstLine(x.Decided.Reason)}, false
	case phase.Acting() && inventory.Quiet(r, x.Status, t.Now):
		return cause{reason.HostOffline, "offline while " + x.Decided.Label(phase)}, false
	case phase.Acting() && waitsForRepair(&x.Status.Report): // somebody objects, or something is in the way
		return cause{reason.AgentBlocked, state.FirstLine(x.Status.Report.Reason)}, false
	}
	return cause{PhaseCode(phase), x.Decided.Label(phase)}, phase.Acting()
}

// Cannot begins what an agent says that waits for somebody to do something at its host.
const Cannot = "cannot "

// brief is why the host cannot get it, in a few words that many hosts share.
func brief(b *eligible.Blocker, h *inventory.HostStatus) string {
	switch b.Kind {
	case eligible.KindKernel:
		return "no bundle for " + h.Report.Kernel.Release
	case eligible.KindSilent:
		return "offline"
	case eligible.KindObserve:
		return "in observe mode"
	case eligible.KindStopped:
		return "stopped by the agent's stop file"
	case eligible.KindForeign:
		return "has a live patch that afloat did not load"
	case eligible.KindNoData:
		return "cannot detect crashes"
	case eligible.KindQuarantine:
		return "quarantined"
	}
	return strings.TrimPrefix(b.Reason, "the host is ")
}

// maxLacks is how many reasons a sentence names.
const maxLacks = 3

func sentence(t *index.Moment, r *rollout.Rollout, c Tally) string {
	switch {
	case c.Of == 0 && c.Newer == 1:
		return "a newer rollout has taken over the selected host"
	case c.Of == 0 && c.Newer > 1:
		return fmt.Sprintf("newer rollouts have taken over all %d selected hosts", c.Newer)
	case c.Of == 0 && r.Policy.Target.Feed != "":
		return "no selected host runs a kernel of its bundles"
	case c.Of == 0:
		return "no host is selected"
	}
	done := map[bool]string{false: "patched", true: "done"}[r.Policy.Target.Disrupts()]
	if r.Policy.Target.CVE {
		done = "covered"
	}
	parts := []string{fmt.Sprintf("%d of %d %s", c.Have, c.Of, done)}
	for i, l := range c.Lacks {
		if i == maxLacks {
			parts = append(parts, humanize.Count(len(c.Lacks)-maxLacks, "more reason"))
			break
		}
		parts = append(parts, gate.SomeOf(l.Hosts, l.N, t.Inventory.Name)+": "+l.Reason)
	}
	return strings.Join(parts, "; ")
}

const maxLacking = 100 // hosts that a Lack names

// Shortfall is a complete rollout that left hosts out.
type Shortfall struct {
	Rollout string
	Target  policy.Target
	Tally
}

// Shortfalls are the complete rollouts that some of their hosts still lack,
// oldest first: they stay open for them.
func Shortfalls(s *state.State, v *index.View, now time.Time) (out []Shortfall) {
	t := v.At(s, now)
	active := s.Active()
	for i, r := range active {
		if r.Phase != rollout.PhaseComplete || v.Faults.Of(r.ID) != nil || succeededByFeedRun(r, active[i+1:]) {
			continue
		}
		if c := TallyOf(t, r); len(c.Lacks) > 0 {
			out = append(out, Shortfall{r.ID, r.Policy.Target, c})
		}
	}
	return out
}
