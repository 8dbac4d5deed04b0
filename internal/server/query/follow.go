package query

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/view"
)

// followed is a rollout that somebody watches: its hosts, and when each changed.
// Whoever watches gets what has changed since it last asked.
type followed struct {
	moves   uint64    // of the event loop, when it was last looked at
	looked  time.Time // at its hosts
	asked   time.Time
	version uint64
	hosts   []api.RolloutHost
	changed []uint64 // the version in which each of hosts changed
}

const (
	// relook is how often the hosts are listed although nothing was heard or
	// decided: what one waits for may end with time.
	relook = 5 * time.Second
	// unwatched is for how long a rollout is followed that nobody asks for.
	unwatched = time.Minute
	// explained is how many waiting hosts get their reason in a listing. `afloat explain host` gives it for any.
	explained = 100
)

// follow lists the hosts of a rollout that changed since the cursor, 0 for all, and returns the next
// cursor. moves is that of the event loop. Sorting and comparing happen in the caller's goroutine.
func (s *Service) follow(ctx context.Context, id string, cursor, moves uint64) (since []api.RolloutHost, next uint64, err error) {
	done, err := s.throttle.Copy(ctx, "follow") // guards s.follows
	if err != nil {
		return nil, 0, err
	}
	defer done()
	now := s.clock.Now()
	maps.DeleteFunc(s.follows, func(_ string, f *followed) bool { return now.Sub(f.asked) > unwatched })
	f := s.follows[id]
	if f == nil { // versions of an earlier server were lower
		f = &followed{version: uint64(now.UnixNano())}
		s.follows[id] = f
	}
	if f.asked = now; f.looked.IsZero() || f.moves < moves || now.Sub(f.looked) > relook {
		hosts, err := s.members(ctx, id)
		if err != nil {
			return nil, 0, err
		}
		f.look(hosts)
		f.moves, f.looked = moves, now
	}
	if cursor > f.version {
		cursor = 0
	}
	since = []api.RolloutHost{}
	for i, m := range f.hosts {
		if f.changed[i] > cursor {
			since = append(since, m)
		}
	}
	for part := range slices.Chunk(since, loop.HostsPerStep) { // added last, so that a heartbeat does not count as a change
		err := s.loop.Inspect(ctx, func(_ *state.State, v *inventory.Inventory, _ time.Time) {
			for i := range part {
				if h := v.Host(fleet.HostID(part[i].ID)); h != nil {
					part[i].Seen = h.Heard.UTC()
				}
			}
		})
		if err != nil {
			return nil, 0, err
		}
	}
	return since, f.version, nil
}

// members lists the hosts that a rollout has taken or selects, by name and ID.
func (s *Service) members(ctx context.Context, id string) ([]api.RolloutHost, error) {
	var parts [][]api.RolloutHost
	err := s.walkRollout(ctx, id, func(x view.Roster) {
		rows := make([]api.RolloutHost, 0, x.Part.Len())
		for m := range x.All() {
			rows = append(rows, m)
		}
		x.AddTimes(rows)
		parts = append(parts, rows)
	})
	all := slices.Concat(parts...)
	if err == nil {
		err = s.explainWaits(ctx, id, explained, all)
	}
	slices.SortFunc(all, compareMembers)
	return all, err
}

// explainWaits adds the reason to the first few waiting hosts among the rows of a rollout.
func (s *Service) explainWaits(ctx context.Context, id string, limit int, rows []api.RolloutHost) error {
	var waiting []*api.RolloutHost
	for i := 0; i < len(rows) && len(waiting) < limit; i++ {
		if rows[i].Phase == api.HostWaiting && rows[i].Wave == "" {
			waiting = append(waiting, &rows[i])
		}
	}
	if len(waiting) == 0 {
		return nil
	}
	steps := func(f *loop.Fleet) ([][]*api.RolloutHost, int) { // finding a host's wave reads the whole queue
		return slices.Collect(slices.Chunk(waiting, 1+explained*loop.HostsPerStep/(1+len(f.Inventory.ByID)))), 1
	}
	return loop.InSteps(ctx, s.loop.WithIndex(only(id)), steps, func(f *loop.Fleet, part []*api.RolloutHost) {
		if x := roster(f, id, s.clock.Now()); x.Rollout != nil {
			x.ExplainWaits(part)
		}
	})
}

func compareMembers(a, b api.RolloutHost) int {
	return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID))
}

// sameMember compares by value, because each result of members has its own copy of Rebooted.
func sameMember(a, b api.RolloutHost) bool {
	if a.Rebooted != nil && b.Rebooted != nil && *a.Rebooted == *b.Rebooted {
		a.Rebooted = b.Rebooted
	}
	return a == b
}

// look takes in a new result of members.
func (f *followed) look(hosts []api.RolloutHost) {
	f.version++
	changed, old := make([]uint64, len(hosts)), 0
	for i, m := range hosts {
		for old < len(f.hosts) && compareMembers(f.hosts[old], m) < 0 {
			old++
		}
		if changed[i] = f.version; old < len(f.hosts) && sameMember(f.hosts[old], m) {
			changed[i] = f.changed[old]
		}
	}
	f.hosts, f.changed = hosts, changed
}
