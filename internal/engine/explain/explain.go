package explain

import (
	"cmp"
	"fmt"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/peers"
)

// Explanation says where one host stands and what it waits for.
type Explanation struct {
	Host    fleet.HostID      `json:"host"`
	Rollout string            `json:"rollout,omitempty"` // the newest that concerns it
	Phase   rollout.HostPhase `json:"phase,omitempty"`
	Wave    string            `json:"wave,omitempty"`
	Since   time.Time         `json:"since,omitzero"`
	Live    bundle.Digest     `json:"live,omitempty"` // what it is told to run
	eligible.Blocker
}

// Explain says for one host which one thing keeps it from starting, or how far it is.
func Explain(s *state.State, v *index.View, id fleet.HostID, now time.Time) Explanation {
	return noteIfOffline(position(s, v, id, now), s, v.Inventory, now)
}

func noteIfOffline(e Explanation, s *state.State, v *inventory.Inventory, now time.Time) Explanation {
	id := e.Host
	seen, h := v.Host(id), s.Host(id)
	if seen == nil || h.Gone != "" || eligible.Agentless(seen) != nil || e.Kind == eligible.KindSilent || h.MayBeDown(h.Phase) {
		return e
	}
	if b := offline(seen, now); b != nil {
		e.Reason, e.Code = b.Reason+"; "+e.Reason, b.Code
		if e.Frees == "" && e.Until.IsZero() {
			e.Frees = b.Frees
		}
	}
	return e
}

// NoteOffline puts the note that a host is offline in front of its reason, if its rollout has
// admitted it and still waits for it. A host that may be down by order gets no note.
func NoteOffline(text string, h *state.Host, phase rollout.HostPhase, seen *inventory.HostStatus, now time.Time) string {
	b := awaitedOffline(h, phase, seen, now)
	switch {
	case b == nil:
		return text
	case text == "":
		return b.Reason
	}
	return b.Reason + "; " + text
}

// awaitedOffline is offline for a host that its rollout still waits for, and that is not down by order.
func awaitedOffline(h *state.Host, phase rollout.HostPhase, seen *inventory.HostStatus, now time.Time) *eligible.Blocker {
	if h.Gone != "" || h.MayBeDown(phase) || !phase.Acting() && phase != rollout.Soaking {
		return nil
	}
	return offline(seen, now)
}

// offline returns the blocker of an offline host, or nil if the host was seen recently.
func offline(seen *inventory.HostStatus, now time.Time) *eligible.Blocker {
	switch {
	case seen.Report.Boot == "" || !seen.Offline(now):
		return nil
	case seen.Unheard:
		return eligible.Blocked(eligible.KindSilent, "the agent reconnects", "the host is offline (not seen since the server started at %s)", humanize.Time(seen.Heard.UTC()))
	}
	return eligible.Blocked(eligible.KindSilent, "the agent reconnects", "the host is offline (last seen %s)", humanize.Time(seen.Heard.UTC()))
}

// position is Explain without the note that a host is offline.
func position(s *state.State, v *index.View, id fleet.HostID, now time.Time) Explanation {
	e := Explanation{Host: id, Live: s.Host(id).Live}
	seen := v.Host(id)
	if seen == nil {
		e.Blocker = *coded(reason.NotEnrolled, eligible.KindUnselected, "the host joins again", "the host is not enrolled")
		if r := s.Rollout(s.Host(id).Rollout); r != nil {
			ofRevoked(s, &e, r)
		}
		return e
	}
	if by := s.Host(id).Gone; by != "" {
		e.Blocker = *eligible.Blocked(eligible.KindGone, "", "the host was replaced by host %s", by)
		return e
	}
	if b := eligible.Agentless(seen); b != nil {
		e.Blocker = *b
		return e
	}
	r := concerns(s, seen)
	if r == nil {
		e.Blocker = *eligible.Blocked(eligible.KindUnselected, "a new rollout selects the host", "no active rollout selects the host")
		return e
	}
	e.Rollout, e.Phase = r.ID, rollout.Waiting
	t := v.Read(s, now)
	if h := s.Host(id); s.Taken(&h, r) {
		h = h.SeenBy(r.ID)
		e.Phase, e.Since, e.Wave = r.HostPhase(h.Phase, h.Wave), h.Since, r.Waves[h.Wave].Name
		e.Blocker = *whileTaken(t, r, seen, h, e.Phase)
		return e
	}
	NewWaits(t, r).describe(&e)
	return e
}

// Concerned returns the ID of the rollout whose planner Explain reads for a host, or "".
func Concerned(s *state.State, v *inventory.Inventory, id fleet.HostID) string {
	if seen := v.Host(id); seen != nil {
		if r := concerns(s, seen); r != nil {
			return r.ID
		}
	}
	return ""
}

// concerns is the newest rollout that has the host or wants it. One that the host
// went back from has it no more where it lost what it went back to.
func concerns(s *state.State, seen *inventory.HostStatus) *rollout.Rollout {
	h := s.Host(seen.ID)
	left := s.WentBack(&h) && h.LostPatch(seen.Report) != ""
	for i := len(s.RolloutIDs) - 1; i >= 0; i-- {
		r := s.Rollout(s.RolloutIDs[i])
		if h.Rollout == r.ID && !left || !r.Phase.Ending() && r.Policy.Select.Matches(seen.Labels) {
			return r
		}
	}
	return nil
}

// Waits explains why a rollout has not admitted hosts. It is valid as long as its moment.
type Waits struct {
	t *index.Moment
	r *rollout.Rollout
	// budgets has the explanations of full budgets. Each takes a pass over the fleet, and most hosts wait for the same.
	budgets map[fullBudget]*eligible.Blocker
}

// fullBudget is a block whose peer group is compared by value.
type fullBudget struct {
	plan.Block
	peers    peers.Group
	forPeers bool
}

// NewWaits returns the Waits of a rollout.
func NewWaits(t *index.Moment, r *rollout.Rollout) *Waits {
	return &Waits{t, r, map[fullBudget]*eligible.Blocker{}}
}

// Of is Explain for a waiting host. If a later rollout wants the host too, it has only the Blocker, and that only while this one runs.
func (x *Waits) Of(id fleet.HostID) Explanation {
	t, e := x.t, Explanation{Host: id}
	seen := t.Inventory.Host(id)
	switch {
	case seen == nil:
	case eligible.Agentless(seen) == nil && t.State.Host(id).Gone == "" && concerns(t.State, seen) == x.r:
		x.describe(&e)
		return noteIfOffline(e, t.State, t.Inventory, t.Now)
	case x.r.Phase == rollout.PhaseRunning:
		e.Blocker = *x.blocker(t.Planner(x.r), seen.Place-1)
	}
	return e
}

func (x *Waits) describe(e *Explanation) {
	p := x.t.Planner(x.r)
	i, _ := x.t.Inventory.Place(e.Host)
	if w := p.WaveOf(i); w >= 0 {
		e.Wave = x.r.Waves[w].Name
	}
	e.Blocker = *x.blocker(p, i)
}

func (x *Waits) heldByBudget(b *plan.Block) *eligible.Blocker {
	key := fullBudget{Block: *b}
	if b.Peers != nil {
		key.Peers, key.peers, key.forPeers = nil, *b.Peers, true
	}
	if x.budgets[key] == nil {
		x.budgets[key] = heldByBudget(x.t, x.r, b)
	}
	return x.budgets[key]
}

// blocker names the one thing that a host not taken yet waits for.
func (x *Waits) blocker(p *index.Planner, i int32) *eligible.Blocker {
	t, r := x.t, x.r
	if b := unfit(t, p, i); b != nil {
		return b
	}
	closed := t.Closed(r)
	switch {
	case closed == reason.RolloutPaused:
		return eligible.Blocked(eligible.KindPaused, decision(r), "rollout %s is paused: %s", r.ID, r.Reason)
	case closed == reason.RolloutEnded:
		return eligible.Blocked(eligible.KindOver, newRollout, "rollout %s is %s: %s", r.ID, r.Phase, r.Reason)
	case closed == reason.RolloutHeld && r.AwaitsApproval():
		return eligible.Blocked(eligible.KindHold, decision(r), "rollout %s is held: %s", r.ID, r.Hold)
	case closed == reason.RolloutHeld:
		return eligible.Blocked(eligible.KindHold, "the cause clears, or "+decision(r), "rollout %s is held: %s", r.ID, r.Hold)
	case p.Deferred(i):
		b := *p.Blocks[i]
		b.Reason = t.Index.ErrorBudget(r, t.Now).Reason()
		return &b
	}
	if b := p.Barred(i); b != nil {
		return x.heldByBudget(b)
	}
	w := p.WaveOf(i)
	if w < 0 {
		return coded(reason.NotSelected, eligible.KindWave, "", "no wave of rollout %s includes the host", r.ID)
	}
	if until := t.ControlUntil(r, w); t.Now.Before(until) && r.Waves[w].Opened.IsZero() {
		b := coded(reason.ControlGroup, eligible.KindWave, "the gate has enough data, or the time limit is reached", "the host stays unpatched for now, for comparison with patched hosts")
		b.Until = until
		return b
	}
	w, open := index.AdmittingWave(r, w)
	if current, _ := r.Current(); !open && !r.AdmissionClosed(w) {
		return wavesBefore(t, r, max(w, current), current)
	}
	if !open {
		b := eligible.Blocked(eligible.KindWave, "the soak is over", "wave %s is already soaking, so the host waits for a later wave", r.Waves[w].Name)
		b.Until = r.SoakEnd(w)
		return b
	}
	if closed == reason.MetricsPending {
		return coded(reason.MetricsPending, eligible.KindHold, "the queries return, usually within seconds", "rollout %s is waiting for its first metrics", r.ID)
	}
	if b := p.BlockedIn(w, i, t.Now); b != nil {
		return x.heldByBudget(b)
	}
	if t.BatchRoom(r, p, w) == 0 {
		what, until := t.Index.Batch(r, t.Now).Waits(t.Index, r, t.Now)
		return &eligible.Blocker{Kind: eligible.KindBatch, Code: reason.BatchUnsettled, Reason: what, Frees: "each of those hosts has reported, or counts as crashed", Until: until}
	}
	return coded(reason.NotStarted, eligible.KindNone, shortly, "the host is next in line")
}

// unfit returns what about host i itself keeps it from starting, or nil.
func unfit(t *index.Moment, p *index.Planner, i int32) *eligible.Blocker {
	b := p.Blocks[i]
	if p.Deferred(i) {
		b = nil
	}
	if b != nil && b.Kind != eligible.KindSilent {
		return b
	}
	return cmp.Or(offline(t.Index.Hosts[i].Status, t.Now), b)
}

// decision is what a person may do about a rollout that waits for one.
func decision(r *rollout.Rollout) string {
	if r.AwaitsApproval() {
		return fmt.Sprintf(`you run "afloat rollout promote %s"`, r.ID)
	}
	if len(r.Crashed) > r.Pardoned {
		return fmt.Sprintf(`you run "afloat rollout revert %[1]s", or "afloat rollout resume %[1]s" to continue despite the crash`, r.ID)
	}
	if r.Phase != rollout.PhasePaused && r.Code() == reason.RuleUpdateHint {
		return fmt.Sprintf(`the hint has held it for a day, or you run "afloat rollout resume %s"`, r.ID)
	}
	if r.Phase != rollout.PhasePaused && r.Code() == reason.RuleUpdateSymptom {
		return fmt.Sprintf(`the symptom ends, or you run "afloat rollout resume %s"`, r.ID)
	}
	return fmt.Sprintf(`you run "afloat rollout resume %s"`, r.ID)
}

func wavesBefore(t *index.Moment, r *rollout.Rollout, w, current int) *eligible.Blocker {
	open := r.Waves[current]
	if w == current {
		return eligible.Blocked(eligible.KindWave, "enough hosts have reported to the server", "the host is in wave %s, which starts next", open.Name)
	}
	b := eligible.Blocked(eligible.KindWave, fmt.Sprintf("wave %s is over", open.Name), "the host is in wave %s, which waits for wave %s", r.Waves[w].Name, open.Name)
	if !open.Soaking.IsZero() {
		b.Until = r.SoakEnd(current)
	}
	return b
}

// ofRevoked describes a host that is enrolled no more, and what its rollout made of it.
func ofRevoked(s *state.State, e *Explanation, r *rollout.Rollout) {
	h := s.Host(e.Host)
	e.Rollout, e.Phase, e.Since, e.Wave = r.ID, r.HostPhase(h.Phase, h.Wave), h.Since, r.Waves[h.Wave].Name
	if e.Phase == rollout.Failed {
		e.Reason += ", and it failed before it was revoked: " + h.Reason
	}
}
