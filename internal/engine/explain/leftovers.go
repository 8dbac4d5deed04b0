package explain

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/engine/tally"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// leftoverNames is how many hosts a Leftover names.
const leftoverNames = 5

// Leftover is what the revert of one rollout leaves to another: hosts that keep a blocked version,
// and hosts that no longer get it.
type Leftover struct {
	// BlockedBy is the reverted rollout. From is the other one, or "" for hosts that no known rollout has changed.
	BlockedBy, From string
	// Name is that of From's policy, and Revertible reports whether From accepts a revert.
	Name       string
	Revertible bool
	// TakesBack is set while From has a revert of its own under way.
	TakesBack bool
	// Versions are for people, and sorted. Updates are those of them that are package updates.
	Versions []string
	Updates  []packages.Release
	// Blocks are the names by which the versions are unblocked.
	Blocks []string
	// Keep counts the hosts that have a version, and Names has some of them.
	Keep  int
	Names []string
	// Waiting counts the hosts that From has not started, and that do not get a version.
	Waiting int
	// KeepIDs and WaitingIDs are the hosts that Keep and Waiting count.
	KeepIDs, WaitingIDs []string

	last fleet.HostID // a host with several versions counts once
}

// Leftovers collects the leftovers of a set of versions. Hosts may be added in parts.
type Leftovers struct {
	holdings *holdings
	// preview is set if the versions are not blocked yet.
	preview bool
	newest  time.Time
	groups  map[[2]string]*Leftover
	// terms and due last from one part to the next, because choosing updates is slow.
	terms map[*rollout.Rollout]*eligible.Terms
	due   map[offered][]holding
}

type offered struct {
	by   *rollout.Rollout
	task *eligible.Task
}

// BlockedLeftovers is about the versions that are blocked now.
func BlockedLeftovers(s *state.State) *Leftovers {
	set := s.BlockedVersions()
	all := &Leftovers{holdings: newHoldings(set), groups: map[[2]string]*Leftover{}}
	for _, bad := range slices.AppendSeq(slices.Collect(maps.Values(set.Bundles)), maps.Values(set.Targets)) {
		all.newest = state.Later(all.newest, bad.At)
	}
	return all
}

// PreviewLeftovers is about the versions that a revert would block.
func PreviewLeftovers(set state.Versions) *Leftovers {
	return &Leftovers{holdings: newHoldings(set), preview: true, groups: map[[2]string]*Leftover{}}
}

// Add examines some hosts. It does nothing if the set is empty.
func (all *Leftovers) Add(s *state.State, v *inventory.Inventory, hosts []fleet.HostID, now time.Time) {
	if all.holdings.set.Empty() {
		return
	}
	if all.terms == nil {
		all.terms, all.due = map[*rollout.Rollout]*eligible.Terms{}, map[offered][]holding{}
	}
	var running []*eligible.Terms
	for _, r := range s.Rollouts() {
		if (r.Phase == rollout.PhaseRunning || r.Phase == rollout.PhasePaused) && (all.preview || !all.newest.Before(r.Started)) {
			if all.terms[r] == nil {
				all.terms[r] = eligible.NewTerms(s, v, r, now)
			}
			running = append(running, all.terms[r])
		}
	}
	for _, id := range hosts {
		h, seen := s.Decided(id), v.Host(id)
		if seen == nil || seen.Ended() || h != nil && (h.Gone != "" || h.Phase == rollout.Reverting) {
			continue
		}
		has := all.holdings.of(s, v, h, seen)
		for _, x := range has {
			if stays(h, x) {
				all.keep(seen, x, now)
			}
		}
		if !all.preview {
			all.keepReinstalled(s, v, h, seen, has, now)
		}
		for _, terms := range running {
			r := terms.Rollout
			if _, started := tally.Membership(r, id, h); !started && r.Policy.Select.Matches(seen.Labels) {
				all.wait(v, terms, seen, has, now)
			}
		}
	}
}

// relistTime is how long a host may take to report its packages after an order.
const relistTime = 30 * time.Second

// keepReinstalled counts a host that reports a blocked update which no rollout explains, as after another updater has installed it.
func (all *Leftovers) keepReinstalled(s *state.State, v *inventory.Inventory, h *state.Host, seen *inventory.HostStatus, has []holding, now time.Time) {
	if h != nil && (h.Phase.Acting() || now.Sub(h.Since) < relistTime) {
		return
	}
	for _, x := range all.holdings.reported(v.Updates.Installed(seen.Report.Updates.InstalledDigest)) {
		by := s.Rollout(x.bad.Rollout)
		counted := slices.ContainsFunc(has, func(y holding) bool { return y.update == x.update && stays(h, y) })
		reverting := by != nil && by.Phase == rollout.PhaseReverting
		if !counted && !reverting && stays(h, x) && !all.awaitsUndo(s, seen.ID, h, x.update) {
			all.keep(seen, x, now)
		}
	}
}

// awaitsUndo reports whether the rollout that gave a host an update is still to take it back. h may be nil.
func (all *Leftovers) awaitsUndo(s *state.State, id fleet.HostID, h *state.Host, update packages.Release) bool {
	return h != nil && slices.ContainsFunc(h.Installs, func(x state.Install) bool {
		r := s.Rollout(x.Rollout)
		if !slices.ContainsFunc(all.holdings.pick(r, x.Pick).entries, func(e packages.Entry) bool { return e.Release == update }) {
			return false
		}
		_, undoing := r.Undoing[id]
		withdrawn := undoing && h.Withdraws(r, update)
		return withdrawn || r.Phase == rollout.PhaseReverting
	})
}

// stays reports false if a revert is taking a version from a host, or has failed to, which has its own alert.
// A suspect that a rollout tries again is meant to be there.
func stays(h *state.Host, x holding) bool {
	if x.from == nil {
		return h == nil || !h.RevertFailed()
	}
	onRetry := x.bad.Ruling.Retries() && slices.Contains(x.from.Retry.Tried, x.update)
	reverts := x.from.ID == x.bad.Rollout && x.from.Back.CalledOff == ""
	return !onRetry && !reverts && x.from.Phase.CanGo(rollout.PhaseReverting)
}

func (all *Leftovers) keep(seen *inventory.HostStatus, x holding, now time.Time) {
	if g := all.group(x, now); g.last != seen.ID {
		g.KeepIDs = append(g.KeepIDs, string(seen.ID))
		if g.last, g.Keep = seen.ID, g.Keep+1; g.Keep <= leftoverNames {
			g.Names = append(g.Names, seen.Name)
		}
	}
}

// wait counts a host that a running rollout has not started, if a block keeps a version from it or would.
func (all *Leftovers) wait(v *inventory.Inventory, terms *eligible.Terms, seen *inventory.HostStatus, has []holding, now time.Time) {
	r := terms.Rollout
	task, b := terms.Offer(seen, now)
	var due []holding
	switch {
	case all.preview && task != nil && (b == nil || b.Kind != eligible.KindHas):
		key := offered{r, task}
		if _, known := all.due[key]; !known {
			all.due[key] = all.holdings.in(v, r, task)
		}
		due = all.due[key]
	case !all.preview && b.Overtakes(r):
		due = []holding{{bad: state.Bad{Rollout: b.BlockedBy}, from: r}}
	}
	var g *Leftover
	for _, x := range due {
		hasIt := func(y holding) bool {
			return y.bad.Rollout == x.bad.Rollout && (x.version == "" || x.version == y.version)
		}
		if x.bad.Rollout != r.ID && !slices.ContainsFunc(has, hasIt) {
			g = all.group(x, now)
		}
	}
	if g != nil {
		g.Waiting, g.WaitingIDs = g.Waiting+1, append(g.WaitingIDs, string(seen.ID))
	}
}

func (all *Leftovers) group(x holding, now time.Time) *Leftover {
	key := [2]string{x.bad.Rollout}
	if x.from != nil {
		key[1] = x.from.ID
	}
	g := all.groups[key]
	if g == nil {
		g = &Leftover{BlockedBy: key[0], From: key[1]}
		if all.groups[key] = g; x.from != nil {
			g.Name, g.Revertible = x.from.Policy.Name, !state.RevertExpired(x.from, now)
			g.TakesBack = x.from.TakesBack()
		}
	}
	if i, known := slices.BinarySearch(g.Versions, x.version); !known && x.version != "" {
		if g.Versions = slices.Insert(g.Versions, i, x.version); x.update != "" {
			g.Updates = append(g.Updates, x.update)
		}
	}
	if name := cmp.Or(string(x.live), x.version); name != "" && !slices.Contains(g.Blocks, name) {
		g.Blocks = append(g.Blocks, name)
	}
	return g
}

// List returns the leftovers, those with the most hosts first.
func (all *Leftovers) List() (list []Leftover) {
	for _, g := range all.groups {
		slices.Sort(g.Updates)
		list = append(list, *g)
	}
	slices.SortFunc(list, func(a, b Leftover) int {
		return cmp.Or(b.Keep-a.Keep, b.Waiting-a.Waiting, cmp.Compare(a.From, b.From), cmp.Compare(a.BlockedBy, b.BlockedBy))
	})
	return list
}

// Text describes the hosts. It is true both before and after the revert.
func (x Leftover) Text() string {
	versions := cmp.Or(humanize.List(x.Versions, 3, len(x.Versions)), "its version")
	hosts := fmt.Sprintf("%s (%s)", fleet.Count(x.Keep), humanize.List(x.Names, 3, x.Keep))
	switch {
	case x.From == "":
		return fmt.Sprintf("%s stays on %s, where no rollout can revert it", versions, hosts)
	case x.Keep == 0:
		return fmt.Sprintf("rollout %s (%s) cannot give %s to %s", x.From, x.Name, versions, fleet.Count(x.Waiting))
	}
	parts := []string{fmt.Sprintf("rollout %s (%s) leaves %s on %s", x.From, x.Name, versions, hosts)}
	if x.Waiting > 0 {
		parts = append(parts, fmt.Sprintf("cannot give %s to %d more", humanize.Plural(len(x.Versions), "it", "them"), x.Waiting))
	}
	return strings.Join(parts, ", and ")
}
