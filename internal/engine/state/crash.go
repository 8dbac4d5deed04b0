package state

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func (s *State) applyCrash(c CrashEvent, rec Record) error {
	h := s.host(c.Host)
	if h.Crashes = append(h.Crashes, c.ID); len(h.Crashes) > maxCrashIDs {
		h.Crashes = slices.Delete(h.Crashes, 0, 1)
	}
	if c.Loop != nil {
		if err := s.undoCrashLoop(c.Host, c.Loop, rec); err != nil {
			return err
		}
	}
	switch {
	case c.Kind == wire.CrashNotBack && c.Patched == "": // as a host could once say itself
		return nil
	case c.Kind == wire.CrashNotBack:
		return s.with(c.Patched, func(r *rollout.Rollout) error { r.Lose(c.Crash); return nil })
	case c.Outage != "":
		s.noteOutage(c.Outage, c.At)
		h.Excused = true
		return nil
	case c.Unexplained():
		return s.applyFall(h, c, rec.At.Unix())
	}
	err := s.weigh(h, c, func(r *rollout.Rollout, applied time.Time, at gate.AtRisk) {
		crash := c.Crash
		if rec.Version > 1 && applied.IsZero() {
			crash.Domains = nil
		}
		if h.Compared(r, c.Crash) {
			at.Control = 0 // nothing to compare with
		}
		r.Observe(crash, applied, at)
	})
	if c.Counts() {
		h.Struck = rec.At.Unix()
	}
	return err
}

// Compared says that a rollout has compared such a crash of the host already, with the
// patch or without it. Each host counts once there, and is at risk until then: what one
// does again and again says nothing about the others.
func (h *Host) Compared(r *rollout.Rollout, c gate.Crash) bool {
	switch {
	case h == nil:
		return false
	case c.Unexplained():
		return h.Fell > r.Boots.Since
	}
	return h.Struck > r.Started.Unix()
}

// weigh goes through the rollouts that a crash says something about: those that it
// is held against, with the time since when the host has had what they brought, and
// those that compare it with other hosts, with the zero time.
func (s *State) weigh(h *Host, c CrashEvent, count func(r *rollout.Rollout, applied time.Time, at gate.AtRisk)) error {
	held := c.Blamed()
	for _, id := range held {
		i := slices.IndexFunc(c.Control, func(g ControlGroup) bool { return g.Rollout == id })
		var at gate.AtRisk
		if i >= 0 {
			at = c.Control[i].AtRisk
		}
		if err := s.with(id, func(r *rollout.Rollout) error { count(r, h.HadSince(id, c.Crash), at); return nil }); err != nil {
			return err
		}
	}
	for _, g := range c.Control {
		if slices.Contains(held, g.Rollout) {
			continue
		}
		if err := s.with(g.Rollout, func(r *rollout.Rollout) error { count(r, time.Time{}, g.AtRisk); return nil }); err != nil {
			return err
		}
	}
	return nil
}

// returned notes that a host with a live patch came back from a boot by its owner's hand.
func (s *State) returned(h *Host, o Owes, rec Record) {
	if h.Debt == nil || h.Debt.Boot == o.Boot {
		return
	}
	r := s.PatchedBy(h, h.Live)
	if r == nil {
		return
	}
	r.Reboots.Return(o.Host)
	if h.countsBack(r.ID, rec.At) || rec.Version < 3 {
		r.Reboots.Back++
	}
}

// backAgain is after how long a host counts once more among those that come back from
// boots. Boots are easily made up, and would hide others that do not come back.
const backAgain = 30 * 24 * time.Hour

// countsBack says whether a rollout counts that the host is back, and notes it if so.
func (h *Host) countsBack(in string, at time.Time) bool {
	another := h.BackIn != in && !h.Adopted() // what an adopted host runs is its own word
	if h.BackIn != "" && !another && at.Unix()-h.BackAt < int64(backAgain.Seconds()) {
		return false
	}
	h.BackIn, h.BackAt = in, at.Unix()
	return true
}

// Blamed returns the rollouts that the crash counts against. The caller must not change the result.
func (c CrashEvent) Blamed() []string {
	if len(c.Suspects) > 0 {
		return c.Suspects
	}
	return slices.DeleteFunc([]string{c.Patched, c.Also}, func(id string) bool { return id == "" })
}
