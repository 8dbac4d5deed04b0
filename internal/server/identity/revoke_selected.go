package identity

import (
	"context"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/contact"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/refusal"
)

// maxOfflineFor keeps a number of seconds within a time.Duration.
const maxOfflineFor = 100 * 365 * 24 * time.Hour

// RevokeSelected revokes the hosts that match a request's selector and have been offline for its
// time. Their join tokens stay valid.
func (s *Manager) RevokeSelected(ctx context.Context, who audit.Actor, sel fleet.Selector, req api.RevokeHostRequest) (api.RevokeHostResult, error) {
	limit := time.Duration(req.OfflineSeconds) * time.Second
	switch {
	case req.ID != "" || req.Stolen || req.SameToken:
		return api.RevokeHostResult{}, refusal.New(reason.InvalidRequest, "", "cannot revoke hosts: a selector or an offline time cannot be combined with a host name, stolen or same-token")
	case req.OfflineSeconds < 0 || req.OfflineSeconds > int64(maxOfflineFor/time.Second) || limit > 0 && limit < inventory.OfflineAfter:
		return api.RevokeHostResult{}, refusal.New(reason.InvalidRequest, "", "cannot revoke hosts: the offline time must be between %s and 100 years", humanize.Duration(inventory.OfflineAfter))
	case sel.All() && limit == 0:
		return api.RevokeHostResult{}, refusal.New(reason.InvalidRequest, "add a selector or an offline time", "cannot revoke hosts: the request would select every host")
	}
	var hosts []api.RevokedHost
	at := s.clock.Read()
	selected, err := s.loop.WalkSelected(ctx, sel, func(f *loop.Fleet, h *contact.Host) {
		if limit == 0 || f.Hosts.OfflineFor(h, limit, at.Now) {
			hosts = append(hosts, api.RevokedHost{ID: string(h.ID()), Name: h.Name(), Seen: at.Shown(f.Hosts.LastKnownOnline(h)), Online: !f.Hosts.OfflineFor(h, inventory.OfflineAfter, at.Now)})
		}
	})
	if err == nil && selected == 0 && !sel.All() { // an empty fleet is no mistake
		err = s.loop.RefuseEmpty(ctx, sel, "revoke hosts")
	}
	if err != nil || req.DryRun || len(hosts) == 0 {
		return api.RevokeHostResult{Selected: hosts}, err
	}
	var online []string
	for _, h := range hosts {
		if h.Online {
			online = append(online, h.Name)
		}
	}
	if len(online) > 0 && !req.Online {
		return api.RevokeHostResult{}, refusal.New(reason.InvalidState, "add --offline-for to leave them out, or --yes to revoke them too",
			"cannot revoke hosts: the selector matches %s that may be online (%s)", humanize.Count(len(online), "host"), humanize.List(online, 5, len(online)))
	}
	for _, h := range hosts {
		err = s.auditor.Act(ctx, who, "host.revoke", h.ID, func() (string, error) {
			_, err := s.markRevoked(ctx, fleet.HostID(h.ID), enrol.ByOperator)
			return req.Reason, err
		})
		if err != nil {
			break
		}
	}
	if shut := s.shutOut(context.WithoutCancel(ctx)); err == nil { // also for those before an error
		err = shut
	}
	return api.RevokeHostResult{Selected: hosts}, err
}
