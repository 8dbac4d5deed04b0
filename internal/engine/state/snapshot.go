package state

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"
	"unique"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// snapshot is State as it is stored.
type snapshot struct {
	Version    int                         `json:"version"`
	Seq        uint64                      `json:"seq"`
	At         time.Time                   `json:"at"`
	Hosts      map[fleet.HostID]*Host      `json:"hosts"`
	Rollouts   []*rollout.Rollout          `json:"rollouts"`
	Count      int                         `json:"count,omitempty"` // of rollouts, those that have retired too
	Bad        map[bundle.Digest]Bad       `json:"bad"`
	BadName    map[string]Bad              `json:"bad_name,omitempty"`
	Proofs     map[string]Proof            `json:"proofs,omitempty"`
	Times      Table                       `json:"times,omitempty"`
	Normal     gate.Normal                 `json:"normal,omitzero"`
	Outages    map[string]time.Time        `json:"outages,omitempty"`
	Trials     map[bundle.Digest]time.Time `json:"trials,omitempty"`
	Tracked    []*Tracked                  `json:"tracked,omitempty"`
	Standing   Policies                    `json:"standing,omitempty"`
	Updates    TrackRecords                `json:"updates,omitempty"`
	Confirmed  []Confirmed                 `json:"confirmed,omitempty"`
	Accepted   acceptanceLog               `json:"accepted,omitzero"`
	ProvenSets []ProvenSet                 `json:"proven_sets,omitempty"`
	Refreshes  []StoredRefresh             `json:"refreshes,omitempty"`
	Lifts      map[packages.Release]lift   `json:"lifts,omitempty"`
	Firmware   []FirmwareBoot              `json:"firmware,omitempty"`
	Local      LocalBlocks                 `json:"local_blocks,omitempty"`
	Approvals  approvalLog                 `json:"approvals,omitzero"`
}

// snapshotVersion 2 adds the data of record version 5, 3 that of version 6, 4 that of version 7, 5 that of version 8, 6 that of version 9,
// and 7 that of version 10. Earlier snapshots are read as they are.
const snapshotVersion = 7

// Snapshot encodes the state, so that only later records need to be replayed.
func (s *State) Snapshot() ([]byte, error) {
	data, err := json.Marshal(snapshot{snapshotVersion, s.seq, s.at, s.hosts, s.Rollouts(), s.Begun, s.BadBundles, s.BadTargets, s.proofs, s.times, s.normal, s.outages, s.Trials, s.Tracked, s.Standing, s.Updates, s.Confirmed, s.accepted, s.provenSets, s.refreshes, s.lifts, s.firmware, s.localBlocks, s.approvals})
	if err != nil {
		return nil, fmt.Errorf("encode snapshot: %w", err)
	}
	return data, nil
}

// Restore reads what Snapshot made.
func Restore(data []byte) (*State, error) { return RestoreSharing(data, nil) }

// RestoreSharing is Restore as NewSharing is New.
func RestoreSharing(data []byte, shelf policy.Shelf) (*State, error) {
	var snap snapshot
	err := json.Unmarshal(data, &snap)
	if snap.Version > snapshotVersion {
		return nil, fmt.Errorf("read snapshot: version %d (supported: %d): a newer release of afloat wrote it; run that release", snap.Version, snapshotVersion)
	}
	if err != nil {
		return nil, fmt.Errorf("read snapshot: %w", err)
	}
	if snap.Version < 1 {
		return nil, fmt.Errorf("read snapshot: version %d (supported: %d)", snap.Version, snapshotVersion)
	}
	s := NewSharing(shelf)
	s.seq, s.at, s.Begun, s.normal = snap.Seq, snap.At, max(snap.Count, len(snap.Rollouts)), snap.Normal
	for id, h := range snap.Hosts {
		if h != nil {
			h.share()
			s.setTrouble(id, h, h.Trouble)
			if s.hosts[id] = h; h.Aside != nil || h.FailedChecks != nil {
				s.scheduleRetry(id, h)
			}
		}
	}
	maps.Copy(s.BadBundles, snap.Bad)
	maps.Copy(s.BadTargets, snap.BadName)
	maps.Copy(s.lifts, snap.Lifts)
	maps.Copy(s.proofs, snap.Proofs)
	maps.Copy(s.times, snap.Times)
	maps.Copy(s.outages, snap.Outages)
	maps.Copy(s.Trials, snap.Trials)
	maps.Copy(s.Standing, snap.Standing)
	for source, records := range snap.Updates {
		if records = without(records, func(t *TrackRecord) bool { return t == nil }); records != nil {
			s.Updates[source] = records
		}
	}
	s.Confirmed, s.accepted, s.provenSets = snap.Confirmed, snap.Accepted, snap.ProvenSets
	s.firmware, s.localBlocks, s.approvals = snap.Firmware, snap.Local, snap.Approvals
	maps.DeleteFunc(s.Standing, func(_ string, p *StoredPolicy) bool { return p == nil })
	s.Tracked = slices.DeleteFunc(snap.Tracked, func(t *Tracked) bool { return t == nil || t.Hosts == nil })
	for _, r := range snap.Refreshes {
		if err := s.addRefresh(r.ListRefresh); err != nil {
			return nil, fmt.Errorf("read snapshot: %w", err)
		}
	}
	for _, r := range snap.Rollouts {
		if r == nil {
			return nil, fmt.Errorf("read snapshot: a rollout is missing")
		}
		if err := r.Restore(shelf); err != nil {
			return nil, fmt.Errorf("read snapshot: %w", err)
		}
		s.rollouts[r.ID], s.RolloutIDs = r, append(s.RolloutIDs, r.ID)
		for _, d := range r.Bundles { // snapshots from before name no trials
			if _, known := s.Trials[d]; !known {
				s.Trials[d] = time.Time{}
			}
		}
	}
	if snap.Version < 5 {
		s.seedParts()
	}
	return s, nil
}

// share lets hosts have one copy of the words that most of them have in common:
// decoded they would have as many as there are hosts.
func (h *Host) share() {
	h.Live, h.Prev, h.Phase = one(h.Live), one(h.Prev), one(h.Phase)
	h.Rollout, h.Reason, h.BackIn = one(h.Rollout), one(h.Reason), one(h.BackIn)
	h.Earlier = slices.Clone(h.Earlier) // without room for more
	for i, d := range h.Older {
		h.Older[i] = one(d)
	}
	for i := range h.Installs {
		x := &h.Installs[i]
		x.Rollout, x.Set, x.Pick, x.Peers = one(x.Rollout), one(x.Set), one(x.Pick), one(x.Peers)
	}
	for i := range h.Earlier {
		h.Earlier[i].Rollout = one(h.Earlier[i].Rollout)
	}
}

func one[T comparable](v T) T { return unique.Make(v).Value() }
