package command

import (
	"cmp"
	"fmt"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const (
	// By default ten hosts start to refresh each second, or more if that would exceed defaultSpreadLimit.
	spreadPerHost, defaultSpreadLimit = 100 * time.Millisecond, 10 * time.Minute
	maxSpread                         = 24 * time.Hour
	maxRefreshSelector                = 16 << 10
	// refreshGrace is how long a run waits for answers after the last host's turn.
	refreshGrace = 3 * time.Minute
	// emergencyRefresh is how long an emergency waits in total.
	emergencyRefresh = 30 * time.Second
	// refreshHolds is the age at which a run that has still not started asks again.
	refreshHolds = time.Hour
)

// RefreshOrder returns the refresh of its package lists that a host owes, or the zero value.
// Of several open requests, the one with the earliest turn comes first.
func RefreshOrder(s *state.State, h *inventory.HostStatus, now time.Time) (order wire.RefreshOrder) {
	if h == nil || !h.Report.Updates.Refreshes {
		return order
	}
	for _, r := range s.Refreshes() {
		if answered(s, h, r.ID) || !r.Hosts.Matches(h.Labels) {
			continue
		}
		turn := r.At().Add(time.Duration(plan.Order("refresh", h.ID) % uint64(r.Spread+1)))
		if after := max(0, turn.Sub(now)); order.ID == 0 || after < order.After {
			order.After = after
		}
		order.ID = r.ID // one refresh answers them all
	}
	return order
}

// answered reports whether a host has answered a request or a later one. An ID above all stored
// ones is from before the restore of a backup.
func answered(s *state.State, h *inventory.HostStatus, id int64) bool {
	last := h.Report.Updates.Refreshed
	return id <= last && last <= lastRefresh(s)
}

func lastRefresh(s *state.State) int64 {
	if all := s.Refreshes(); len(all) > 0 {
		return all[len(all)-1].ID
	}
	return 0
}

// newRefresh returns a request with the default spread, and the number of hosts that can answer it now.
func newRefresh(s *state.State, v *inventory.Inventory, hosts fleet.Selector, now time.Time) (r state.ListRefresh, n int) {
	for _, h := range v.ByID {
		if canRefresh(h, now) && hosts.Matches(h.Labels) {
			n++
		}
	}
	return state.ListRefresh{ID: max(now.UnixMilli(), lastRefresh(s)+1), Select: hosts.String(),
		Spread: min(time.Duration(n)*spreadPerHost, defaultSpreadLimit).Truncate(time.Second)}, n
}

func canRefresh(h *inventory.HostStatus, now time.Time) bool {
	return h.Report.Updates.Refreshes && !h.Report.Stopped && !h.Offline(now)
}

// checkRefresh checks an operator's request, and completes it.
func checkRefresh(s *state.State, v *inventory.Inventory, r *state.ListRefresh, now time.Time) error {
	hosts, err := fleet.ParseSelector(r.Select)
	switch {
	case err != nil:
		return refuse(reason.InvalidRequest, state.RefreshLists, "", "%v", err)
	case len(r.Select) > maxRefreshSelector:
		return refuse(reason.InvalidRequest, state.RefreshLists, "", "the selector is too long: %d bytes (limit: %d)", len(r.Select), maxRefreshSelector)
	case r.Spread > maxSpread:
		return refuse(reason.InvalidRequest, state.RefreshLists, "", "the spread is too long (limit: %s)", humanize.Duration(maxSpread))
	}
	usual, _ := newRefresh(s, v, hosts, now)
	if r.ID = usual.ID; r.Spread < 0 {
		r.Spread = usual.Spread
	}
	return nil
}

// runRefreshed is run on fresh package lists. It asks for them only once nothing else is in the
// run's way, because they would be old again after a wait in the queue.
func (a *attempt) runRefreshed() state.Record {
	asked := a.stored.Refresh
	if asked.ID != 0 {
		if a.now.Sub(asked.At()) >= refreshHolds { // the next attempt asks again
			return a.record(state.PolicyChange{Kind: state.Refreshed})
		}
		if rec := a.run(); !rec.Empty() {
			return rec
		}
		return a.record(state.PolicyChange{Kind: state.Refreshed})
	}
	rec := a.run()
	if rec.Empty() || !a.restsOnLists(rec.Command.Standing) || a.hoursEndSoon() {
		return rec
	}
	r, n := newRefresh(a.s, a.v, a.parsed.Select, a.now)
	if n == 0 {
		return rec
	}
	a.tried = time.Time{}
	return a.record(state.PolicyChange{Kind: state.Refreshing, Refresh: r,
		Reason: fmt.Sprintf("package lists of %s (%s)", humanize.Count(n, "host"), cmp.Or(r.Select, "all"))})
}

// restsOnLists reports whether fresher lists could change the outcome of an attempt. c may be nil.
func (a *attempt) restsOnLists(c *state.PolicyChange) bool {
	if t := a.parsed.Target; c == nil || t.Action != policy.Packages && (t.Action != policy.Kernel || t.Name != wire.Latest) {
		return false
	}
	if a.parsed.Schedule.Continuous() && !a.stored.Requested { // it looks for work all the time
		return c.Kind == state.Started
	}
	last := a.stored.Outcome
	newlyBlocked := c.Kind == state.Blocked && !c.Queued && (last.Kind != state.Blocked || last.Queued)
	return c.Kind == state.Started || c.Kind == state.Idle || newlyBlocked
}

// hoursEndSoon reports whether a further wait could make the run miss its range of hours.
func (a *attempt) hoursEndSoon() bool {
	return !a.stored.Requested && !a.parsed.Schedule.Open(a.wall.Add(time.Minute))
}

// awaitsLists reports whether the run still waits for a host's answer to its request. It is then tried again in a second.
func (a *attempt) awaitsLists() bool {
	r := a.stored.Refresh
	limit := min(r.Spread+refreshGrace, refreshHolds)
	if a.parsed.Urgency == policy.Emergency {
		limit = emergencyRefresh
	}
	if r.ID == 0 || a.now.Sub(r.At()) >= limit || a.hoursEndSoon() {
		return false
	}
	for _, h := range a.v.ByID {
		if d := a.s.Decided(h.ID); h.Report.Going != "" || d != nil && d.Phase.Acting() {
			continue // it cannot answer before its reboot or change has ended
		}
		digest := h.Report.Updates.Digest
		if canRefresh(h, a.now) && (!answered(a.s, h, r.ID) || digest != "" && a.v.Updates.List(digest) == nil) && a.parsed.Select.Matches(h.Labels) {
			a.tried = a.now.Add(time.Second - a.interval())
			return true
		}
	}
	return false
}
