package explain

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Rest is what a rollout has still to do, ready to be played ahead. It shares
// nothing with the State.
type Rest struct {
	pol    *policy.Policy // with the waves that are left
	work   []plan.Work
	others plan.Others
	delay  time.Duration // until the first host of them may start
	soaked time.Duration // the longest soak of the waves so far
	waits  string        // why nobody is let start now, "" for no such thing
}

// ETA is when a running rollout will be through, if nothing goes wrong from now on.
type ETA struct {
	// Done is when the last host has the target, Over when the last soak is over.
	Done time.Time `json:"done"`
	Over time.Time `json:"over"`
	// Least is the earliest that any schedule could have them done, Binds why.
	Least time.Time `json:"least,omitzero"`
	Binds string    `json:"binds,omitempty"`
	// Stuck says why Left hosts can never start as things are.
	Stuck string `json:"stuck,omitempty"`
	Left  int    `json:"left,omitempty"`
	// Waits is why nobody is let start now: then the times are as if that ended now.
	Waits string `json:"waits,omitempty"`
}

// RestOf is what is left of a rollout, false if that is nothing or nobody's to do.
func RestOf(s *state.State, v *index.View, id string, now time.Time) (Rest, bool) {
	var c RestCopy
	c.Add(s, v, id, v.Hosts(), now)
	return c.Rest()
}

// RestCopy is RestOf for hosts that are added in parts, between which the fleet may change. The zero value is ready to use.
type RestCopy struct {
	rest    Rest
	parts   [][]plan.Work
	nothing bool // is left
	finder  *waitFinder
	terms   *eligible.Terms
	onTrial map[*eligible.Blocker]*eligible.Task // hosts share such a blocker only if they share the task
}

// Rest returns the result of RestOf. It does not read the State.
func (c *RestCopy) Rest() (Rest, bool) {
	if c.nothing || c.finder == nil {
		return Rest{}, false
	}
	c.rest.work = slices.Concat(c.parts...)
	return c.rest, true
}

// Add copies the next part of the inventory's hosts. It reports whether it needs the others.
func (c *RestCopy) Add(s *state.State, v *index.View, id string, part []fleet.HostID, now time.Time) bool {
	r := s.Rollout(id)
	going := r != nil && (r.Phase == rollout.PhaseRunning || r.Phase == rollout.PhasePaused)
	if c.nothing || !going {
		c.nothing = true
		return false
	}
	t := v.Read(s, now)
	if c.finder == nil {
		c.begin(t, r, now)
	}
	if !c.nothing {
		c.add(t, r, part, now)
	}
	return !c.nothing
}

func (c *RestCopy) begin(t *index.Moment, r *rollout.Rollout, now time.Time) {
	s, p := t.State, t.Planner(r)
	left, emptySoaks := policyLeft(t, r, p)
	rest := Rest{pol: left, others: p.Others().AtRest(), waits: p.Others().Unknown, delay: soakLeft(t, r) + emptySoaks}
	if len(rest.pol.Waves) == 0 && rest.delay == 0 && !r.AnyActing() {
		c.nothing = true
		return
	}
	switch {
	case r.Phase == rollout.PhasePaused:
		rest.waits = "the rollout is paused"
	case r.Hold.Rule != "":
		rest.waits = "the rollout is held"
	}
	current, _ := r.Current()
	rest.soaked = r.CanarySoak(min(current, len(r.Waves)-1))
	c.finder, c.terms = newWaitFinder(s, t.Inventory, r, p.Policy(), now), eligible.NewTerms(s, t.Inventory, r, now)
	c.rest, c.onTrial = rest, map[*eligible.Blocker]*eligible.Task{}
}

func (c *RestCopy) add(t *index.Moment, r *rollout.Rollout, part []fleet.HostID, now time.Time) {
	s, p, hosts := t.State, t.Planner(r), make([]plan.Work, 0, len(part))
	for i, x := range t.Index.Among(part) {
		if b := p.Blocks[i]; b != nil && b.Overtakes(r) {
			c.nothing = true
			return
		}
		state := p.State(i)
		if state == plan.Absent {
			continue
		}
		if p.Deferred(i) || p.AwaitsSchedule(i) {
			state, c.rest.waits = plan.Fit, cmp.Or(c.rest.waits, p.Blocks[i].Reason)
		}
		task := p.Tasks[i]
		if b := p.Blocks[i]; state == plan.LivenessUnknown && task == nil {
			task = c.onTrial[b]
			if task == nil {
				task, _ = c.terms.Offer(x.Status, now)
			}
			if b.Code == reason.UpdateOnTrial {
				c.onTrial[b] = task
			}
		}
		work := plan.Work{Labels: p.Labels(x.Status), Order: plan.Order(r.ID, x.Status.ID), Takes: s.OutFor(r, x.Status.Labels, x.Status.Report.BootTook()),
			Out: p.Out(i) && !x.Acting, Done: state != plan.Fit && state != plan.LivenessUnknown, Observer: x.Observer(),
			Condition: plan.Condition{Harmless: task != nil && !task.Disrupts(), Failing: !x.Acting && t.Failure(x).Lasts(), Ordered: x.TakenOut(), Peers: x.Status.Peers, Quorum: x.Status.Quorum}}
		work.Unfit = state == plan.Unfit && p.Blocks[i].Kind != eligible.KindBad
		g := c.finder.group(task)
		if g != nil && !task.Probes() { // a probe waits for canaries, but tests nothing
			work.Untested = &g.Untested
		}
		work.Busy = c.finder.busy(x.Status, x.Decided, g)
		hosts = append(hosts, work)
	}
	c.parts = append(c.parts, hosts)
}

// Like says that two are about the same moment of a rollout: the same is in the
// way, and as many waves are left.
func (x Rest) Like(y Rest) bool { return x.waits == y.waits && len(x.pol.Waves) == len(y.pol.Waves) }

// policyLeft is the rollout's policy with the waves that have hosts to take, by what
// they still lack. The gate is left out: it is not known what it will see.
// emptySoaks is how long waves without hosts soak before the first of them.
func policyLeft(t *index.Moment, r *rollout.Rollout, p *index.Planner) (_ *policy.Policy, emptySoaks time.Duration) {
	out := *p.Policy()
	out.Gate.OnInconclusive, out.Waves = policy.InconclusiveContinue, nil
	current, _ := r.Current()
	for i := current; i < len(r.Waves); i++ {
		w := r.Policy.Waves[i]
		lacks := p.Goal(i)
		if i == current {
			lacks = room(r, p, i)
		}
		_, idle := p.Idle(i)
		awaitsHosts := w.Select != nil && r.Taken(i) == 0 && !idle
		if lacks == 0 && !awaitsHosts {
			switch {
			case r.Taken(i) > 0 || !soaksEmpty(p.Planner, i):
			case len(out.Waves) > 0:
				out.Waves[len(out.Waves)-1].Soak += w.Soak
			case r.Waves[i].Soaking.IsZero():
				emptySoaks += w.Soak
			default:
				emptySoaks += max(0, r.SoakEnd(i).Sub(t.Now))
			}
			continue
		}
		if w.Select == nil && w.Size.Share < 1 {
			w.Size = policy.Amount{N: lacks}
		}
		if w.Control {
			out.Gate.Control.By = max(0, t.ControlUntil(r, i).Sub(t.Now))
		}
		out.Waves = append(out.Waves, w)
	}
	return &out, emptySoaks
}

// soakLeft is how long the open wave still takes, if it has all its hosts.
func soakLeft(t *index.Moment, r *rollout.Rollout) time.Duration {
	i, opened := r.Current()
	if !opened || r.Taken(i) == 0 || room(r, t.Planner(r), i) > 0 {
		return 0
	}
	soak := r.Policy.Waves[i].Soak
	if !r.Waves[i].Soaking.IsZero() {
		return max(0, r.SoakEnd(i).Sub(t.Now))
	}
	return soak + untilBack(t, r, i)
}

// room is how many hosts a wave still takes.
func room(r *rollout.Rollout, p *index.Planner, i int) int {
	if r.AdmissionClosed(i) {
		return 0
	}
	return p.Room(i)
}

// untilBack is until the last host under way in a wave is through, by what its class takes.
func untilBack(t *index.Moment, r *rollout.Rollout, wave int) (left time.Duration) {
	for i := range t.Index.All() {
		if x := &t.Index.Hosts[i]; x.Acting && x.Decided.Rollout == r.ID && x.Decided.Wave == wave {
			left = max(left, x.Decided.Started.Add(t.State.OutFor(r, x.Status.Labels, x.Status.Report.BootTook())).Sub(t.Now))
		}
	}
	return left
}

// ETA plays the rest ahead. For a big fleet that takes seconds: not for the
// owner of a State to wait for.
func (x Rest) ETA(now time.Time) ETA {
	from := now.Add(x.delay)
	out := ETA{Done: from, Over: from, Waits: x.waits}
	if len(x.pol.Waves) == 0 {
		return out
	}
	f := aheadBeside(x.pol, x.work, x.others, waits{soak: x.soaked}, from)
	out.Done, out.Over, out.Stuck, out.Left = from.Add(f.Done), from.Add(f.Over), f.Stuck, f.Left
	if len(f.Bounds) > 0 {
		out.Least, out.Binds = from.Add(f.Bounds[0].Least), f.Bounds[0].Why
	}
	return out
}

// Text returns the ETA, to follow "ETA:". It leaves out the reason of a hold, which is printed beside it.
func (e ETA) Text() string {
	if e.Stuck != "" {
		return fmt.Sprintf("unknown, because %s cannot start: %s", fleet.Count(e.Left), e.Stuck)
	}
	if e.Waits != "" {
		return stamp(e.Over) + " if it continued now (" + e.Waits + ")"
	}
	return stamp(e.Over)
}
