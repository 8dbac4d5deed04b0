package sim

import "github.com/afloat-project/afloat/internal/model/wire"

// health returns Report.Health. Only the hosts of Agents are monitored, and only for ServiceDown.
func (h *host) health(w *world) wire.Health {
	switch {
	case w.answers == nil || !w.answers[h.i].Monitored || h.checkSupport() != wire.ChecksOn:
		return ""
	case h.pkgs != nil && h.pkgs.faults.ServiceDown:
		return wire.HealthFailing
	}
	return wire.HealthPassing
}
