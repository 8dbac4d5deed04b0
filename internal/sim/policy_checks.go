package sim

import (
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/base/splitmix"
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
	return h.disturbed(s, now) || h.pkgs != nil && h.pkgs.servesErrors(now) ||
		h.hasFault(s, func(f *Fault) bool { return f.Name == "breaks-service" && h.onTarget(s.w, s.w.blame()) })
}

// disturbed reports whether the host fails those checks whatever it runs.
func (h *host) disturbed(s *shard, now time.Duration) bool {
	return h.pkgs != nil && h.pkgs.isDisturbed(now) ||
		h.hasFault(s, func(f *Fault) bool {
			return f.Name == "service-down" && now >= f.At && (f.For == 0 || now < f.At+f.For)
		})
}

// hasFault reports whether the host is among the share of a fault that applies.
func (h *host) hasFault(s *shard, applies func(*Fault) bool) bool {
	draws := splitmix.New(^s.w.o.Seed, int(h.i)) // the same on each call, so that a fault stays with its hosts
	for i := range s.w.faults {
		if f := &s.w.faults[i]; draws.Float64() < f.Share && applies(f) && f.On.Matches(h.labels) {
			return true
		}
	}
	return false
}

// plantOutage wakes the hosts of the fault service-down when it begins and ends.
func (w *world) plantOutage(outage *Fault) {
	for i := range w.hosts {
		h := &w.hosts[i]
		s := w.shard(h.i)
		if !h.hasFault(s, func(f *Fault) bool { return f == outage }) {
			continue
		}
		s.schedule(outage.At, h, evWake)
		if outage.For > 0 {
			s.schedule(outage.At+outage.For, h, evWake)
		}
	}
}

// runCheck carries out a Check. A simulated service does not flap, so the first failure is final.
func (h *host) runCheck(s *shard, task *converge.CheckTask, now time.Duration) {
	h.checked = &converge.Checked{CheckRun: task.CheckRun, Again: h.clock(now) + time.Minute}
	if h.failsChecks(s, now) {
		h.checked.Failed, h.checked.Final = task.Checks[0].Failure(checkFails), true
	}
}
