package tally

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Tally says which of the hosts that a rollout selects have what it brings, whoever brought it.
type Tally struct {
	rollout.Counts
	// Newer is how many of Have run a newer change that includes the target.
	Newer int `json:"newer,omitempty"`
	// Offline is set only in a coverage: the hosts that had the target when they were last seen. They are not in Have.
	Offline int `json:"-"`
	// Outside is how many selected hosts the target does not apply to. They are not in Of.
	Outside int `json:"-"`
	// Underway of those that lack it will have it without anybody's doing, or fail.
	Underway int `json:"underway,omitempty"`
	// Lacks groups those that lack it by the reason, the most hosts first.
	Lacks []Lack `json:"lacks,omitempty"`
	// Text is all that in a sentence: "2 of 3 patched; h3: no bundle for 6.1.0-58".
	Text string `json:"text"`
}

// Lack is one reason for which hosts lack what a rollout brings.
type Lack = rollout.Lack

// Lacking returns how many hosts are known to lack the target.
func (c Tally) Lacking() int { return c.Of - c.Have - c.Offline }

// All says that no host lacks it.
func (c Tally) All() bool { return c.Lacking() == 0 && c.Of+c.Outside > 0 }

// Of returns the progress of a rollout that may still admit hosts.
func Of(t *index.Moment, r *rollout.Rollout) Tally { return newCounter(t, r, forProgress).tally() }

// Progress returns a function that reports whether host i is among the Of and the Have of Of.
func Progress(t *index.Moment, r *rollout.Rollout) func(i int32) (counts, has bool) {
	c := newCounter(t, r, forProgress)
	return func(i int32) (bool, bool) {
		at := c.standing(i)
		return at.counts, at.counts && at.why.text == ""
	}
}

// purpose is the figure for which hosts are counted.
type purpose int

const (
	forProgress purpose = iota // an offline host counts only if the rollout has changed it
	forResult                  // the same, without the hosts that joined after the last wave
	forCoverage                // no offline host counts
)

// counter finds where hosts stand with one rollout's target.
type counter struct {
	t       *index.Moment
	r       *rollout.Rollout
	p       *index.Planner
	purpose purpose

	fixed map[software]bool
	skips map[installed]cause
	// unnamed is how many more hosts the waves count as done: see resultTally.
	unnamed int
}

func newCounter(t *index.Moment, r *rollout.Rollout, p purpose) *counter {
	return &counter{t, r, t.Planner(r), p, map[software]bool{}, map[installed]cause{}, 0}
}

// standing is where one host stands. The zero value is a host that the rollout does not select.
type standing struct {
	counts, outside bool
	// why is zero if the host has the target, or had it when it was last seen.
	why                      cause
	underway, newer, offline bool
}

func (c *counter) tally() Tally {
	out, lacks := Tally{}, lackGroups{}
	c.add(&out, lacks, c.t.Index.All())
	return c.total(out, lacks)
}

func (c *counter) add(out *Tally, lacks lackGroups, hosts iter.Seq2[int32, *index.Host]) {
	for i, x := range hosts {
		at := c.standing(i)
		switch {
		case at.outside:
			out.Outside++
		case !at.counts:
		case at.why.text != "":
			out.Of++
			lacks.add(x.Status.ID, at.why)
			out.Underway += oneIf(at.underway)
			// Once its update is blocked, a host that has failed with it lacks it for the same reason as all others.
			rejected := at.why.code != reason.HostReverted && RejectedIn(c.r, x.Decided) != nil
			out.Failed += oneIf(Failure(at.why.code) || rejected || downIn(c.r, x))
			out.Reverted += oneIf(at.why.code == reason.HostReverted)
		case at.offline:
			out.Of++
			out.Offline++
		default:
			out.Of++
			out.Have++
			out.Newer += oneIf(at.newer)
			out.Unchanged += oneIf(!changedBy(c.r, x.Decided))
		}
	}
}

func (c *counter) total(out Tally, lacks lackGroups) Tally {
	out.Crashed, out.Lacks = c.r.CrashedHosts(), lacks.sorted()
	out.Text = sentence(c.t, c.r, out, c.purpose)
	return out
}

func oneIf(condition bool) int {
	if condition {
		return 1
	}
	return 0
}

// Failure reports whether a host that lacks a target for this reason counts as failed.
func Failure(code reason.Code) bool {
	return code == reason.HostFailed || rollout.Finding{Code: code}.Accuses()
}

// downIn reports whether the rollout has broken a host, which is still down.
func downIn(r *rollout.Rollout, x *index.Host) bool {
	return eligible.StillDown(x.Status, x.Decided) && r.Broke(x.Status.ID)
}

// changedBy reports whether the rollout has brought a host its target.
func changedBy(r *rollout.Rollout, h *state.Host) bool {
	return h.In(r.ID).Phase.Exposed()
}

func (c *counter) standing(i int32) standing {
	x, r, now := &c.t.Index.Hosts[i], c.r, c.t.Now
	h := x.Status
	switch {
	case eligible.Agentless(h) != nil: // nobody means those
		return standing{}
	case c.p.OutsideFeed(h):
		return standing{outside: true}
	case c.purpose == forResult && h.Joined.After(c.t.Inventory.Wall(r.Since)) && !changedBy(r, x.Decided):
		return standing{}
	}
	at, quiet := c.byReport(i), inventory.Quiet(r, h, now)
	if c.purpose == forCoverage && at.counts && at.why.text == "" {
		at.why = c.skipped(x)
	}
	switch {
	case !at.counts:
	case c.purpose == forResult && (h.Unheard || !now.Before(r.ResultDue())) && changedBy(r, x.Decided) && c.p.LeftOut(h) == nil:
		at = standing{counts: true} // the result is taken late, as after an upgrade, so the log knows better than the report
	case c.unnamed > 0 && (quiet || at.why.text != "") && mayHaveForgotten(r, x):
		c.unnamed--
		at = standing{counts: true}
	case !quiet:
	case at.why.text == "" && c.purpose == forCoverage:
		at.offline = true
	case at.why.text == "" && (changedBy(r, x.Decided) || eligible.OutsideSample(r, h.ID)):
	case h.Ephemeral: // it is about to be removed
		at = standing{}
	case at.why.text == "":
		at = standing{counts: true, why: cause{reason.HostOffline, "offline"}}
	default:
		at.underway = false
	}
	return at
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

// lackGroups are hosts by the text of their cause.
type lackGroups map[string]*Lack

func (g lackGroups) add(id fleet.HostID, why cause) {
	l := g[why.text]
	if l == nil {
		l = &Lack{Reason: why.text, Code: why.code}
		g[why.text] = l
	}
	if l.N++; l.N <= maxLacking {
		l.Hosts = append(l.Hosts, id)
	}
}

func (g lackGroups) sorted() (out []Lack) {
	for _, l := range g {
		slices.Sort(l.Hosts)
		out = append(out, *l)
	}
	slices.SortFunc(out, func(a, b Lack) int { return cmp.Or(b.N-a.N, strings.Compare(a.Reason, b.Reason)) })
	return out
}

// byReport returns where host i stands by its last report.
func (c *counter) byReport(i int32) standing {
	t, r, p := c.t, c.r, c.p
	x, has := &t.Index.Hosts[i], standing{counts: true}
	lacks := func(why cause, underway bool) standing {
		return standing{counts: true, why: why, underway: underway && why.text != ""}
	}
	quiet, place := inventory.Quiet(r, x.Status, t.Now), p.State(i)
	if place.Selected() && place != plan.Taken && quiet { // planners are not told where it changes nothing for them
		place = plan.Unfit
	}
	switch place {
	case plan.Absent, plan.Other:
		return standing{}
	case plan.AlreadyDone:
		if r.Of != "" && !x.Status.Report.Kernel.Named(r.Policy.Target.Name) && !changedBy(r, x.Decided) { // it owes no reboot
			return standing{outside: true}
		}
		if why := lost(x.Without()); why.text != "" && !r.Policy.Target.Disrupts() {
			return c.unlessNewer(x, lacks(why, true))
		}
		return has
	case plan.Taken:
		at := lacks(lacksOnceTaken(t, r, x))
		if at.why.code == reason.ChangeLost || !x.Decided.In(r.ID).Leased && at.why.text != "" {
			return c.unlessNewer(x, at)
		}
		return at
	case plan.Fit, plan.LivenessUnknown:
		why := cause{reason.NotStarted, "not started yet"}
		if p.Deferred(i) || p.AwaitsSchedule(i) || p.Blocks[i].AwaitsLease() {
			why = cause{p.Blocks[i].Code, p.Blocks[i].Reason}
		} else if b := p.Barred(i); b != nil {
			why = cause{b.Code, b.Text}
		}
		return lacks(why, r.Phase.Open() && r.Hold.Rule == "")
	}
	if hadIt := quiet && p.Has(x.Status); hadIt || runsTarget(t, r, x.Status) {
		return has
	}
	return c.unlessNewer(x, lacks(inTheWay(t, r, i), !quiet && p.Blocks[i].AwaitsLease()))
}

// unlessNewer returns the position of a host that lacks the target itself, but may run a newer change.
func (c *counter) unlessNewer(x *index.Host, lacks standing) standing {
	s, part := c.t.State, state.PartOf(c.r.Policy.Target)
	by := s.NewerOwner(x.Decided, part, c.r)
	if by == nil && c.r.Policy.Target.LivePatches() { // another kernel ends a live patch
		by = cmp.Or(s.NewerOwner(x.Decided, state.KernelPart, c.r), s.NewerOwner(x.Decided, state.MachinePart, c.r))
	}
	if by != nil && s.WentBack(x.Decided) && s.Rollout(x.Decided.Rollout).SameChange(c.r) {
		by = nil // the target was to replace that change, so it is the newer of the two
	}
	switch {
	case runsTarget(c.t, c.r, x.Status):
		return standing{counts: true}
	case c.runsNewer(x.Status, by != nil):
		return standing{counts: true, newer: true}
	case by == nil:
	case x.Decided.In(by.ID).Phase.Acting():
		if changedBy(c.r, x.Decided) {
			return standing{counts: true, newer: true}
		}
	case !inventory.Quiet(c.r, x.Status, c.t.Now):
		return standing{counts: true, why: lost("runs a newer change that does not include this one")}
	}
	return lacks
}

// inTheWay says why a host cannot get what the rollout brings.
func inTheWay(t *index.Moment, r *rollout.Rollout, i int32) cause {
	h := t.Index.Hosts[i].Status
	if inventory.Quiet(r, h, t.Now) {
		return cause{reason.HostOffline, "offline"}
	}
	b := t.Planner(r).Blocks[i]
	return cause{b.Code, Brief(b, h)}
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

// lacksOnceTaken is lacking for a host that the rollout has taken.
func lacksOnceTaken(t *index.Moment, r *rollout.Rollout, x *index.Host) (why cause, way bool) {
	place := x.Decided.In(r.ID)
	phase := r.HostPhase(place.Phase, place.Wave)
	if len(r.Sets) > 0 && phase.Exposed() {
		if r.Undoing[x.Status.ID] {
			return cause{reason.PackageUnhealthy, "waits to undo its updates"}, false
		}
		if b := t.Planner(r).LeftOut(x.Status); b != nil {
			return cause{b.Code, b.Reason}, false
		}
	}
	switch {
	case !place.Leased && !phase.Exposed() && t.Planner(r).Has(x.Status): // it has got the target in another way
		return cause{}, false
	case phase.Exposed() && !place.Leased && !r.Policy.Target.CVE && !r.Policy.Target.PerHost() && !t.State.Stands(x.Decided, place, &x.Status.Report):
		return lost("a later change has replaced it"), false
	case phase.Exposed() && (r.Policy.Target.CVE || r.Policy.Target.Disrupts()):
		return lost(t.Planner(r).Lost(x.Status)), false
	case phase.Exposed():
		return lost(x.Without()), true
	case phase == rollout.Failed && place.Reason != "":
		return cause{reason.HostFailed, "failed: " + state.FirstLine(place.Reason)}, false
	case phase.Acting() && inventory.Quiet(r, x.Status, t.Now):
		return cause{reason.HostOffline, "offline while " + x.Decided.Label(phase)}, false
	case phase.Acting() && WaitsForRepair(&x.Status.Report) && !failedEarlier(&x.Status.Report, x.Decided.Generation): // somebody objects, or something is in the way
		return cause{reason.AgentBlocked, state.FirstLine(x.Status.Report.Reason)}, false
	}
	return cause{PhaseCode(phase), x.Decided.Label(phase)}, phase.Acting()
}

// Cannot begins what an agent says that waits for somebody to do something at its host.
const Cannot = "cannot "

// Brief is why the host cannot get it, in a few words that many hosts share.
func Brief(b *eligible.Blocker, h *inventory.HostStatus) string {
	switch b.Kind {
	case eligible.KindKernel:
		if b.NoFallback != "" {
			return "no bundle for " + h.Report.Kernel.Release + ", and " + b.NoFallback
		}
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

func sentence(t *index.Moment, r *rollout.Rollout, c Tally, p purpose) string {
	switch {
	case c.Of == 0 && r.Policy.Target.Feed != "":
		return "no selected host runs a kernel of its bundles"
	case c.Of == 0 && c.Outside > 0:
		return "no selected host needs the change"
	case c.Of == 0:
		return "no host is selected"
	}
	done := map[bool]string{false: "patched", true: "done"}[r.Policy.Target.Disrupts()]
	if r.Policy.Target.CVE {
		done = "covered"
	}
	parts := []string{fmt.Sprintf("%d of %d %s", c.Have, c.Of, done)}
	if changed, total := c.Change(); c.Unchanged > 0 && p != forCoverage {
		parts[0] = fmt.Sprintf("%d of %d %s (%d unchanged)", changed, total, done, c.Unchanged)
	}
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
