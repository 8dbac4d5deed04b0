package compat

import (
	"bytes"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/test/compat/compattest"
)

// firstWithOverlap is the first record version that has a log of several kinds of rollouts on the same hosts.
const firstWithOverlap = 7

// TestRolloutLog rebuilds the state from the log of each record version, both from the start
// and from a snapshot. A new version fails here until it has a fixture.
func TestRolloutLog(t *testing.T) {
	const complete, paused = rollout.PhaseComplete, rollout.PhasePaused
	for version := range state.RecordVersion + 1 {
		for _, dir := range compattest.Fixtures(t, fmt.Sprint("testdata/log-", version)) {
			checkLog(t, filepath.Base(dir), version, complete, rollout.PhaseReverted, paused)
		}
		if version >= firstWithOverlap {
			checkLog(t, fmt.Sprint("overlap-", version), version, complete, complete, complete, paused, rollout.PhaseRunning)
		}
	}
}

func checkLog(t *testing.T, dir string, version int, want ...rollout.Phase) {
	t.Run(dir+"/whole", func(t *testing.T) { replay(t, state.New(), dir, version, want) })
	t.Run(dir+"/snapshot", func(t *testing.T) {
		s, err := state.Restore(fixture(t, dir+"/snapshot.json"))
		check(t, err)
		replay(t, s, dir, version, want)
	})
	t.Run(dir+"/final snapshot", func(t *testing.T) {
		stored := fixture(t, dir+"/final.json")
		s, err := state.Restore(stored)
		check(t, err)
		holds(t, s, stored)
	})
}

func replay(t *testing.T, s *state.State, dir string, version int, want []rollout.Phase) {
	for line := range bytes.Lines(fixture(t, dir+"/log.jsonl")) {
		var r state.Record
		check(t, wire.DecodeStrict(line, &r))
		compattest.Whole(t, line, r)
		if r.Version != version {
			t.Fatalf("record %d has version %d", r.Seq, r.Version)
		}
		if r.Seq > s.Seq() {
			check(t, s.Apply(r))
		}
	}
	var phases []rollout.Phase
	for _, r := range s.Rollouts() {
		phases = append(phases, r.Phase)
	}
	if !slices.Equal(phases, want) {
		t.Errorf("rollouts are %v, want %v", phases, want)
	}
	stored := fixture(t, dir+"/desired.json")
	orders := decode[[]wire.Desired](t, stored)
	for i, d := range orders {
		orders[i] = s.Desired(d.Host)
	}
	compattest.Whole(t, stored, orders)
	// The gate's statistics are derived from the crash records by today's rules, whatever their version.
	holds(t, s, fixture(t, dir+"/final.json"), "filter", "signatures", "evidence", "exposure")
}

func holds(t *testing.T, s *state.State, stored []byte, ignore ...string) {
	t.Helper()
	snapshot, err := s.Snapshot()
	check(t, err)
	compattest.Whole(t, stored, json.RawMessage(snapshot), append(ignore, "version")...)
}
