package eligible

import (
	"cmp"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Task is what a host gets from a rollout: a live patch, an action, or both.
type Task struct {
	live bundle.Digest
	act  *state.Act
	// keep leaves the live patch of the host as it is.
	keep bool
	// set is what a package order installs. For trial and carry, see state.Move.
	set, carry *packages.Set
	trial      []packages.Release
}

// Terms say which hosts may get what from one rollout.
type Terms struct {
	s       *state.State
	v       *inventory.Inventory
	Rollout *rollout.Rollout
	rules   *kindRules
	// required are the rollouts of kernels that hosts must boot.
	required []*rollout.Rollout
	// braked: everything was stopped, so hosts may observe because of that.
	braked  bool
	choices map[kernel.ID]*choice
	kernels comparisons
	same    map[sameBlock]*Blocker
	updates *updateTerms // nil until a package rollout needs it
	made    time.Time
}

// choice is what hosts of one kernel get, or why they get nothing.
type choice struct {
	Task
	block *Blocker
	// wait is a blocker that counts only if no other does.
	wait  *Blocker
	fault cve.Case // of a target that is a CVE
}

// NewTerms are those of a rollout as long as the catalog stays as it is, and no
// target is reverted or let back.
func NewTerms(s *state.State, v *inventory.Inventory, r *rollout.Rollout, now time.Time) *Terms {
	return &Terms{s: s, v: v, Rollout: r, made: now, rules: rulesOf(r.Policy.Target.Action), required: s.RequireBoot(), braked: v.Braked(now), choices: map[kernel.ID]*choice{}, kernels: comparisons{}, same: map[sameBlock]*Blocker{}}
}

// Offer says what the host would get from the rollout, or what about the host
// itself is in the way.
func (e *Terms) Offer(h *inventory.HostStatus, now time.Time) (*Task, *Blocker) {
	if OutsideSample(e.Rollout, h.ID) {
		return nil, has(e.outsideSubset(h)).block
	}
	if h.Report.Boot == "" {
		return nil, Blocked(KindSilent, "the agent sends its first report", "has not reported yet")
	}
	if inventory.Quiet(e.Rollout, h, now) {
		return nil, Blocked(KindSilent, "the agent reconnects", "offline since %s", humanize.Time(h.Heard.UTC()))
	}
	if b := OwnerBlocks(h); b != nil && (b.Kind != KindObserve || !e.Halted(h)) {
		return nil, b
	}
	if b := blind(h); b != nil && e.Rollout.Policy.Target.Action != policy.Packages { // health checks judge an update
		return nil, b
	}
	if b := Quarantined(e.s, h.ID); b != nil {
		return nil, b
	}
	if b := e.bootsFirst(h); b != nil {
		return nil, b
	}
	c := e.blockedHere(h, e.choiceFor(h))
	switch {
	case c.block != nil:
		return nil, c.block
	case c.act == nil:
	case e.outgrown(c.act, h):
		return nil, has("already runs a newer kernel than " + c.act.Name).block
	case !h.Report.Can(c.act.Action):
		return nil, Blocked(KindAbility, enableOnHost, "%s", h.Report.Cannot(c.act.Action))
	default:
		if b := cmp.Or(otherArch(&h.Report, &c.Task), failedCheck(&h.Report, c.act.Action), comesOff(e.s, h.ID)); b != nil {
			return nil, b
		}
	}
	b := e.busy(h, &c.Task)
	if old := agentTooOld(e.v, h, c.live); old != nil && (b == nil || b.Kind != KindHas) {
		return nil, old
	}
	if no := e.uncheckable(h); no != nil && (b == nil || b.Kind == KindBusy && b.Frees != "") {
		return nil, no
	}
	if b == nil {
		b = cmp.Or(c.wait, e.onTrial(c.live, now))
	}
	return &c.Task, b
}

// Has reports whether a host needs nothing by its last report, even if it is offline or blocked now.
func (e *Terms) Has(h *inventory.HostStatus) bool {
	if h.Report.Boot == "" {
		return false
	}
	c := e.choiceFor(h)
	if c.block != nil {
		return c.block.Kind == KindHas
	}
	return c.act == nil && inventory.Enabled(h.Report.Live) == c.live || e.outgrown(c.act, h)
}

// choiceFor is what hosts of its kernel get, unless the target goes by more than that.
func (e *Terms) choiceFor(h *inventory.HostStatus) *choice {
	switch c := e.hostChoice(h); {
	case e.Rollout.Policy.Target.CVE:
		return e.remedy(h, c)
	case e.rules.forHost == nil || c.block != nil:
		return c
	default:
		return e.rules.forHost(e, h, c)
	}
}

// maxChoices is more kernels than a fleet runs: a host may say that it runs any.
const maxChoices = 1000

func (e *Terms) choice(id kernel.ID) *choice {
	c := e.choices[id]
	if c == nil {
		if len(e.choices) >= maxChoices {
			clear(e.choices)
		}
		c = choose(e.s, e.v, e.Rollout, id)
		e.choices[id] = c
	}
	return c
}

// onTrial says that one host tries a live patch that came too late for the rollout's waves.
func (e *Terms) onTrial(d bundle.Digest, now time.Time) *Blocker {
	until := e.s.Trials[d]
	if e.Rollout.Phase != rollout.PhaseComplete || !until.After(now) {
		return nil
	}
	b := Blocked(KindWave, "that host's soak is over", "bundle %s is new, and is being tested on one host first", d.Short()).WithCode(reason.BundleOnTrial)
	b.Until = until
	return b
}

// Halted says that the host observes, maybe only because everything was stopped.
func (e *Terms) Halted(h *inventory.HostStatus) bool {
	return e.braked && h.Mode == fleet.ModeAct && h.Report.Mode != fleet.ModeAct
}

// Quarantined says that the host is kept from everything.
func Quarantined(s *state.State, id fleet.HostID) *Blocker {
	h := s.Decided(id)
	if h == nil || h.Quarantine == nil {
		return nil
	}
	return Blocked(KindQuarantine, `you run "afloat host release `+string(id)+`"`, "quarantined since %s: %s",
		humanize.Time(h.Quarantine.Since.UTC()), h.Quarantine.Reason)
}

// bootsFirst is what the debt of a host says about the rollout.
func (e *Terms) bootsFirst(h *inventory.HostStatus) *Blocker {
	if e.Rollout.PaysDebt() {
		if x := e.s.Decided(h.ID); x == nil || x.Debt == nil {
			return Blocked(KindHas, "", "needs no reboot")
		}
	}
	if e.Rollout.Policy.Target.Action != policy.Live {
		return nil
	}
	if by := e.requires(h); by != nil {
		return Blocked(KindDebt, "rollout "+by.ID+" has rebooted the host", "needs a reboot into kernel %s first, as rollout %s requires", by.Policy.Target.Name, by.ID)
	}
	return nil
}

// requires is the rollout into whose kernel the host must boot before it takes
// live patches for its old one, nil for none.
func (e *Terms) requires(h *inventory.HostStatus) *rollout.Rollout {
	for _, r := range e.required {
		if k, name := h.Report.Kernel, r.Policy.Target.Name; r.Policy.Select.Matches(h.Labels) && !k.Named(name) && !e.kernels.newer(k, name) {
			return r
		}
	}
	return nil
}

// choose is what hosts of a kernel get from a rollout.
func choose(s *state.State, v *inventory.Inventory, r *rollout.Rollout, id kernel.ID) *choice {
	p := r.Policy
	if p.Target.Disrupts() {
		return chooseAction(s, r, p.Target, id)
	}
	digest, b := BundleOf(s, v, p, id)
	if b == nil {
		m := v.Catalog[digest].Manifest
		if b = bootFirst(s, v, m, id); b == nil && p.Target.Feed == "" { // a frozen bundle was known at the start
			b = tooUrgent(p.Target.Name, m, r.Reboot)
		}
	}
	if p.Target.CVE {
		return &choice{Task: Task{live: digest}, block: b, fault: v.CVEs.Case(cve.ID(p.Target.Name), id)}
	}
	if b != nil && (b.Kind == KindKernel || b.Kind == KindDebt) && p.Fallback == policy.FallbackReboot {
		if p.FallbackKernel == "" || !id.NewerThan(p.FallbackKernel) {
			return chooseAction(s, r, policy.Target{Action: policy.Kernel, Name: p.FallbackKernel}, id)
		}
		b.NoFallback = "fallbackKernel " + p.FallbackKernel + " would be a downgrade"
		b.Reason += "; " + b.NoFallback
	}
	return &choice{Task: Task{live: digest}, block: b}
}

// chooseAction is the order of a target that disrupts.
func chooseAction(s *state.State, r *rollout.Rollout, t policy.Target, id kernel.ID) *choice {
	if b, bad := s.TargetReverted(t); bad {
		return &choice{block: Blocked(KindBad, "you allow the target again with \"afloat bundle allow\", or start a rollout with another target", "%s was reverted by rollout %s: %s", t, b.Rollout, b.Reason).since(b.Rollout, b.At)}
	}
	if forKernel := rulesOf(t.Action).forKernel; forKernel != nil {
		return forKernel(r, t, id)
	}
	return order(t, t.Name, t.From)
}

// comesOff says that the host's live patch was reverted and has yet to come off:
// an action would keep it.
func comesOff(s *state.State, id fleet.HostID) *Blocker {
	h := s.Decided(id)
	if h == nil || h.Live == "" {
		return nil
	}
	bad, is := s.BadBundles[h.Live]
	if r := s.Rollout(bad.Rollout); !is || r == nil || r.Phase != rollout.PhaseReverting {
		return nil
	}
	return Blocked(KindBad, "the bundle is unloaded", "still runs bundle %s, which rollout %s is reverting", h.Live.Short(), bad.Rollout)
}

// sameBlock is what hosts have in common that another rollout has: what it says of
// them is made once, as it may be all of the fleet.
type sameBlock struct {
	by    *rollout.Rollout
	phase rollout.HostPhase
	has   *Task
	// archived is set if the rollout that took the host after this one began is no longer in the state.
	archived bool
}

// busy says whether another rollout has the host. What the host has counts by what
// it says now, not by what it was told.
func (e *Terms) busy(seen *inventory.HostStatus, o *Task) *Blocker {
	h, r := e.s.Decided(seen.ID), e.Rollout
	if h == nil || h.Rollout == r.ID {
		return nil
	}
	same := sameBlock{by: e.s.Rollout(h.Rollout)}
	same.archived = same.by == nil && o.act != nil && r.Policy.Target.Action != policy.Packages && e.s.Rollout(r.ID) != nil && h.Started.After(r.Started)
	if same.by != nil {
		if same.phase = same.by.HostPhase(h.Phase, h.Wave); same.phase == rollout.Soaking && same.by.Phase.Over() {
			same.phase = rollout.Done // a restart has no revert, and its wave never closes
		}
		if same.phase == rollout.Soaking && e.sharedWith(h, same.by) {
			same.phase = rollout.Done
		}
	}
	if e.owesStill(h) || e.feedTakes(h, same, o) {
		return nil
	}
	if e.rebootedOnTheSide(h, same.by) {
		if r.Policy.Target.Name == "" {
			return Blocked(KindHas, "", "has rebooted since this rollout began")
		}
		if !slices.ContainsFunc(h.Earlier, func(a state.Admission) bool { return a.Rollout == r.ID }) {
			return nil // it still runs the old kernel
		}
	}
	if o.act != nil && same.by != nil && h.ActedFor(r) && e.s.Newer(r, same.by) {
		switch {
		case same.by.Policy.Target.Freezes(): // see state.Reclaim
			return Blocked(KindHas, "", "was done before rollout %s took it back to revert its change", same.by.ID)
		case r.Policy.Target.Action != policy.Packages: // see onlyOvertaken and actionOvertaken
			return Blocked(KindHas, "", "was done before the older rollout %s took it", same.by.ID)
		}
	}
	if b, decided := e.actionOvertaken(h, same, o.act); decided {
		return b
	}
	free := o.act == nil && (same.by == nil || e.s.WentBack(h) && e.s.Newer(same.by, r))
	switch {
	case same.by == nil && o.act == nil && e.older(o.live, h):
		return Blocked(KindHas, "you start a new rollout", "runs bundle %s, which this server did not apply and which may be newer", h.Live.Short())
	case same.by == nil && o.act == nil && h.Live == o.live:
		return nil // that it has it is its own word, and no rollout has watched it
	case o.act == nil && h.Live == o.live && same.by.Phase == rollout.PhaseAborted && e.s.OnTrial(h) && e.s.Newer(r, same.by):
		return nil // the rollout that gave it was ended before its soak was
	case same.by != nil && e.alreadyHas(h, o):
		why := ""
		if o.act == nil {
			why = h.LostPatch(seen.Report)
		}
		if why != "" && free {
			return regains(r, seen, why)
		}
		if why == "" {
			same.has = o
		}
	case free && h.Live == "", o.act == nil && e.onlyOvertaken(h, same):
		return nil
	case o.act == nil && same.by != nil && r.Phase == rollout.PhaseComplete && e.s.Newer(r, same.by) && !same.phase.Acting() && same.phase != rollout.Soaking:
		// An older rollout took the host late. That does not undo the live patch of a newer one.
		if by := e.s.PatchedBy(h, h.Live); by != nil && e.s.Newer(by, r) && e.s.Reverted(h.Live).Rollout == "" {
			same.by, same.phase = by, rollout.Done
		}
	}
	b, known := e.same[same]
	if !known {
		b = takenBy(e.s, r, same)
		e.same[same] = b
	}
	return b
}

// onlyOvertaken reports whether a newer rollout that chooses no live patch, such as the weekly updates, has
// reached a host before this one. That does not replace the live patch, so the host still gets it.
func (e *Terms) onlyOvertaken(h *state.Host, same sameBlock) bool {
	r := e.Rollout
	if same.by == nil || same.phase != rollout.Done && same.phase != rollout.Waiting || same.by.Policy.Target.LivePatches() || !e.s.Newer(same.by, r) {
		return false
	}
	if f := e.failedChecks(h); !h.NeverAdmittedBy(r) && (f == nil || f.Rollout != r.ID) {
		return false
	}
	by := e.s.PatchedBy(h, h.Live)
	return h.Live == "" || by != nil && e.s.Newer(r, by)
}

// owesStill says that a host owes its boot since before the rollout of reboots began: the
// next live patch, which has taken it since, does not pay for that.
func (e *Terms) owesStill(h *state.Host) bool {
	by := e.s.Rollout(h.Rollout)
	return e.Rollout.PaysDebt() && (by == nil || !by.PaysDebt()) && h.Debt != nil && !h.Debt.Since.After(e.Rollout.Started) && !e.s.UnderWay(h)
}

// rebootedOnTheSide reports whether a host has rebooted during a rollout of reboot debt, and was
// last taken by a rollout that chose neither its kernel nor its live patch.
func (e *Terms) rebootedOnTheSide(h *state.Host, by *rollout.Rollout) bool {
	if e.Rollout.Of == "" || by == nil || h.Debt == nil || e.s.UnderWay(h) {
		return false
	}
	return by.Policy.Target.Action != policy.Kernel && !by.Policy.Target.LivePatches() && h.Debt.Since.After(e.Rollout.Started)
}

// older says that a host runs something else than what the rollout brings, by its own word,
// and that may be the newer one: a server that was restored knows only what was before.
func (e *Terms) older(brings bundle.Digest, h *state.Host) bool {
	if h.Live == "" || h.Live == brings || e.s.Reverted(h.Live).Rollout != "" || !e.Rollout.Started.Before(h.Since) {
		return false
	}
	has, known := e.v.Catalog[h.Live]
	return !known || !has.Manifest.Created.Before(e.v.Catalog[brings].Manifest.Created)
}

// alreadyHas says that the host got the same from another rollout. A restart or a boot
// of the same kernel is never had: it is wanted again.
func (e *Terms) alreadyHas(h *state.Host, o *Task) bool {
	if o.act == nil {
		return h.Live == o.live
	}
	return e.rules.byLastOrder && h.Act != nil && !h.Act.CalledOff && h.Act.Action == o.act.Action && h.Act.Name == o.act.Name
}

// regains says what keeps a rollout from giving a host once more what it brought
// and the host has lost, nil for nothing. Where the host crashed with it, or its
// owner took it off, a person decides.
func regains(r *rollout.Rollout, seen *inventory.HostStatus, why string) *Blocker {
	switch {
	case seen.Report.Phase != wire.PhaseFailed:
		return Blocked(KindFailed, "you start a new rollout", "%s", why)
	case r.CrashedHost(seen.ID):
		return Blocked(KindFailed, "you start a new rollout", "lost the patch after a crash: %s", why)
	}
	return nil
}

// takenBy says what keeps a rollout from hosts that another has, nil for nothing.
func takenBy(s *state.State, r *rollout.Rollout, x sameBlock) *Blocker {
	switch {
	case x.archived:
		return Blocked(KindBusy, "", "taken over by a newer rollout, which is archived")
	case x.by == nil:
	case x.phase.Acting() || x.phase == rollout.Soaking:
		return Blocked(KindBusy, "the host is done in rollout "+x.by.ID, "%s in rollout %s", x.by.Label(x.phase), x.by.ID)
	case x.has != nil:
		return Blocked(KindHas, "", "already has %s from rollout %s", x.has, x.by.ID)
	case r.Policy.Target.Action == policy.Packages: // updates add up, so the host returns for those that it still lacks
	case s.Newer(x.by, r) && s.Rollout(r.ID) != nil: // a draft would be the newest
		return Blocked(KindBusy, "", "taken over by the newer rollout %s", x.by.ID)
	}
	return nil
}

func (o *Task) String() string {
	if o.act == nil {
		return "bundle " + o.live.Short()
	}
	return o.act.String()
}

// Disrupts reports whether the task may take a host out of rotation.
func (o *Task) Disrupts() bool { return o.Does().Kind().Drain != wire.DrainNever }

// Admission is the move of a host that starts.
func (o *Task) Admission(r *rollout.Rollout, w int, h *state.Host) state.Move {
	m := state.Move{Rollout: r.ID, Wave: w, To: rollout.Admitted, Live: o.live, Act: o.act, Trial: o.trial, Carry: o.carry}
	if o.keep && h != nil {
		m.Live = h.Live
	}
	return m
}
