package sim

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/base/splitmix"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const checkFails = "the simulated service fails the policy's checks"

// checkSupport returns what the host's agent reports about the checks of policies.
func (h *host) checkSupport() wire.CheckSupport {
	switch p := h.pkgs; {
	case p != nil && p.faults.ChecksUnknown:
		return ""
	case p != nil && p.faults.ChecksOff:
		return wire.ChecksOff
	}
	return wire.ChecksOn
}

// failsChecks reports whether the host fails any checks of a policy, whatever they name.
func (h *host) failsChecks(s *shard, now time.Duration) bool {
	if p := h.pkgs; p != nil && (p.faults.ServiceDown || p.servesErrors()) {
		return true
	}
	draws := splitmix.New(^s.w.o.Seed, int(h.i)) // the same on each call, so that a fault stays with its hosts
	for _, f := range s.w.faults {
		if draws.Float64() >= f.Share || !f.On.Matches(h.labels) {
			continue
		}
		if f.Name == "service-down" && now >= f.At && (f.For == 0 || now < f.At+f.For) || f.Name == "breaks-service" && h.onTarget(s.w, s.w.blame()) {
			return true
		}
	}
	return false
}

// servesErrors reports whether an installed version has a defect that only a policy's checks find.
func (p *hostPackages) servesErrors() bool {
	return slices.ContainsFunc(p.repository.defects, func(d Defect) bool {
		i, updated := p.installed[d.Name]
		return d.Hidden && updated && d.concerns(p.name, d.Name, i.version)
	})
}

// runCheck carries out a Check. A simulated service does not flap, so the first failure is final.
func (h *host) runCheck(s *shard, task *converge.CheckTask, now time.Duration) {
	h.checked = &converge.Checked{CheckRun: task.CheckRun, Again: h.clock(now) + time.Minute}
	if h.failsChecks(s, now) {
		h.checked.Failed, h.checked.Final = task.Checks[0].Failure(checkFails), true
	}
}

// observeChecks adds the results of a policy's checks.
func (h *host) observeChecks(s *shard, o *converge.Observed, now time.Duration) {
	if h.checked != nil {
		o.Checked = *h.checked
	}
	if of := &h.j.ActionChecks; len(of.Checks) == 0 || of.Reverting || !h.failsChecks(s, now) {
		return
	}
	// A virtual agent sleeps through the end of its watch.
	if h.j.Watching() && h.clock(now) < h.j.Update.Since+max(o.Limits.Proven, h.j.Desired.Soak) {
		o.Update.Troubles = []converge.Trouble{{Detail: h.j.ActionChecks.Checks[0].Failure(checkFails), Fault: converge.Fault{Symptom: verdict.Symptom{Code: verdict.PolicyCheck}}}}
	}
	if o.Probes.Known {
		o.Probes.Failed, o.Update.Fault.Symptom = h.j.ActionChecks.Checks[0].Failure(checkFails), verdict.Symptom{Code: verdict.PolicyCheck}
	}
}
