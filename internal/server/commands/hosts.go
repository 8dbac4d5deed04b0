package commands

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/contact"
	"github.com/afloat-project/afloat/internal/server/loop"
)

// RefreshHosts stores a request that the selected hosts refresh their package lists. A negative spread asks for the default.
func (s *Desk) RefreshHosts(ctx context.Context, who audit.Actor, sel fleet.Selector, spread time.Duration) (out api.HostRefreshes, err error) {
	err = s.auditor.Act(ctx, who, "host.refresh", sel.String(), func() (string, error) {
		hosts, err := s.HostsToRefresh(ctx, sel)
		if err != nil {
			return "", err
		}
		c := state.Command{Verb: state.RefreshLists, By: who.Name, Person: who.Individual(), Refresh: state.ListRefresh{Select: sel.String(), Spread: spread}}
		if _, err := s.submit(ctx, c); err != nil {
			return "", err
		}
		slices.SortStableFunc(hosts, func(a, b api.HostRefresh) int { return cmp.Compare(a.Name, b.Name) })
		out, err = loop.Ask(ctx, s.loop.Reader, func(f *loop.Fleet) (latest api.HostRefreshes, _ error) {
			for _, r := range f.State.Refreshes() {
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

// HostsToRefresh says of each selected host whether it can refresh its package lists.
func (s *Desk) HostsToRefresh(ctx context.Context, sel fleet.Selector) ([]api.HostRefresh, error) {
	out, now := []api.HostRefresh{}, s.clock.Now()
	err := s.loop.WalkTargets(ctx, sel, "refresh package lists", func(f *loop.Fleet, h *contact.Host) {
		r := api.HostRefresh{ID: string(h.ID()), Name: h.Name(), State: api.RefreshPending}
		switch {
		case h.Agentless():
			return
		case !h.HasReported() || h.Offline(now):
			r.State = api.RefreshOffline
		case h.Status().Report.Protocol < wire.UpdatesProtocol:
			r.State = api.RefreshAgentTooOld
		case !h.Status().Report.Updates.Refreshes || h.Status().Report.Stopped:
			r.State = api.RefreshDisabled
		}
		out = append(out, r)
	})
	return out, err
}

// CheckHosts asks the selected agents to test their abilities. The results arrive in their reports.
// A request is not stored: after a change of leader, the caller times out and asks again.
func (s *Desk) CheckHosts(ctx context.Context, who audit.Actor, sel fleet.Selector) (out api.HostChecks, err error) {
	err = s.auditor.Act(ctx, who, "host.check", sel.String(), func() (_ string, err error) {
		out, err = s.askForChecks(ctx, sel)
		return fleet.Count(len(out.Hosts)), err
	})
	return out, err
}

func (s *Desk) askForChecks(ctx context.Context, sel fleet.Selector) (api.HostChecks, error) {
	out, now := api.HostChecks{Hosts: []api.HostCheck{}}, s.clock.Now()
	err := s.loop.WalkTargets(ctx, sel, "check hosts", func(f *loop.Fleet, h *contact.Host) {
		c := api.HostCheck{ID: string(h.ID()), Name: h.Name(), Agent: h.Status().Report.Agent}
		switch {
		case h.Agentless():
			return
		case !h.HasReported() || h.Offline(now):
			c.State = api.HostCheckOffline
		case h.Status().Report.SelfCheck == nil:
			c.State = api.HostCheckAgentTooOld
		default:
			c.State = api.HostCheckPending
		}
		out.Hosts = append(out.Hosts, c)
	})
	for part := range slices.Chunk(out.Hosts, loop.HostsPerStep) {
		if err == nil {
			err = s.loop.Edit(context.WithoutCancel(ctx), func(f *loop.Editor) { requestChecks(f, part) })
		}
	}
	return out, err
}

// requestChecks asks the hosts whose checks are pending, and notes the numbers that they will report.
func requestChecks(f *loop.Editor, checks []api.HostCheck) {
	for i := range checks {
		h := f.Hosts.Host(fleet.HostID(checks[i].ID))
		if checks[i].State == api.HostCheckPending && h != nil && h.Status().Report.SelfCheck != nil {
			checks[i].Seq = f.Roster.RequestCheck(h)
		}
	}
}
