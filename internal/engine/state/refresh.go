package state

import (
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// RefreshLists is the verb of an operator's ListRefresh.
const RefreshLists Verb = "refresh"

// Requests are kept for hosts that are offline, within these limits.
const (
	refreshKept  = 7 * 24 * time.Hour
	maxRefreshes = MaxPolicies + 56
)

// ListRefresh asks hosts to refresh their package lists.
type ListRefresh struct {
	// ID is the time of the request on the server's clock, in Unix milliseconds. Unlike a counter,
	// it does not repeat after a backup is restored.
	ID     int64  `json:"id"`
	Select string `json:"select,omitempty"`
	// Spread is the time over which the hosts start.
	Spread time.Duration `json:"spread_ns,omitempty"`
}

// At returns when the request was made.
func (r ListRefresh) At() time.Time { return time.UnixMilli(r.ID) }

// StoredRefresh is a ListRefresh with its parsed selector.
type StoredRefresh struct {
	ListRefresh
	Hosts fleet.Selector `json:"-"`
}

// Refreshes returns the stored requests, oldest first. The caller must not change them.
func (s *State) Refreshes() []StoredRefresh { return s.refreshes }

// RequestedRefresh returns the request that a command makes, and whether it makes one. c may be nil.
func (c *Command) RequestedRefresh() (ListRefresh, bool) {
	switch {
	case c == nil:
		return ListRefresh{}, false
	case c.Standing != nil:
		return c.Standing.Refresh, c.Standing.Kind == Refreshing
	}
	return c.Refresh, c.Verb == RefreshLists
}

func (s *State) addRefresh(r ListRefresh) error {
	hosts, err := fleet.ParseSelector(r.Select)
	if err != nil {
		return fmt.Errorf("refresh of package lists: %w: %w", err, rollout.ErrIllegal)
	}
	kept := slices.DeleteFunc(slices.Clone(s.refreshes), func(old StoredRefresh) bool {
		age := r.At().Sub(old.At())
		superseded := old.Select == r.Select && age > old.Spread
		return age > refreshKept || superseded
	})
	kept = append(kept, StoredRefresh{r, hosts})
	s.refreshes = kept[max(0, len(kept)-maxRefreshes):]
	return nil
}
