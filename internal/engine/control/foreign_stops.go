package control

import (
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// A service that someone else has stopped holds a rollout, because a package's script may be the cause, and the
// update cannot be checked. After the watch period the rollout goes on without that host, and another one is the
// canary. If the stop follows the update there too, the hold lasts: going on would stop the service everywhere.

// holdEnds returns when a stop on a single host no longer holds its rollout.
func holdEnds(r *rollout.Rollout, x *state.Trouble) time.Time { return x.Since.Add(r.Watch()) }

// outlastStops records the stops that a rollout no longer waits for, because their time is up or an operator has resumed it.
func (t *turn) outlastStops(r *rollout.Rollout, all *troubles) {
	repeated := t.repeatedStops(r, all)
	for _, x := range all.outside {
		timeIsUp := t.reached(holdEnds(r, x.Trouble)) && repeated[x.Symptom] == nil
		waitIsOver := timeIsUp || r.Passes(gate.RuleSymptom)
		if waitIsOver && !x.Outlasted && !t.full() {
			outlasted := *x.Trouble
			outlasted.Outlasted = true
			t.event(state.UpdateEvent{Kind: state.TroubleNoted, Rollout: r.ID, Host: x.seen.ID, Trouble: &outlasted})
		}
	}
}

// repeatedStops returns the hosts of each stop that may follow the updates of an unfinished rollout: it has
// happened on two or more hosts, and on at least half of the peers that have one of those updates.
func (t *turn) repeatedStops(r *rollout.Rollout, all *troubles) map[verdict.Symptom][]fleet.HostID {
	if len(all.outside) < gate.RevertHosts || r.PastItsWaves() {
		return nil
	}
	stops := map[verdict.Symptom][]fleet.HostID{}
	for _, x := range all.outside {
		stops[x.Symptom] = append(stops[x.Symptom], x.seen.ID)
	}
	for symptom, hosts := range stops {
		if len(hosts) < gate.RevertHosts || t.peersWithUpdates(r, hosts[0]) > 2*len(hosts) {
			delete(stops, symptom)
		}
	}
	return stops
}

// peersWithUpdates returns how many of a host's peers have the rarest of the updates that it has, or is getting, from a rollout.
func (t *turn) peersWithUpdates(r *rollout.Rollout, id fleet.HostID) int {
	h := t.State.Decided(id)
	install := h.InstallOf(r.ID)
	if install == nil && h.Rollout == r.ID && h.Act != nil {
		install = &state.Install{Pick: h.Act.Pick, Peers: h.Act.Peers}
	}
	if install == nil || install.Pick == "" {
		return 0
	}
	having := func(release packages.Release) int { return t.State.Updates.Of(release).Group(install.Peers).Healthy }
	var counts []int
	for _, release := range install.Pick.In(r.AllSets()).Releases() {
		counts = append(counts, having(release))
	}
	if len(counts) == 0 {
		return 0
	}
	return slices.Min(counts)
}

// holdForStop returns the reason for a hold by what someone else has stopped, or "".
func (t *turn) holdForStop(r *rollout.Rollout, all *troubles) string {
	repeated := t.repeatedStops(r, all)
	for _, x := range slices.Concat(all.outside, all.unrecorded) {
		if x.Outlasted || x.Suspects != "" {
			continue
		}
		if hosts := repeated[x.Symptom]; hosts != nil {
			return fmt.Sprintf(`on %s (%s), %s, so the update may be the cause; the rollout continues when that ends, or you run "afloat rollout resume %s"`,
				fleet.Count(len(hosts)), t.Some(hosts), x.Symptom, r.ID)
		}
		return fmt.Sprintf("on %s, %s, so the update cannot be checked; the rollout continues when that ends, or after %s without that host",
			t.Inventory.Name(x.seen.ID), x.Symptom, humanize.Duration(r.Watch()))
	}
	return ""
}

// leftBehind counts the hosts of a wave that wait in the middle of their order for a stop which the rollout has outlasted.
func (t *turn) leftBehind(r *rollout.Rollout, wave int) (n int) {
	for _, x := range t.troublesOf(r).outside {
		if h := t.State.Decided(x.seen.ID); x.Outlasted && stallsOrder(h, x.Trouble) && h.Wave == wave {
			n++
		}
	}
	return n
}
