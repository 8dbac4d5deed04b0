package control

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// followShards stores the blocks and lifts of other shards, and then blocks the updates that have
// failed on enough hosts of the whole fleet.
func (t *turn) followShards() {
	if t.Inventory.Board == nil {
		return
	}
	if t.adoptBlocks(); t.rec.Empty() {
		t.blockAcrossShards()
	}
}

func (t *turn) adoptBlocks() {
	news := map[packages.Release]state.UpdateEvent{}
	for e := range t.Inventory.Board.Sharing() {
		for _, v := range e.Packages.Verdicts {
			for _, release := range v.Releases {
				if own, _ := t.State.BlockOf(release); state.BlockRank(v.Rank) > max(own, news[release].Rank) {
					news[release] = state.UpdateEvent{Kind: state.BlockAdopted, Release: release, Rank: state.BlockRank(v.Rank), Shard: cmp.Or(v.Shard, string(e.Shard)), Reason: v.Reason, Ruling: v.Ruling}
				}
			}
		}
	}
	t.emitInRollouts(news)
}

func (t *turn) blockAcrossShards() {
	confirmed := map[packages.Release]state.UpdateEvent{}
	for e := range t.Inventory.Board.Sharing() {
		for release, x := range e.Packages.Updates {
			if x.Claims == 0 || t.State.UpdateBlocked(release) {
				continue
			}
			if record, shards := t.fleetRecord(release); record.Confirmed() {
				why := fmt.Sprintf("%s failed on %s (%s): %s", release, fleet.Count(record.Claims), humanize.List(shards, 3, len(shards)), record.Symptom)
				confirmed[release] = state.UpdateEvent{Kind: state.UpdateBlocked, Release: release, Reason: strings.TrimSuffix(why, ": "), Ruling: record.Ruling()}
			}
		}
	}
	t.emitInRollouts(confirmed)
}

// emitInRollouts records events, each with the newest rollout that has its update. A shard that has none
// makes no block of its own.
func (t *turn) emitInRollouts(events map[packages.Release]state.UpdateEvent) {
	if len(events) == 0 {
		return
	}
	newest := map[packages.Release]string{}
	for _, r := range t.State.Rollouts() {
		for _, release := range r.Releases() {
			newest[release] = r.ID
		}
	}
	for _, release := range slices.Sorted(maps.Keys(events)) {
		e := events[release]
		if e.Rollout = newest[release]; !t.full() && (e.Rollout != "" || e.Kind == state.BlockAdopted) {
			t.event(e)
		}
	}
}

// fleetRecord returns the counts of an update in all shards, and the shards in which it has failed.
func (t *turn) fleetRecord(release packages.Release) (sum *state.TrackRecord, failedIn []string) {
	sum = new(*cmp.Or(t.State.Updates.Of(release), &state.TrackRecord{}))
	if sum.Claims > 0 && t.Inventory.Board != nil {
		failedIn = append(failedIn, string(t.Inventory.Board.Own))
	}
	for e, x := range t.Inventory.Board.Evidence(release, t.State.Lifts(release)) {
		if sum.Healthy += x.Healthy; x.Claims > 0 {
			evidence := cmp.Or(x.Evidence, verdict.Evidence{Failures: 1, Cures: 1, Isolated: true}) // an earlier release counts only claims
			sum = sum.With(string(e.Shard), x.Claims, x.Failed, evidence, t.Now)
			sum.Symptom, failedIn = cmp.Or(sum.Symptom, x.Symptom), append(failedIn, string(e.Shard))
		}
	}
	return sum, failedIn
}

// hasSecondOpinion reports whether another shard has an update in a rollout, and so confirms or clears a claim against it.
func (t *turn) hasSecondOpinion(release packages.Release) bool {
	for range t.Inventory.Board.Evidence(release, t.State.Lifts(release)) {
		return true
	}
	return false
}
