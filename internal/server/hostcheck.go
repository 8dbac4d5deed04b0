package server

import (
	"context"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// CheckHosts asks the selected agents to test their abilities. The results arrive in their reports.
// A request is not stored: after a change of leader, the caller times out and asks again.
func (s *Server) CheckHosts(ctx context.Context, who audit.Actor, sel fleet.Selector) (out api.HostChecks, err error) {
	err = s.act(ctx, who, "host.check", sel.String(), func() (_ string, err error) {
		out, err = s.askForChecks(ctx, sel)
		return fleet.Count(len(out.Hosts)), err
	})
	return out, err
}

func (s *Server) askForChecks(ctx context.Context, sel fleet.Selector) (api.HostChecks, error) {
	out, now := api.HostChecks{Hosts: []api.HostCheck{}}, s.clock.Now()
	err := s.walkTargets(ctx, sel, "check hosts", func(o *owner, h *host) {
		c := api.HostCheck{ID: string(h.reg.Host), Name: h.reg.Name, Agent: h.status.Report.Agent}
		switch {
		case h.reg.Agentless():
			return
		case h.told.IsZero() || o.offline(h, now):
			c.State = api.HostCheckOffline
		case h.status.Report.SelfCheck == nil:
			c.State = api.HostCheckAgentTooOld
		default:
			h.check = max(h.check, h.status.Report.SelfCheck.Seq) + 1
			c.State, c.Seq = api.HostCheckPending, h.check
			o.nudge(h.reg.Host)
		}
		out.Hosts = append(out.Hosts, c)
	})
	return out, err
}

// noteCheck ends the request for a self-check once the host's report answers it.
func (h *host) noteCheck() {
	if c := h.status.Report.SelfCheck; c != nil && c.Seq >= h.check {
		h.check = 0
	}
}
