package eligible

import (
	"cmp"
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
	// suspects and deferred are those of state.Move. For first, see FirstOfGroup.
	suspects        []packages.Release
	deferred, first bool
	// inGroup is the result of GroupTrials.
	inGroup []packages.Release
	// releases are the updates of set, which names only binary packages.
	releases []packages.Release
	probe    bool
}

// Terms say which hosts may get what from one rollout.
type Terms struct {
	s       *state.State
	v       *inventory.Inventory
	Rollout *rollout.Rollout
	rules   *kindRules
	// required are the rollouts of kernels that hosts must boot.
	required []*rollout.Rollout
	// stopped is State.StoppedChanges, and newer State.NewerTargets.
	stopped, newer []*rollout.Rollout
	// braked: everything was stopped, so hosts may observe because of that.
	braked  bool
	choices map[kernel.ID]*choice
	kernels comparisons
	// blockers are shared by all hosts with the same cause, which may be the whole fleet.
	blockers map[sharedCause]*Blocker
	updates  *updateTerms // nil until a package rollout needs it
	// restarts caches the results of needsRestart.
	restarts map[*wire.Services]bool
	made     time.Time
}

// choice is what hosts of one kernel get, or why they get nothing.
type choice struct {
	Task
	block *Blocker
	// wait is a blocker that counts only if no other does.
	wait  *Blocker
	fault cve.Case // of a target that is a CVE, or a shield for one
}

// NewTerms are those of a rollout as long as the catalog stays as it is, and no
// target is reverted or let back.
func NewTerms(s *state.State, v *inventory.Inventory, r *rollout.Rollout, now time.Time) *Terms {
	return &Terms{s: s, v: v, Rollout: r, made: now, rules: rulesOf(r.Policy.Target.Action), required: s.RequireBoot(), stopped: s.StoppedChanges(), newer: s.NewerTargets(r), braked: v.Braked(now), choices: map[kernel.ID]*choice{}, kernels: comparisons{}, blockers: map[sharedCause]*Blocker{}}
}

// Offer says what the host would get from the rollout, or what about the host
// itself is in the way.
func (e *Terms) Offer(h *inventory.HostStatus, now time.Time) (*Task, *Blocker) {
	if OutsideSample(e.Rollout, h.ID) {
		return nil, has(e.outsideSubset(h)).block
	}
	if by := e.Rollout.Policy.Fix.SparedBy(h.Labels); by != "" {
		return nil, has("is left to policy " + by + ", whose safeguards this fix lacks").block
	}
	if b := Paused(h); b != nil {
		if !inventory.Quiet(e.Rollout, h, now) && e.Has(h) {
			b = has("is paused, and needs no change").block
		}
		return nil, b
	}
	if h.Report.Boot == "" {
		return nil, Blocked(KindSilent, "the agent sends its first report", "has not reported yet")
	}
	if inventory.Quiet(e.Rollout, h, now) {
		return nil, Blocked(KindSilent, "the agent reconnects", "offline since %s", humanize.Time(h.Heard.UTC()))
	}
	if b := NotReady(h, &e.Rollout.Policy.Target, e.Halted(h)); b != nil {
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
		if b := cmp.Or(otherArch(&h.Report, &c.Task), failedCheck(&h.Report, c.act.Action)); b != nil {
			return nil, b
		}
	}
	b := e.admits(h, &c.Task, now)
	if old := agentTooOld(e.v, h, c.live); old != nil && (b == nil || b.Kind != KindHas) {
		return nil, old
	}
	if no := cmp.Or(e.uncheckable(h), e.unruly(&h.Report, &c.Task)); no != nil && (b == nil || b.AwaitsLease()) {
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
		if !e.owesReboot(e.s.Decided(h.ID)) {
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

// owesReboot reports whether the rollout pays the debt of a host, which may be nil. Debt that began
// after the rollout belongs to a newer live patch, or shows that the host has rebooted.
func (e *Terms) owesReboot(h *state.Host) bool {
	r := e.Rollout
	switch {
	case h == nil || h.Debt == nil:
		return false
	case !h.Debt.Since.After(r.Started):
		return true
	case e.s.NewerOwner(h, state.LivePart, r) != nil:
		return false
	}
	patch := e.s.Owner(h, state.LivePart)
	rebooted := patch.Rollout != "" && h.Debt.Since.Unix() > patch.Since.Unix()
	return !rebooted || r.Policy.Target.Name != ""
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
		c := chooseAction(s, r, p.Target, id)
		if shielded := r.Feed.ShieldedCVE(); shielded != "" {
			c.fault = v.CVEs.Case(shielded, id).BlockablePart()
		}
		return c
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
		return &choice{block: Blocked(KindBad, "you allow the change again with \"afloat unblock\", or start a rollout with another change", "%s was reverted by rollout %s: %s", t, b.Rollout, b.Reason).since(b.Rollout, b.At)}
	}
	if forKernel := rulesOf(t.Action).forKernel; forKernel != nil {
		return forKernel(r, t, id)
	}
	return order(t, t.Name, t.From)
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
	m := state.Move{Rollout: r.ID, Wave: w, To: rollout.Admitted, Live: o.live, Act: o.act, Trial: o.trial, Carry: o.carry, Suspects: o.suspects, Deferred: o.deferred}
	if o.keep && h != nil {
		m.Live = h.Live
	}
	return m
}
