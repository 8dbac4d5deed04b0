package sim

import (
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/evidence"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// probeEvery is how often a virtual host repeats health checks that have no result yet.
const probeEvery = 30 * time.Second

// settings returns those of the host's agent.
func (h *host) settings() evidence.Settings {
	if h.lone != nil {
		return evidence.Settings{Within: evidence.DefaultWithin, Proven: h.lone.watch, Lone: true}
	}
	return evidence.Settings{Within: evidence.DefaultWithin, Proven: converge.DefaultLimits().Proven, Drains: true}
}

// probeMemory is what a host keeps of its health checks. Most hosts pass at once, and need none.
type probeMemory struct {
	judged evidence.Verification
	result evidence.Result
}

func (m *machine) remembered() probeMemory {
	if m.memory == nil {
		return probeMemory{}
	}
	return *m.memory
}

// probe carries out a Probe, and reports whether to go on at once.
func (h *host) probe(s *shard, now time.Duration) bool {
	m := h.m
	if m.probes == 0 {
		m.probes, m.passed, m.memory = now+h.about(s, h.group.takes.verify), false, nil
		m.sick = s.hit("probe-fails", h) || h.broken(m.probes)
		s.schedule(m.probes, h, evWake)
	}
	if now < m.probes {
		return false
	}
	e, _ := h.examine(s, now)
	before := m.remembered().judged
	result, judged := before.Judge(e, &h.j, h.settings())
	if len(result.Outside) != len(m.remembered().result.Outside) { // the agent reports that at once
		h.told = told{}
	}
	m.passed = result.Known && result.Failed == ""
	if plain := m.passed && !result.Forgiven && len(result.Outside) == 0; plain {
		m.memory = nil
	} else {
		m.memory = &probeMemory{judged, result}
	}
	if result.Known || judged != before { // the agent looks again within moments
		return true
	}
	h.wake(s, nextTick(m.probes, probeEvery, now))
	return false
}

// nextTick returns the first time after now that is a whole number of intervals from a start.
func nextTick(start, every, now time.Duration) time.Duration {
	return start + ((now-start)/every+1)*every
}

// observeProbes adds the result of the health checks, which must have run once. A pass stands. The agent
// repeats checks that have failed, so a failure is judged anew.
func (h *host) observeProbes(s *shard, o *converge.Observed, now time.Duration) {
	if h.m.memory == nil {
		o.Probes.Known = h.m.passed
		return
	}
	result := h.m.memory.result
	if h.m.passed {
		result.Probes = converge.Probes{Known: true, Forgiven: result.Forgiven}
	} else {
		e, fault := h.examine(s, now)
		result, _ = h.m.memory.judged.Judge(e, &h.j, h.settings())
		result.Known = result.Failed != "" // only a Probe lets the host pass
		if result.Known {
			fault.Symptom, fault.After, fault.Disturbed = result.Symptom, result.After, result.Disturbed
			o.Update.Fault = fault
		}
	}
	o.Probes = result.Probes
	if h.j.Update.Active() {
		o.Update.Troubles = append(o.Update.Troubles, result.Outside...)
	}
}

// examine returns what the health checks see after an action, and the evidence about a failure.
// A failure that cannot end by itself is seen as final, like a failed unit, which saves events.
func (h *host) examine(s *shard, now time.Duration) (e evidence.Examination, fault converge.Fault) {
	m, u, checks := h.m, h.j.Update, h.j.ActionChecks
	e.Began, e.Now = h.clock(m.probes), h.clock(now)
	baseline := m.began
	if u.Active() && h.pkgs != nil { // an undo compares with the time before the update
		baseline = min(baseline, h.pkgs.transaction(u.Of.Nonce).began)
		e.Stops = h.foreignStops(m.began, now)
		e.Jobs, e.OtherChecksFail = e.Stops, func() bool { return false } // all checks are of the host's own service
	}
	failure, serviceFailed := h.serviceFailure(baseline, now)
	switch {
	case m.sick:
		fault = faultOf("", false)
		if all := h.breakage(now); len(all) > 0 {
			fault = all[0]
		}
		e.Wrong, e.Touched, e.Final, e.UnhealthyBefore = observationOf(fault), []string{fault.Service}, true, m.sickBefore
	case serviceFailed:
		_, byAction := h.serviceFailure(m.began, now)
		fault = failure
		fault.KnockedOver = []string{fault.Service}
		e.Wrong, e.Touched, e.Final, e.UnhealthyBefore = observationOf(fault), []string{fault.Service}, true, !byAction
	case len(checks.Checks) > 0 && h.failsChecks(s, now):
		e.Forgiven = h.settings().Forgives(checks, now-m.probes)
		if !e.Forgiven {
			e.Wrong = verdict.Observe(verdict.PolicyCheck, "", checks.Checks[0].Failure(checkFails))
			e.Final = !checks.Reverting && !h.disturbed(s, now)
		}
	case h.siteFails(now):
		e = h.examineSite(e, baseline, now)
	}
	return e, fault
}

func observationOf(f converge.Fault) []verdict.Observation {
	return verdict.Observe(f.Symptom.Code, f.Symptom.Unit, noAnswer)
}
