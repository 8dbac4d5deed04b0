package state

import (
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Apply adds a record that the store has acknowledged, or one of its log. The
// error wraps rollout.ErrIllegal or tells of a gap; the State is then broken
// and must be rebuilt.
func (s *State) Apply(r Record) error {
	if err := r.CheckVersion(); err != nil {
		return err
	}
	if r.Seq != s.seq+1 {
		return fmt.Errorf("apply record %d: the previous record was %d", r.Seq, s.seq)
	}
	if err := s.apply(r); err != nil {
		return fmt.Errorf("apply record %d: %w", r.Seq, err)
	}
	s.blockAborted(r)
	s.seq, s.at = r.Seq, r.At
	return nil
}

// apply takes the parts of a record in their order: see Record.
func (s *State) apply(r Record) error {
	for _, x := range s.Rollouts() {
		if !s.Rests(x, r.At) || r.names(x.ID) {
			x.Advance(r.At)
		}
	}
	err := each(nil, r, r.Retires, s.applyRetire)
	if r.Command != nil {
		err = s.applyCommand(*r.Command, r)
	}
	err = each(err, r, r.Adopts, s.applyAdopt)
	err = each(err, r, r.Crashes, s.applyCrash)
	err = each(err, r, r.Successions, s.applySuccession)
	err = each(err, r, r.Owes, s.applyOwes)
	err = each(err, r, r.Covers, s.applyCovered)
	err = each(err, r, r.Drops, s.applyDrop)
	err = each(err, r, r.Fallbacks, s.applyFallback)
	err = each(err, r, r.Reclaims, s.applyReclaim)
	err = each(err, r, r.Acquittals, s.applyAcquittal)
	err = each(err, r, r.Updates, s.applyUpdateEvent)
	err = each(err, r, r.Forgets, s.applyForget)
	err = each(err, r, r.RebootRollouts, s.applyRebootRollout)
	err = each(err, r, r.Moves, s.applyMove)
	err = each(err, r, r.Waves, s.applyWave)
	err = each(err, r, r.Changes, s.applyChange)
	return each(err, r, r.Results, s.applyFinish)
}

func (s *State) applyFinish(f Finish, _ Record) error {
	return s.with(f.Rollout, func(r *rollout.Rollout) error { return r.Finish(f.Result) })
}

// each applies one kind of thing of a record, unless what came before has failed.
func each[T any](err error, r Record, things []T, apply func(T, Record) error) error {
	for i := 0; i < len(things) && err == nil; i++ {
		err = apply(things[i], r)
	}
	return err
}

// applyOwes notes a boot of a host, and whether its live patch is on again.
func (s *State) applyOwes(o Owes, r Record) error {
	h := s.host(o.Host)
	if !o.Due.IsZero() {
		h.Debt = &Debt{Since: r.At, Boot: o.Boot, Due: o.Due}
		return nil
	}
	s.returned(h, o, r)
	h.booted(o.Boot, o.Live, r.At)
	if o.Vendor && h.Debt != nil {
		h.Debt.Vendor = true
	}
	s.dropCarriedPatch(h, o.Live && !o.Vendor, r.Version)
	return nil
}

// applyDrop orders a host to run no live patch, and to go back to none.
func (s *State) applyDrop(id fleet.HostID, r Record) error {
	h := s.host(id)
	s.noteUnloaded(h, r)
	h.Generation++
	h.Live, h.Prev, h.Older = "", "", nil
	s.dropCarriedPatch(h, false, r.Version)
	return nil
}

func (s *State) applyMove(m Move, rec Record) error {
	return s.with(m.Rollout, func(r *rollout.Rollout) error {
		var order []cohort
		counts := map[cohort]int{}
		hosts := make([]*Host, len(m.Hosts))
		s.invalidated.hosts = slices.Grow(s.invalidated.hosts, len(hosts))
		for i, id := range m.Hosts { // a loop of its own lets the cache misses overlap
			hosts[i] = s.host(id)
		}
		for _, h := range hosts {
			c := s.cohort(r, h)
			if counts[c]++; counts[c] == 1 {
				order = append(order, c)
			}
		}
		for _, c := range order {
			step := rollout.Move{Wave: m.Wave, From: c.from, To: m.To, N: counts[c], At: rec.At, Applied: c.applied, Gone: m.Gone}
			if m.To == rollout.Admitted && m.Act == nil {
				step.Live = m.Live
				s.try(r, m.Live, rec.At)
			}
			if err := r.Step(step); err != nil {
				return err
			}
		}
		if m.To == rollout.Failed && len(m.Hosts) > 0 {
			r.Failure = gate.Failure{Host: m.Hosts[0], Reason: FirstLine(m.Reason)}
			if m.unhealthy(rec.Version) && r.NoteUnhealthy(m.Hosts, r.Failure.Reason) {
				r.Stirred = rec.At // the gate does not look at a rollout that rests
			}
		}
		if m.To == rollout.Admitted && m.Act != nil && m.Act.Pick != "" {
			s.noteAdmission(r, m)
		} else if m.To == rollout.Admitted && m.Act != nil {
			r.NoteOrder(m.Act.Packages.Set)
		}
		if m.To == rollout.Admitted && m.Act != nil && m.Act.BootsInto() {
			r.NoteKernel(m.Act.Name)
		}
		if m.Restarts != nil {
			noteRestarts(r, m, hosts)
		}
		if m.Seen != nil {
			r.Seen.Add(*m.Seen, len(hosts))
		}
		updates := updateMove{s: s, r: r, Move: m, at: rec.At, rec: rec}
		for n, h := range hosts {
			trial, act := s.onTrial(h), h.Act
			if h.Rollout != r.ID && s.rollouts[h.Rollout] != nil {
				s.rollouts[h.Rollout].Remember(h.Member(m.Hosts[n]))
			}
			s.carry(h, r)
			if m.To == rollout.Admitted {
				h.vacate(r)
			}
			h.move(r, m, rec, trial)
			if m.To == rollout.Admitted {
				s.trimAdmissions(h)
			}
			s.dropCarriedPatch(h, h.Kept == nil || h.Kept.Rollout != r.ID, rec.Version)
			s.took(h, m, rec.At)
			if rec.Version >= updatesVersion {
				updates.apply(m.Hosts[n], h, act)
			}
			if n < len(m.Boots) && !h.keepsDebt(r.Policy, m.Boots[n]) {
				h.settle(m.Boots[n], rec.At)
			}
		}
		s.noteFirmwareBoot(m.Firmware)
		s.prove(m.Booted, m.To == rollout.Soaking, len(m.Hosts))
		return nil
	})
}

// cohort is hosts of one move that come from the same place: one step of the rollout.
type cohort struct {
	from    rollout.HostPhase
	applied time.Time
}

// applyAdopt takes a host for what it says it is: out of whatever rollout had it.
func (s *State) applyAdopt(a Adopt, r Record) error {
	h := s.host(a.Host)
	if x := h.InstallOf(h.Rollout); a.Departed && x != nil && x.Pick != "" && r.Version >= verdictsVersion {
		h.Departed = new(*x)
	}
	s.leave(a.Host, h, r.At)
	if r.Version >= verdictsVersion { // the host is about to forget which rollout has started it
		s.keepStart(Disruption{Rollout: h.Rollout, At: h.Started}, r.At)
	}
	before := h.Prev
	if a.Live != h.Live {
		before, h.Older = "", nil
	}
	h.Generation, h.Live, h.Prev = a.Generation, a.Live, a.Live
	h.keepFallback(before, h.Live)
	h.Rollout, h.Phase, h.Reason = "", "", ""
	if a.Departed {
		h.Act = nil
	}
	if r.Version > 3 {
		h.Since = r.At
	}
	s.dropCarriedPatch(h, true, r.Version)
	return nil
}

// leave takes a host out of the counts of its rollout.
func (s *State) leave(id fleet.HostID, h *Host, at time.Time) {
	if x := s.rollouts[h.Rollout]; x != nil {
		c := s.cohort(x, h)
		x.Remove(h.Member(id), rollout.Move{Wave: h.Wave, From: c.from, N: 1, At: at, Applied: c.applied})
		h.dropInstall(x.ID)
		dropUndo(x, id)
	}
}

// applyForget lets go of a host, so that a fleet whose machines come and go does not
// leave all that it ever had.
func (s *State) applyForget(id fleet.HostID, r Record) error {
	if h := s.hosts[id]; h != nil {
		s.leave(id, h, r.At)
		s.keepStarts(h, r.At)
		h.Before, h.FailedChecks = nil, nil
		s.dropCarriedPatch(h, false, r.Version)
		s.clearAside(id, h)
		s.setTrouble(id, h, nil)
		for _, x := range h.Installs {
			dropUndo(s.rollouts[x.Rollout], id)
		}
		delete(s.hosts, id)
	}
	for _, t := range s.Tracked {
		delete(t.Hosts, id)
	}
	return nil
}

// applyWave steps a wave. When it is over, the other rollouts hear of its hosts: until
// then they were busy. To its own they are taken before and after; its batch looks for itself.
func (s *State) applyWave(w WaveEvent, rec Record) error {
	err := s.with(w.Rollout, func(r *rollout.Rollout) error { return r.StepWave(w.WaveEvent, rec.At) })
	if err == nil && w.What == rollout.WaveCloses && len(s.RolloutIDs) > 1 {
		s.freed(func(h *Host) bool { return h.Rollout == w.Rollout && h.Wave == w.Wave && h.Phase == rollout.Soaking })
	}
	return err
}

func (s *State) cohort(r *rollout.Rollout, h *Host) cohort {
	c := cohort{from: rollout.Waiting}
	if h.Rollout == r.ID {
		c.from = r.HostPhase(h.Phase, h.Wave)
	}
	if c.from.Exposed() {
		c.applied = h.Applied
	}
	return c
}

func (s *State) applyChange(c Change, rec Record) error {
	return s.with(c.Rollout, func(r *rollout.Rollout) error {
		if c.Unproven {
			s.suspendReverted(r, c, rec.At)
		} else if c.Phase == rollout.PhaseReverting && r.Phase != c.Phase && !c.Few {
			s.block(r, c.Local, Bad{Rollout: r.ID, Reason: c.Reason, At: rec.At}, func(blocks blockTable, bad Bad) { blocks.keepOut(r, bad, c.By, c.Cleared, rec.Version) })
		}
		if c.Phase == rollout.PhaseReverting && r.Phase != c.Phase && c.Few {
			s.disproveFor(r, r.UsedReleases())
		}
		if rec.Version >= updatesVersion {
			s.notePhase(r, c.Phase, rec.At)
		}
		if c.Phase == rollout.PhaseComplete && r.Phase != c.Phase && r.Policy.Target.PerHost() {
			s.invalidateRollout(r) // it takes no late hosts
		}
		if c.Phase != r.Phase && standsFor(r) {
			s.invalidatePlans() // see NewerTargets
		}
		r.Freeze(c.Scope)
		s.markBoot(r, c, rec)
		if c.Phase.Ending() {
			s.freed(func(h *Host) bool { return h.In(r.ID).Admitted() })
		}
		return r.StepPhase(c.Change, rec.At)
	})
}

// freed tells the planners of hosts that were busy to others until now, or are
// from now on.
func (s *State) freed(which func(*Host) bool) {
	for id, h := range s.hosts {
		if which(h) {
			s.invalidateHost(id, h)
		}
	}
}

func (s *State) applyRebootRollout(p RebootRollout, rec Record) error {
	if s.rollouts[p.Rollout] != nil || p.Rollout == "" {
		return fmt.Errorf("start of rollout %q: %w", p.Rollout, rollout.ErrIllegal)
	}
	return s.with(p.Of, func(r *rollout.Rollout) error {
		s.rollouts[p.Rollout] = r.RebootRollout(p.Rollout, p.Sample, rec.At)
		s.rollouts[p.Rollout].Remembered = rec.Version >= updatesVersion
		s.RolloutIDs, s.Begun = append(s.RolloutIDs, p.Rollout), s.Begun+1
		return nil
	})
}

// applySuccession gives the new machine the old one's place, and time of its own to pass its checks.
func (s *State) applySuccession(c Succession, rec Record) error {
	was, now := s.host(c.Old), s.host(c.New)
	s.setTrouble(c.Old, was, nil)
	s.setTrouble(c.New, now, nil)
	act := *was.Act
	act.TakenOver = true
	since := was.Since
	if rec.Version > 3 {
		since = rec.At
	}
	*now = Host{Generation: c.Generation, Rollout: was.Rollout, Phase: was.Phase, Wave: was.Wave,
		Since: since, Started: was.Started, Earlier: was.Earlier, Act: &act}
	if rec.Version >= partsVersion {
		now.Earlier = s.inherited(was)
	}
	*was = Host{Generation: was.Generation, Gone: c.New}
	return nil
}

func (s *State) applyCommand(c Command, rec Record) error {
	s.applyApprovals(c, rec.At)
	if r, ok := c.RequestedRefresh(); ok {
		if err := s.addRefresh(r); err != nil || c.Verb == RefreshLists {
			return err
		}
	}
	if c.Standing != nil {
		s.limits.valid = false
		if c.Standing.Kind == PolicyLimits {
			return s.applyEditedLimits(c.Standing.Name)
		}
		if err := s.Standing.Change(*c.Standing, Actor{By: c.By, Person: c.Person}, c.Rollout); err != nil || c.Verb == Policy {
			return err
		}
	}
	switch c.Verb {
	case OpenApproval, CloseApproval:
		return nil
	case Promote:
		return s.with(c.Rollout, func(r *rollout.Rollout) error { return r.Promote(rec.At) })
	case Start:
		return s.applyStart(c, rec)
	case Release:
		return s.applyRelease(c, rec.Version)
	case Accept, WithdrawAcceptance:
		return s.applyAcceptance(c, rec.At)
	case Allow:
		s.applyAllow(c, rec.At)
		return nil
	case Block:
		return s.applyBlock(c, rec.At)
	}
	err := s.applyControl(c, rec)
	if r := s.rollouts[c.Rollout]; err == nil && c.Verb == Revert {
		r.Back.Ordered(rollout.PartsOf(c.Releases), c.Select, c.Urgent, c.DowngradeData)
	}
	return err
}

// signature returns who has given a command, and why.
func (c Command) signature() string {
	if c.Reason == "" {
		return "by " + c.By
	}
	return "by " + c.By + ": " + c.Reason
}

// applyControl applies a command that pauses, resumes, aborts or reverts a rollout.
func (s *State) applyControl(c Command, rec Record) error {
	to, ok := c.Verb.Phase()
	r := s.rollouts[c.Rollout]
	if !ok || r == nil {
		return fmt.Errorf("command %s of rollout %s: %w", c.Verb, c.Rollout, rollout.ErrIllegal)
	}
	reason := c.signature()
	if c.OfRevert && !s.controlRevert(r, c, rec.At) {
		return nil
	}
	if len(c.Releases) > 0 && c.Select != "" {
		return s.applyLocalWithdrawal(r, c, Bad{Rollout: r.ID, Reason: reason, At: rec.At})
	}
	if len(c.Releases) > 0 {
		s.applyWithdrawal(r, c, Bad{Rollout: r.ID, Reason: reason, At: rec.At})
		return nil
	}
	if c.Verb == Resume {
		r.Passed = c.Passes
		if r.StoppedBy == SecondPerson || r.Hold.Rule == SecondPerson {
			r.Most = 0
		}
	}
	if c.Verb == Resume && r.Phase.Open() {
		return r.StepPhase(rollout.Change{Phase: r.Phase, OverriddenRules: []gate.Rule{r.Hold.Rule}}, rec.At)
	}
	change := rollout.Change{Phase: to, Reason: reason}
	if c.Verb != Resume {
		change.Code = rollout.CodeOperator
	} else if r.StoppedBy != "" {
		change.OverriddenRules = []gate.Rule{r.StoppedBy}
	}
	return s.applyChange(Change{Rollout: r.ID, Change: change, Few: c.Few, Scope: c.Scopes[r.ID]}, rec)
}

// Expect keeps what was read for a command whose record comes back from the store.
func (s *State) Expect(c Command) { s.ahead = c }

func (s *State) applyStart(c Command, rec Record) error {
	if s.rollouts[c.Rollout] != nil || c.Rollout == "" {
		return fmt.Errorf("start of rollout %q: %w", c.Rollout, rollout.ErrIllegal)
	}
	p, err := s.ahead.Parsed, error(nil)
	if p == nil || s.ahead.Policy != c.Policy {
		p, err = s.shelf.Reread([]byte(c.Policy))
	}
	if s.ahead = (Command{}); err != nil {
		return fmt.Errorf("start rollout %s: %w", c.Rollout, err)
	}
	if c.Reboot != "" {
		p = p.Prompt()
	}
	for _, id := range c.Supersede {
		if old := s.rollouts[id]; old != nil && c.Standing != nil && c.Standing.Pardon {
			old.Pardoned = len(old.Crashed)
			if old.Origin != "" && !old.Stopped() { // it has only stalled, and most hosts may run its updates
				s.provePassed(old, rec.At)
			}
		}
		change := rollout.Change{Phase: rollout.PhaseAborted, Reason: "superseded by rollout " + c.Rollout, Code: rollout.CodeSuperseded}
		if err := s.applyChange(Change{Rollout: id, Change: change, Scope: c.Scopes[id]}, rec); err != nil {
			return err
		}
	}
	r := rollout.New(c.Rollout, c.By, c.Policy, p.ForRun(c.Feed), rec.At)
	r.Reboot, r.Person, r.Most, r.Revision = c.Reboot, c.Person, c.Most, c.Revision
	r.Sets, r.Kernels, r.Substituted = c.Sets, c.Kernels, c.Substituted
	r.Remembered, r.Downgrades = remembers(r.Policy.Target, rec.Version), c.Downgrades
	if c.Sample != nil {
		r.Sample = c.Sample
	}
	s.rollouts[c.Rollout] = r
	s.noteOrigin(r, c, rec.Version)
	s.track(r)
	s.RolloutIDs, s.Begun = append(s.RolloutIDs, c.Rollout), s.Begun+1
	if c.Second != "" {
		return r.StepPhase(rollout.Change{Phase: rollout.PhasePaused, Reason: c.Second, By: SecondPerson}, rec.At)
	}
	return nil
}
