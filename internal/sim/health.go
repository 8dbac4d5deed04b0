package sim

import (
	"time"

	"github.com/afloat-project/afloat/internal/model/wire"
)

// health returns Report.Health: the result of the Monitor's checks, and of the host's own.
func (h *host) health(s *shard, now time.Duration) wire.Health {
	switch {
	case h.monitor == nil && h.parts == nil: // its server may send no Monitor to a quorum, whose members would stay unchecked
		return ""
	case h.checkSupport() == "":
		return ""
	case h.monitor == nil:
		return wire.HealthUnchecked
	case h.broken(now), len(h.monitor.Checks) > 0 && h.checkSupport() == wire.ChecksOn && h.failsChecks(s, now):
		return wire.HealthFailing
	}
	return wire.HealthPassing
}
