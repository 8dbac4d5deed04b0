package eligible

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// offlineVoter is how long a host that went offline during or after a rollout still counts as working.
// Otherwise one night without the hosts that lack an update would prove it.
const offlineVoter = 24 * time.Hour

// CountProof returns the event that proves those updates of a pending set which most working hosts of
// its rollout have. Hosts without the package, or with a hold on it, do not count.
func CountProof(s *state.State, v *inventory.Inventory, p *state.ProvenSet, now time.Time) state.UpdateEvent {
	r := s.Rollout(p.Rollout)
	hosts := votersOf(s, v, r, p.Set.Platform, now)
	lacking, count := hosts.lacking(&p.Set), &state.ProofCount{}
	for _, release := range slices.Sorted(maps.Keys(lacking)) {
		own := s.Updates.Of(release).Own(r)
		if own == nil {
			own = cmp.Or(s.Updates.Of(release), &state.TrackRecord{}) // an earlier release of afloat has counted
		}
		lateHostSoaks := p.Pending == state.Minority && now.Sub(own.At) < r.CanarySoak(len(r.Waves)-1)
		lack := lacking[release]
		have := min(own.Healthy, hosts.all-lack)
		noneLacks := lack == 0 && p.Pending == state.Uncounted
		if !lateHostSoaks && (have > lack || noneLacks) {
			count.Majority = append(count.Majority, release)
		}
	}
	return state.UpdateEvent{Kind: state.ProofCounted, Rollout: r.ID, Platform: p.Set.Platform, Count: count}
}

// voters are the working hosts of a rollout on one platform.
type voters struct {
	sets   []packages.Set
	groups map[voter]int
	all    int
}

// voter is all that decides which updates a host lacks. The list is nil if it is unknown.
type voter struct {
	list      *packages.List
	installed packages.Pick
}

func votersOf(s *state.State, v *inventory.Inventory, r *rollout.Rollout, on packages.Platform, now time.Time) voters {
	out := voters{sets: r.AllSets(), groups: map[voter]int{}}
	for _, h := range v.ByID {
		inRollout := r.Policy.Select.Matches(h.Labels) && !OutsideSample(r, h.ID)
		takesUpdates := mayAct(h) && h.Report.Can(wire.ActionPackages)
		if !inRollout || !takesUpdates || outOfService(h, r, now) {
			continue
		}
		x := voter{list: v.Updates.List(h.Report.Updates.Digest)}
		if x.list != nil && !x.list.Platform.Same(on) {
			continue
		}
		if h.Report.Updates.Error != "" { // an outdated list does not show that the host needs nothing
			x.list = nil
		}
		if install := s.Decided(h.ID).InstallOf(r.ID); install != nil {
			x.installed = install.Pick
		}
		out.groups[x]++
		out.all++
	}
	return out
}

// mayAct reports whether a host carries out orders: it neither only observes, nor is paused.
func mayAct(h *inventory.HostStatus) bool { return h.Mode == fleet.ModeAct && h.Pause == nil }

// outOfService reports whether an offline host is not expected back soon.
func outOfService(h *inventory.HostStatus, r *rollout.Rollout, now time.Time) bool {
	longOffline := h.Heard.Before(r.Started) || now.Sub(h.Heard) > offlineVoter
	return h.Offline(now) && (h.Ephemeral || longOffline)
}

// lacking counts the hosts that lack each update of a set, or may lack it.
func (hosts voters) lacking(set *packages.Set) map[packages.Release]int {
	out, entries := map[packages.Release]int{}, set.Entries()[:len(set.Packages)]
	byName := map[string][]packages.Entry{}
	for _, e := range entries {
		out[e.Release], byName[e.Name] = 0, append(byName[e.Name], e)
	}
	for x, n := range hosts.groups {
		lacks := map[packages.Release]bool{}
		if x.list == nil {
			for release := range out {
				lacks[release] = true
			}
		} else {
			lacks = pendingIn(x.list, byName)
		}
		for _, release := range x.installed.In(hosts.sets).Releases() { // the list may be older than the installation
			delete(lacks, release)
		}
		for release := range lacks {
			out[release] += n
		}
	}
	return out
}

// pendingIn returns the updates of which a list shows an older version.
func pendingIn(l *packages.List, byName map[string][]packages.Entry) map[packages.Release]bool {
	out := map[packages.Release]bool{}
	for i := range l.Updates {
		u := &l.Updates[i]
		for _, e := range byName[u.Name] {
			if upgradable(u) && l.Format.Compare(u.Installed, e.Version) < 0 {
				out[e.Release] = true
			}
		}
	}
	return out
}
