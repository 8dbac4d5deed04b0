package agent

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/afloat-project/afloat/internal/agent/settings"
	"github.com/afloat-project/afloat/internal/base/garbage"
	"github.com/afloat-project/afloat/internal/base/ordering"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/host/probe"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/peers"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// serviceSurvey keeps Report.Services current.
type serviceSurvey struct {
	wake chan struct{} // size 1
	// found has every package in Uses. It is nil before the first look.
	found atomic.Pointer[wire.Services]
	// busy is set while an action changes the host.
	busy atomic.Bool

	// Only Run's goroutine uses the rest: what last caused a look, and the report's part with its inputs.
	cause    surveyCause
	from     *wire.Services
	list     string
	reported *wire.Services
}

// surveyCause has what the agent learns anyway, and what suggests that services have changed.
type surveyCause struct {
	updates     *updates
	settings    *settings.Settings
	list, nonce string
	refreshed   int64
	busy        bool
}

// followServices describes the services whenever they may have changed, until ctx ends. A look
// takes far longer than the stamp that tells whether it is needed.
func (a *Agent) followServices(ctx context.Context) {
	if a.o.Checks == nil {
		return
	}
	a.host.AwaitStartup(ctx)
	s, looked := &a.services, ""
	for {
		rules, _ := a.o.Settings.Restarts() // the look reports the error
		drained := a.host.Drains()
		stamp := fmt.Sprint(a.o.Checks.ServiceStamp(), rules, drained)
		mayLook := !s.busy.Load() || looked == ""
		var serving *peers.Serving
		if mayLook {
			serving = a.serving()
		}
		if mayLook && stamp == looked {
			s.setServing(serving, a.checkDone)
		} else if mayLook {
			end := garbage.Allow()
			units, err := a.host.Services(ctx, time.Time{})
			end()
			if err == nil {
				looked = stamp
				s.found.Store(&wire.Services{Units: units, Drained: drained, Serving: serving})
				wait.Signal(a.checkDone) // sends a report
			} else if ctx.Err() == nil {
				a.o.Log.Warn("cannot describe the running services", "err", err)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
		}
	}
}

// servingProbe is the part of the checks that lists what a host serves.
type servingProbe interface {
	Serving() (*peers.Serving, error)
}

var _ servingProbe = (*probe.Host)(nil)

// serving returns what the host offers on the network, or nil if that is unknown. Containers, listeners and
// configurations change while all services keep running, so no stamp saves this look.
func (a *Agent) serving() *peers.Serving {
	host, able := a.o.Checks.(servingProbe)
	if !able {
		return nil
	}
	serving, err := host.Serving()
	if err != nil {
		a.o.Log.Warn("cannot list what the host serves", "err", err)
	}
	return serving
}

// setServing replaces that part of the last look, and sends a report if it has changed.
func (s *serviceSurvey) setServing(serving *peers.Serving, report chan struct{}) {
	if found := *s.found.Load(); !serving.Equal(found.Serving) {
		found.Serving = serving
		s.found.Store(&found)
		wait.Signal(report)
	}
}

// addServices completes a report, and starts a look if something suggests one.
func (a *Agent) addServices(r *wire.Report) {
	s := &a.services
	var pending wire.Updates
	if a.o.Packages != nil {
		pending = a.o.Packages.Pending()
	}
	busy := r.Phase == wire.PhasePerforming || r.Phase == wire.PhaseVerifying && a.host.Journal.State.Update.Active()
	cause := surveyCause{a.updates.Load(), a.o.Settings.Revision(), pending.Digest, r.Nonce + string(r.Phase), pending.Refreshed, busy}
	if s.busy.Store(busy); cause != s.cause && r.Phase != wire.PhaseDraining {
		s.cause = cause
		wait.Signal(s.wake)
	}
	if found := s.found.Load(); found != nil && (found != s.from || pending.Digest != s.list) {
		s.from, s.list, s.reported = found, pending.Digest, forReport(found, pending.List)
	}
	r.RestartRules, r.Services = true, s.reported
}

// maxServiceBytes is roughly the room for Report.Services, beside the largest list of updates.
const maxServiceBytes = 24 << 10

// forReport keeps of each service's packages those with a pending update, and as many services as fit. list may be nil.
func forReport(found *wire.Services, list *packages.List) *wire.Services {
	pending := map[string]bool{}
	if list != nil {
		for _, u := range list.Updates {
			pending[u.Name] = true
		}
	}
	units := slices.Clone(found.Units)
	rank := func(s restart.Service) string { // stale ones first, and any user can start more of their own
		return fmt.Sprint(strings.HasPrefix(s.Unit, "user@"), s.Stale == "")
	}
	ordering.Sort(units, func(a, b restart.Service) int { return cmp.Compare(rank(a), rank(b)) })
	out, size := &wire.Services{Drained: found.Drained, Serving: found.Serving}, 0
	if found.Serving != nil {
		const keys = 45
		size = keys*len(found.Serving.Listeners) + len(fmt.Sprint(*found.Serving))
	}
	for _, s := range units[:min(len(units), wire.MaxServices)] {
		s.Uses = slices.DeleteFunc(slices.Clone(s.Uses), func(name string) bool { return !pending[name] })
		s.StoppedBy = slices.DeleteFunc(slices.Clone(s.StoppedBy), func(name string) bool { return !pending[name] })
		for _, names := range []*[]string{&s.Aliases, &s.Owners, &s.Uses, &s.StoppedBy, &s.Dependents, &s.After} {
			*names = (*names)[:min(len(*names), wire.MaxServiceNames)]
		}
		const keys, replacedKeys = 60, 40
		if len(s.Replaced) > wire.MaxServiceNames || size > maxServiceBytes/2 { // the services themselves matter more
			s.Replaced = nil
		}
		if size += keys + replacedKeys*len(s.Replaced) + len(fmt.Sprint(s)); size <= maxServiceBytes && len(s.Unit) <= wire.MaxServiceName {
			out.Units = append(out.Units, s)
		}
	}
	ordering.Sort(out.Units, func(a, b restart.Service) int { return cmp.Compare(a.Unit, b.Unit) })
	return out
}
