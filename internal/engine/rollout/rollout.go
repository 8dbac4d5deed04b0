package rollout

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// ErrIllegal says that an event cannot happen in this state. It is a bug or a
// damaged log, never a person's mistake.
var ErrIllegal = errors.New("event is invalid in this state")

// Rollout is one rollout as its events have made it. Only Step changes it.
type Rollout struct {
	ID     string `json:"id"`
	By     string `json:"by"`
	Source string `json:"source"` // the policy as written
	// Person is who that is, and Most how many hosts it may concern until another one has let it go
	// on, 0 for any.
	Person string `json:"person,omitempty"`
	Most   int    `json:"most,omitempty"`
	// Revision is that of the stored policy, if this run of it started without an approval.
	Revision string `json:"revision,omitempty"`
	// Limited is set if a key that is limited to some hosts started it, or stored its policy.
	Limited bool   `json:"limited,omitempty"`
	Origin  Origin `json:"origin,omitempty"`
	// Reboot is how soon a reboot must follow, as the publisher of the target asks.
	// Policy includes it already.
	Reboot bundle.Reboot `json:"reboot,omitempty"`
	// Of is the live rollout whose reboots this one pays off, "" for none, and
	// Sample the hosts that boot first, or those of target.sample.
	Of      string         `json:"of,omitempty"`
	Sample  []fleet.HostID `json:"sample,omitempty"`
	Started time.Time      `json:"started"`
	Phase   Phase          `json:"phase"`
	// Reason is why the rollout is in its phase.
	Reason string    `json:"reason,omitempty"`
	Since  time.Time `json:"since"`
	// Stirred is when a host last got the target or crashed with it. The hard cap watches
	// its hosts for a while from then on.
	Stirred time.Time `json:"stirred,omitzero"`
	Hold    Hold      `json:"hold,omitzero"`
	// Freed is when a hold or pause last ended. No host had a permit before, so that the
	// time after which it counts as stuck begins here.
	Freed time.Time `json:"freed,omitzero"`
	// StoppedAt is when a hold or pause last began.
	StoppedAt time.Time `json:"stopped_at,omitzero"`
	// OverriddenRules may speak until the next wave opens: a person let the rollout go
	// on past them. Of the rules that count something, OverriddenAt has the count up to
	// which that holds.
	OverriddenRules []gate.Rule       `json:"waved,omitempty"`
	OverriddenAt    map[gate.Rule]int `json:"waved_at,omitempty"`
	// StoppedBy is the rule that paused or reverted it, "" where a person did.
	StoppedBy gate.Rule `json:"paused_by,omitempty"`
	// StoredCode is the Code of the change that caused the current hold or phase. Use Code to read it.
	StoredCode reason.Code `json:"code,omitempty"`
	Waves      []Wave      `json:"waves"`
	// Bundles are the live patches that hosts were told to load.
	Bundles []bundle.Digest `json:"bundles,omitempty"`

	// Sets and Kernels are the versions that were frozen at the start: see state.Command.
	Sets    []packages.Set    `json:"sets,omitempty"`
	Kernels map[string]string `json:"kernels,omitempty"`
	// Substituted is set if Sets has versions of another shard in place of newer offers.
	Substituted bool `json:"substituted,omitempty"`
	// Remembered is set if hosts keep their admissions by this rollout until it is archived.
	Remembered bool `json:"remembered,omitempty"`
	// Booted are the kernels that hosts were ordered to boot.
	Booted []string `json:"booted,omitempty"`
	// Downgrades are the newer kernels that selected hosts ran when a rollout of a named kernel started.
	// It takes no host away from any other newer kernel.
	Downgrades []string `json:"downgrades,omitempty"`
	// Feed is what a rollout of a feed policy does. Policy includes it already.
	Feed *policy.Run `json:"feed,omitempty"`
	// UsedSets maps the digests of the sets that hosts were ordered to install to their index in Sets.
	UsedSets map[string]int `json:"used_sets,omitempty"`
	// Carried are updates that earlier rollouts of the policy have proven, and that late hosts needed.
	Carried []packages.Set `json:"carried,omitempty"`
	// Canaries are the hosts that are testing updates now, and Tested is when the last one passed.
	Canaries []Canary  `json:"canaries,omitempty"`
	Tested   time.Time `json:"tested,omitzero"`
	// Missed counts the canaries that could not install an update.
	Missed map[packages.Release]int `json:"missed,omitempty"`
	// Withdrawn are the updates that an operator has reverted by name.
	Withdrawn []packages.Release `json:"withdrawn,omitempty"`
	Undo      NamedUndo          `json:"undo,omitzero"`
	Back      Back               `json:"back,omitzero"`
	Repair    Repair             `json:"repair,omitzero"`
	// FormerStarts are its recent starts of hosts that have left it or the fleet since.
	FormerStarts []time.Time `json:"former_starts,omitempty"`
	// Limits is the text of the stored policy whose limits have replaced those of Source, or "".
	Limits string `json:"limits,omitempty"`
	// Undoing are the hosts that wait to undo updates although the rollout is not reverting: their
	// whole set if the value is true, or else the withdrawn updates.
	Undoing  map[fleet.HostID]bool `json:"undoing,omitempty"`
	Findings []Finding             `json:"findings,omitempty"`
	// Troubles counts the lasting symptoms that hosts have reported, and Inquiries are the open questions about them.
	Troubles  int       `json:"troubles,omitempty"`
	Inquiries []Inquiry `json:"inquiries,omitempty"`
	// Hints are what hosts have read from their logs and jobs after its updates, oldest first.
	Hints []Hint `json:"hints,omitempty"`
	// Seen is what was seen to work after its updates.
	Seen Seen `json:"seen,omitzero"`
	// Recovered are the released agents whose symptom has ended by itself.
	Recovered map[fleet.HostID]bool `json:"recovered,omitempty"`
	// Cured is when an undo last ended such a symptom.
	Cured time.Time `json:"cured,omitzero"`
	Retry Retry     `json:"retry,omitzero"`
	// Unhealthy are the hosts that failed their health checks and cannot name a culprit, oldest first.
	Unhealthy []gate.Failure `json:"unhealthy,omitempty"`
	// Down are the hosts that the change has left broken, oldest first.
	Down []gate.Failure `json:"down,omitempty"`
	// DownByRevert are those of them that ran the change well, and broke when it was reverted.
	DownByRevert []fleet.HostID `json:"down_by_revert,omitempty"`
	// Services is what its orders have restarted and left. Retried has the units that are counted for each host that may try again.
	Services Services                  `json:"services,omitzero"`
	Retried  map[fleet.HostID][]string `json:"retried,omitempty"`

	Exposure gate.Exposure `json:"exposure"`
	Evidence gate.Evidence `json:"evidence"`
	Filter   gate.Filter   `json:"filter"`
	// Boots are the boots that nobody explained, on either side.
	Boots gate.Boots `json:"boots,omitzero"`
	// Reboots are those of hosts with the target that their owners booted.
	Reboots gate.Reboots `json:"reboots,omitzero"`
	// Crashed are the counted crashes on hosts with the target, oldest first: one of each
	// host since the last that a person let pass.
	Crashed []gate.Crash `json:"crashed,omitempty"`
	// Pardoned is how many of Crashed, from the first on, a person has let pass.
	Pardoned int `json:"pardoned,omitempty"`
	// Passed says in a sentence what the last resume let pass, "" for nothing.
	Passed string `json:"passed,omitempty"`
	// Failure is what the last host that failed could not do.
	Failure gate.Failure `json:"failure,omitzero"`
	// Signatures of crashes on either side.
	Signatures []gate.Signature `json:"signatures,omitempty"`
	// Scope is nil until the rollout is aborted or reverts, and if an older server ended it.
	Scope *Scope `json:"scope,omitempty"`
	// Result is nil until the rollout has finished, and Revert until a revert after that has.
	Result *Result `json:"result,omitempty"`
	Revert *Result `json:"revert,omitempty"`

	Policy *policy.Policy `json:"-"`
}

// Wave is one wave as its events have made it.
type Wave struct {
	Name   string    `json:"name"`
	Opened time.Time `json:"opened,omitzero"`
	// Soaking is since when all its hosts have settled; zero before that, and again
	// when another host is admitted.
	Soaking  time.Time `json:"soaking,omitzero"`
	Promoted time.Time `json:"promoted,omitzero"` // see SoakEnd
	Closed   time.Time `json:"closed,omitzero"`
	// Verdict and Why are what the gate said at its end.
	Verdict gate.Level `json:"verdict,omitempty"`
	Why     string     `json:"why,omitempty"`
	// Compared is zero until it has passed, and if an older server ended it.
	Compared gate.Compared `json:"compared,omitzero"`
	// Hosts counts its hosts by phase. Done is never in it: a host that soaks is done
	// when its wave is over, which Count knows.
	Hosts map[HostPhase]int `json:"hosts,omitempty"`
	// Late is how many hosts failed after the wave was over. A person who lets the
	// rollout go on past that sets it to 0.
	Late int `json:"late,omitempty"`
	// Gone is how many count as failed only because they are no longer enrolled.
	Gone int `json:"gone,omitempty"`
}

// New is a rollout that has just been started.
func New(id, by, source string, p *policy.Policy, at time.Time) *Rollout {
	r := &Rollout{ID: id, By: by, Source: source, Started: at, Since: at, Phase: PhaseRunning, Policy: p}
	r.Exposure.Seen, r.Boots.Since = at, at.Unix()
	if r.Feed = p.Run; r.Feed != nil {
		r.Sample = r.Feed.Sample
	}
	for _, w := range p.Waves {
		r.Waves = append(r.Waves, Wave{Name: w.Name})
	}
	return r
}

// RebootRollout is the rollout of the reboots that r owes.
func (r *Rollout) RebootRollout(id string, sample []fleet.HostID, at time.Time) *Rollout {
	out := New(id, "the reboot debt of rollout "+r.ID, r.Source, r.Policy.RebootPolicy(), at)
	out.Of, out.Sample, out.Reboot = r.ID, sample, r.Reboot
	out.Origin, out.Limited, out.Limits = r.Origin, r.Limited, r.Limits
	return out
}

// Restore makes a rollout that came out of a snapshot whole again.
func (r *Rollout) Restore(shelf policy.Shelf) error {
	p, err := shelf.Reread([]byte(r.Source))
	if err != nil {
		return fmt.Errorf("restore rollout %s: %w", r.ID, err)
	}
	if r.Reboot != "" {
		p = p.Prompt()
	}
	if p = p.ForRun(r.Feed); r.Of != "" {
		p = p.RebootPolicy()
	}
	if len(p.Waves) != len(r.Waves) {
		return fmt.Errorf("restore rollout %s: %d waves, the policy has %d", r.ID, len(r.Waves), len(p.Waves))
	}
	r.Policy = p
	if r.Limits == "" {
		return nil
	}
	return r.TakeLimits(r.Limits)
}

// TakeLimits gives the rollout and its revert the limits of a later text of its stored policy.
func (r *Rollout) TakeLimits(text string) error {
	edited, err := policy.ReadStored(text)
	if err != nil {
		return fmt.Errorf("read the edited limits of rollout %s: %w", r.ID, err)
	}
	r.Limits, r.Policy = text, r.Policy.WithLimitsOf(edited)
	return nil
}

// WatchedUntil is when the hard cap stops watching the hosts of the last wave; the zero
// time if the rollout is not complete. Invariant: no rollout is retired before.
func (r *Rollout) WatchedUntil() time.Time {
	if r.Phase != PhaseComplete {
		return time.Time{}
	}
	return r.Since.Add(r.Policy.Gate.Crashes.Cap.Within)
}

// Current is the index of the open wave, or len(Waves) when all are over, and
// whether it has been opened.
func (r *Rollout) Current() (i int, opened bool) {
	for i, w := range r.Waves {
		if w.Closed.IsZero() {
			return i, !w.Opened.IsZero()
		}
	}
	return len(r.Waves), false
}

// Over says that wave i is over.
func (r *Rollout) Over(i int) bool {
	return i >= 0 && i < len(r.Waves) && !r.Waves[i].Closed.IsZero()
}

// HostPhase is the phase of a host of wave i whose stored phase is p: hosts
// become done together with their wave, or when the rollout is aborted.
func (r *Rollout) HostPhase(p HostPhase, i int) HostPhase {
	if p == Soaking && r.soaked(i) {
		return Done
	}
	return p
}

// AdmissionClosed says that wave i soaks and admits no more hosts: each would begin
// its soak anew, and a later wave can take them. So can the complete rollout of a feed,
// which must end although hosts keep arriving from reboots.
func (r *Rollout) AdmissionClosed(i int) bool {
	w := r.Waves[i]
	return !w.Soaking.IsZero() && w.Closed.IsZero() && r.Policy.Waves[i].Select == nil &&
		(r.Policy.Target.Feed != "" || slices.ContainsFunc(r.Policy.Waves[i+1:], func(w policy.Wave) bool { return w.Select == nil }))
}

// soaked says that the hosts of wave i that have the target are done.
func (r *Rollout) soaked(i int) bool { return r.Over(i) || r.Phase == PhaseAborted }

// Count is how many hosts are in the phase, over all waves.
func (r *Rollout) Count(p HostPhase) int {
	n := 0
	for i := range r.Waves {
		n += r.CountIn(i, p)
	}
	return n
}

// CountIn is how many hosts of wave i are in the phase.
func (r *Rollout) CountIn(i int, p HostPhase) int {
	w := r.Waves[i]
	switch {
	case p == Done && r.soaked(i):
		return w.Hosts[Soaking]
	case p == Done, p == Soaking && r.soaked(i):
		return 0
	}
	return w.Hosts[p]
}

// Taken is how many hosts of wave i were ever admitted.
func (r *Rollout) Taken(i int) int {
	n := 0
	for _, c := range r.Waves[i].Hosts {
		n += c
	}
	return n
}

// TakenAny says that any host was ever admitted.
func (r *Rollout) TakenAny() bool {
	return slices.ContainsFunc(r.Waves, func(w Wave) bool { return len(w.Hosts) > 0 })
}

// ActingIn is how many hosts of wave i are on their way.
func (r *Rollout) ActingIn(i int) int {
	n := 0
	for p, c := range r.Waves[i].Hosts {
		if p.Acting() {
			n += c
		}
	}
	return n
}

// AnyActing says that hosts of the rollout are on their way.
func (r *Rollout) AnyActing() bool {
	for i := range r.Waves {
		if r.ActingIn(i) > 0 {
			return true
		}
	}
	return false
}

// Move is a group of hosts of one wave that go from one phase to another.
type Move struct {
	Wave     int
	From, To HostPhase
	N        int
	At       time.Time
	// Applied is when the hosts got the target, where they lose it.
	Applied time.Time
	// Live is the bundle of an admission.
	Live bundle.Digest
	// Gone: the hosts count as failed because they are no longer enrolled.
	Gone bool
}

// Step moves hosts.
func (r *Rollout) Step(m Move) error {
	if m.Wave < 0 || m.Wave >= len(r.Waves) {
		return fmt.Errorf("move hosts of rollout %s: wave %d of %d: %w", r.ID, m.Wave, len(r.Waves), ErrIllegal)
	}
	if !CanMove(m.From, m.To) {
		return fmt.Errorf("move hosts of rollout %s from %s to %s: %w", r.ID, m.From, m.To, ErrIllegal)
	}
	w := &r.Waves[m.Wave]
	if w.Hosts == nil {
		w.Hosts = map[HostPhase]int{}
	}
	stored := func(p HostPhase) HostPhase {
		if p == Done {
			return Soaking
		}
		return p
	}
	from, to := stored(m.From), stored(m.To)
	if m.From != Waiting {
		if w.Hosts[from] < m.N {
			return fmt.Errorf("move %d hosts of rollout %s from %s, which has %d: %w", m.N, r.ID, m.From, w.Hosts[from], ErrIllegal)
		}
		if w.Hosts[from] -= m.N; w.Hosts[from] == 0 {
			delete(w.Hosts, from)
		}
	}
	if m.To != Waiting {
		w.Hosts[to] += m.N
	}
	if w.Closed.IsZero() && (m.To == Admitted || m.To == Waiting) {
		w.Soaking = time.Time{} // the soak begins anew, so that this host soaks as long as the others
	}
	w.countLateFailures(m)
	r.expose(m)
	return nil
}

// Leave takes a host out of the counts of its wave, because another rollout has it
// now. It does nothing for a host that is not counted there, or was reverted.
func (r *Rollout) Leave(m Move) {
	if m.To = Failed; m.From == Failed || r.Step(m) == nil {
		m.From, m.To = Failed, Waiting
		_ = r.Step(m) // illegal only where there is none
	}
	if w := &r.Waves[m.Wave]; w.Closed.IsZero() && r.Taken(m.Wave) == 0 {
		w.Soaking = time.Time{} // nobody is left in it to serve the soak
	}
}

// Return takes back what is still counted of a host that another rollout took from
// wave i while it was in the given phase. The host is about to be admitted again, and
// would count twice.
func (r *Rollout) Return(i int, left HostPhase) {
	if i < len(r.Waves) && r.Waves[i].Hosts[left] > 0 {
		if r.Waves[i].Hosts[left]--; r.Waves[i].Hosts[left] == 0 {
			delete(r.Waves[i].Hosts, left)
		}
	}
}

// countLateFailures keeps count of the hosts that failed after the wave was over, and
// of those that count as failed only because they are enrolled no more.
func (w *Wave) countLateFailures(m Move) {
	switch {
	case m.Gone:
		w.Gone += m.N
	case w.Closed.IsZero():
	case m.To == Failed && m.From.Acting() && m.From != Reverting:
		w.Late += m.N
	case m.From == Failed && m.To == Waiting:
		w.Late = max(0, w.Late-m.N)
	}
}

func (r *Rollout) expose(m Move) {
	switch {
	case m.To.Exposed() && !m.From.Exposed():
		r.Exposure.Add(m.N, m.At)
		if m.From == Reverting { // they have undone some of their updates, and were counted before
			r.Exposure.Exposed -= m.N
		}
		r.Stirred = m.At
	case m.From.Exposed() && !m.To.Exposed():
		r.Exposure.Remove(m.N, m.Applied)
	}
	if m.Live != "" && !slices.Contains(r.Bundles, m.Live) {
		r.Bundles = append(r.Bundles, m.Live)
	}
}

// Advance counts the exposure up to at.
func (r *Rollout) Advance(at time.Time) { r.lived(&r.Evidence, &r.Exposure, at) }

// lived adds to the evidence what the hosts with the target have lived through until then.
func (r *Rollout) lived(e *gate.Evidence, x *gate.Exposure, until time.Time) {
	apply, steady := x.Advance(until, gate.ApplyWindow)
	e.Expose(gate.BaselineOf(r.Policy.Gate.Crashes), apply, steady)
}

// Facts are what the gate judges at the given time.
func (r *Rollout) Facts(now time.Time) gate.Facts {
	limit := r.Policy.Gate.Crashes.Cap.Within
	f := gate.Facts{Exposed: r.Exposure.Exposed, HoursWithin: r.Exposure.Within(now, limit), Signatures: r.Signatures, Boots: &r.Boots, Reboots: r.Reboots}
	for _, c := range r.Crashed[r.Pardoned:] {
		if c.After <= limit && !slices.Contains(f.Crashed, c.Host) {
			if f.Crashed = append(f.Crashed, c.Host); len(f.Crashed) == 1 {
				f.After = c.After
			}
			f.Words = cmp.Or(f.Words, c.Words())
		}
	}
	f.FailedWave, f.Failed, f.Allowed = r.failures()
	f.Failure, f.Action = r.Failure, r.Policy.Target.Disrupts()
	if accepted := r.OverriddenAt[gate.RuleUnhealthy]; accepted < len(r.Unhealthy) {
		f.Unhealthy, f.Updated = r.Unhealthy[accepted:], r.updated()
	}
	f.Down, f.DownByRevert = r.UnacceptedDown(), r.DownByRevert
	// A host may crash while it loads the patch, before it counts as exposed.
	f.Exposed = max(f.Exposed, len(f.Crashed))
	if f.Exposed > 0 {
		e, exposure := r.Evidence, r.Exposure
		r.lived(&e, &exposure, now)
		f.Evidence, f.Hours = &e, e.Apply.Hours+e.Steady.Hours
	}
	return f
}

// failures is how many hosts of the open wave have failed and how many may. If those
// are not too many, but the late failures of an earlier wave are, it is these.
func (r *Rollout) failures() (wave string, failed, allowed int) {
	current, opened := r.Current()
	if opened {
		wave = r.Waves[current].Name
		failed, allowed = max(0, r.CountIn(current, Failed)-r.Waves[current].Gone), r.Policy.Waves[current].Failures.Of0(r.Taken(current))
	}
	for i := range r.Waves[:current] {
		if may := r.Policy.Waves[i].Failures.Of0(r.Taken(i)); failed <= allowed && r.Waves[i].Late > may {
			return r.Waves[i].Name, r.Waves[i].Late, may
		}
	}
	return wave, failed, allowed
}

// WaveEvent opens, soaks or closes a wave.
type WaveEvent struct {
	Wave    int        `json:"wave"`
	What    WaveWhat   `json:"what"`
	Verdict gate.Level `json:"verdict,omitempty"`
	Why     string     `json:"why,omitempty"`
	// Compared is set when a wave closes after its soak.
	Compared gate.Compared `json:"compared,omitzero"`
}

// WaveWhat is what happens to a wave.
type WaveWhat string

const (
	WaveOpens  WaveWhat = "opens"
	WaveSoaks  WaveWhat = "soaks"
	WaveCloses WaveWhat = "closes"
)

// StepWave applies a wave event. Waves go in order: never two are open.
func (r *Rollout) StepWave(e WaveEvent, at time.Time) error {
	current, opened := r.Current()
	if e.Wave != current || e.Wave >= len(r.Waves) || opened == (e.What == WaveOpens) {
		return fmt.Errorf("wave %d of rollout %s %s while wave %d is open (%v): %w", e.Wave, r.ID, e.What, current, opened, ErrIllegal)
	}
	w := &r.Waves[e.Wave]
	switch e.What {
	case WaveOpens:
		w.Opened, r.OverriddenRules = at, nil
	case WaveSoaks:
		w.Soaking = at
	case WaveCloses:
		w.Closed, w.Verdict, w.Why, w.Compared = at, e.Verdict, e.Why, e.Compared
	default:
		return fmt.Errorf("wave %d of rollout %s %q: %w", e.Wave, r.ID, e.What, ErrIllegal)
	}
	return nil
}

// Change is a new phase or hold of the rollout itself.
type Change struct {
	Phase  Phase  `json:"phase"`
	Reason string `json:"reason,omitempty"`
	// Hold is the new hold, zero to release. It counts only while Phase stays.
	Hold Hold `json:"hold,omitzero"`
	// OverriddenRules are those that a person lets the rollout go on past.
	OverriddenRules []gate.Rule `json:"waved,omitempty"`
	// By is the rule that pauses or reverts the rollout, "" where a person does.
	By gate.Rule `json:"by_rule,omitempty"`
	// Code is set only if the stored rule name does not identify the cause: see WithCode.
	Code reason.Code `json:"code,omitempty"`
}

// StepPhase applies a change.
func (r *Rollout) StepPhase(c Change, at time.Time) error {
	for _, rule := range c.OverriddenRules {
		r.waive(rule, at)
	}
	if r.Hold.Rule != "" && c.Hold.Rule == "" || r.Phase == PhasePaused && c.Phase != PhasePaused {
		r.Freed = at
	}
	if stops := c.Phase == PhasePaused || c.Hold.Rule != ""; stops && !r.Stopped() {
		r.StoppedAt = at
	}
	if c.Phase == r.Phase {
		if r.Hold = c.Hold; r.Phase.Open() {
			r.StoredCode = c.Code
		}
		return nil
	}
	if !r.Phase.CanGo(c.Phase) {
		return fmt.Errorf("rollout %s from %s to %s: %w", r.ID, r.Phase, c.Phase, ErrIllegal)
	}
	if c.Phase == PhaseComplete {
		r.OverriddenRules = nil // it was about the hosts of the last wave
	}
	if c.Phase == PhaseReverting {
		r.Back = Back{}
	}
	r.Phase, r.Reason, r.Since, r.Hold = c.Phase, c.Reason, at, Hold{}
	if c.Phase != PhaseReverted { // that ends what began with the rule
		r.StoppedBy, r.StoredCode = c.By, c.Code
	}
	return nil
}

// CrashedHost says whether the host has a counted crash in this rollout.
func (r *Rollout) CrashedHost(id fleet.HostID) bool {
	return slices.ContainsFunc(r.Crashed, func(c gate.Crash) bool { return c.Host == id })
}

// maxBooted keeps hosts that invent releases from filling the state.
const maxBooted = 256

// NoteKernel records that a host was ordered to boot a kernel.
func (r *Rollout) NoteKernel(name string) {
	if !slices.Contains(r.Booted, name) && len(r.Booted) < maxBooted {
		r.Booted = append(slices.Clip(r.Booted), name)
	}
}
