package server

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// refreshNotice is how near its turn must be for a host to be woken. The others ask for orders by themselves before it.
const refreshNotice = 2 * time.Minute

// RefreshHosts stores a request that the selected hosts refresh their package lists. A negative spread asks for the default.
func (s *Server) RefreshHosts(ctx context.Context, who audit.Actor, sel fleet.Selector, spread time.Duration) (out api.HostRefreshes, err error) {
	err = s.act(ctx, who, "host.refresh", sel.String(), func() (string, error) {
		hosts, err := s.hostsToRefresh(ctx, sel)
		if err != nil {
			return "", err
		}
		c := state.Command{Verb: state.RefreshLists, By: who.Name, Person: person(who), Refresh: state.ListRefresh{Select: sel.String(), Spread: spread}}
		if _, err := s.wish(ctx, c); err != nil {
			return "", err
		}
		slices.SortStableFunc(hosts, func(a, b api.HostRefresh) int { return cmp.Compare(a.Name, b.Name) })
		out, err = ask(ctx, s, func(o *owner) (latest api.HostRefreshes, _ error) {
			for _, r := range o.state.Refreshes() {
				if r.Select == sel.String() {
					latest = api.HostRefreshes{ID: r.ID, Spread: r.Spread, Hosts: hosts}
				}
			}
			return latest, nil
		})
		return fmt.Sprintf("%s, spread over %s", fleet.Count(len(hosts)), humanize.Duration(out.Spread)), err
	})
	return out, err
}

func (s *Server) hostsToRefresh(ctx context.Context, sel fleet.Selector) ([]api.HostRefresh, error) {
	out, now := []api.HostRefresh{}, s.clock.Now()
	err := s.walkTargets(ctx, sel, "refresh package lists", func(o *owner, h *host) {
		r := api.HostRefresh{ID: string(h.reg.Host), Name: h.reg.Name, State: api.RefreshPending}
		switch {
		case h.reg.Agentless():
			return
		case h.told.IsZero() || o.offline(h, now):
			r.State = api.RefreshOffline
		case h.status.Report.Protocol < wire.UpdatesProtocol:
			r.State = api.RefreshAgentTooOld
		case !h.status.Report.Updates.Refreshes || h.status.Report.Stopped:
			r.State = api.RefreshDisabled
		}
		out = append(out, r)
	})
	return out, err
}

func (o *owner) refreshOrder(id fleet.HostID, now time.Time) wire.RefreshOrder {
	return command.RefreshOrder(o.state, o.view.Host(id), now)
}

// nudgeForRefresh wakes the first hosts of the refresh that a record requests, if any.
func (o *owner) nudgeForRefresh(r state.Record) {
	if _, ok := r.Command.RequestedRefresh(); !ok {
		return
	}
	for id := range o.hosts {
		if order := o.refreshOrder(id, r.At); order.ID != 0 && order.After < refreshNotice {
			o.nudge(id)
		}
	}
}
