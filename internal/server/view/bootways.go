package view

import (
	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func bootWays(w wire.BootWays) api.BootWays {
	return api.BootWays{Kexec: w.Kexec, Soft: w.Soft, HangReset: w.HangReset, NoKexec: string(w.NoKexec)}
}

func rebooted(r wire.Rebooted) *api.Rebooted {
	if r == (wire.Rebooted{}) {
		return nil
	}
	return &api.Rebooted{Nonce: r.Nonce, Way: api.BootWay(r.Way), Code: string(r.Code), Detail: r.Detail}
}

// PlannedReboots converts the ways in which hosts would reboot.
func PlannedReboots(groups []explain.BootGroup) []api.PlannedReboot {
	return each(groups, func(g explain.BootGroup) api.PlannedReboot {
		return api.PlannedReboot{Way: api.BootWay(g.Way), Code: string(g.Code), Text: g.String(), Hosts: g.Hosts}
	})
}

// RebootText describes how a host of a rollout rebooted, or returns "".
func RebootText(h api.RolloutHost) string {
	if h.Rebooted == nil {
		return ""
	}
	return explain.BootText(wire.BootWay(h.Rebooted.Way), h.Rebooted.Detail)
}
