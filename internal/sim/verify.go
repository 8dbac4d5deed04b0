package sim

import (
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

const (
	// checksWithin is the agent's default time limit for health checks.
	checksWithin = 5 * time.Minute
	// revertGrace is how long failing checks of a policy keep a reverted host out of rotation.
	revertGrace = time.Minute
)

// probe carries out a Probe, and reports whether its result is known.
func (h *host) probe(s *shard, now time.Duration) bool {
	m := h.m
	if m.probes == 0 {
		m.probes, m.passed = now+h.about(s, h.group.takes.verify), false
		m.sick = s.hit("probe-fails", h) || h.broken(m.probes)
		s.schedule(m.probes, h, evWake)
	}
	if now < m.probes {
		return false
	}
	p, _, givesUp := h.verdictOfProbes(s, now)
	if !p.Known && givesUp != never {
		h.wake(s, givesUp)
	}
	return p.Known
}

// verdictOfProbes returns the result of the health checks after an action, which must have run once. While it is
// not known, the agent repeats them until givesUp. Failures that cannot end by themselves count at once, to save events.
func (h *host) verdictOfProbes(s *shard, now time.Duration) (p converge.Probes, f converge.Fault, givesUp time.Duration) {
	m, u, of := h.m, h.j.Update, &h.j.ActionChecks
	switch {
	case m.passed:
		return converge.Probes{Known: true}, f, 0
	case m.sick:
		f = faultOf("", false)
		if all := h.breakage(now); len(all) > 0 {
			f = all[0]
		}
		return converge.Probes{Known: true, Failed: noAnswer, Excused: m.sickBefore, Symptom: f.Symptom}, f, 0
	}
	baseline := m.began
	if u.Active() && h.pkgs != nil { // an undo compares with the time before the update
		baseline = min(baseline, h.pkgs.transaction(u.Of.Nonce).began)
	}
	if f, failed := h.serviceFailure(baseline, now); failed {
		_, byAction := h.serviceFailure(m.began, now)
		f.KnockedOver = []string{f.Service}
		return converge.Probes{Known: true, Failed: noAnswer, Excused: !byAction, Symptom: f.Symptom}, f, 0
	}
	if len(of.Checks) == 0 || !h.failsChecks(s, now) {
		return converge.Probes{Known: true}, f, 0
	}
	failure := of.Checks[0].Failure(checkFails)
	_, stopped := h.foreignStop(m.began, now)
	switch givesUp = m.probes; {
	case of.Reverting:
		givesUp += revertGrace
	case !h.disturbed(s, now):
	case !u.Active():
		givesUp += checksWithin
	case stopped: // a drained host never returns to rotation while its checks fail
		givesUp = never
	default:
		givesUp += u.VerifyWithin(checksWithin)
	}
	switch {
	case now < givesUp:
		return converge.Probes{Lacking: failure}, f, givesUp
	case of.Reverting:
		return converge.Probes{Known: true, Forgiven: true}, f, 0
	}
	f.Symptom.Code = verdict.PolicyCheck
	return converge.Probes{Known: true, Failed: failure, Symptom: f.Symptom}, f, 0
}
