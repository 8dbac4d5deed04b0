package eligible

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// restored is a state in which h1 runs a live patch, and rollout r1, which brought
// the bad one, is in the given phase.
func restored(t *testing.T, runs, bad bundle.Digest, phase rollout.Phase) *state.State {
	t.Helper()
	const source = "name: x\ntarget: {live: y}\nwaves: [{size: 100%}]\n"
	p, err := policy.Parse([]byte(source))
	if err != nil {
		t.Fatal(err)
	}
	r := rollout.New("r1", "op", source, p, time.Date(2026, 11, 21, 9, 0, 0, 0, time.UTC))
	r.Phase = phase
	data, err := json.Marshal(map[string]any{"version": 1, "rollouts": []any{r},
		"hosts": map[fleet.HostID]state.Host{"h1": {Live: runs}}, "bad": map[bundle.Digest]state.Bad{bad: {Rollout: "r1"}}})
	if err != nil {
		t.Fatal(err)
	}
	s, err := state.Restore(data)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// An action keeps the live patch that a host runs, so one that was reverted must
// be off before; afterwards, or for a live patch in its place, it is no matter.
func TestRevertedLivePatchComesOffBeforeAnAction(t *testing.T) {
	for _, tt := range []struct {
		name    string
		runs    bundle.Digest
		phase   rollout.Phase
		blocked bool
	}{
		{"its rollout takes it off", "sha256:aa", rollout.PhaseReverting, true},
		{"its rollout is through", "sha256:aa", rollout.PhaseReverted, false},
		{"another live patch", "sha256:bb", rollout.PhaseReverting, false},
	} {
		b := admitsRestart(restored(t, tt.runs, "sha256:aa", tt.phase), "h1")
		if (b != nil) != tt.blocked || b != nil && (b.Kind != KindBad || !strings.Contains(b.Reason, "which rollout r1 is reverting")) {
			t.Errorf("%s: %+v", tt.name, b)
		}
	}
	if b := admitsRestart(state.New(), "unknown"); b != nil {
		t.Errorf("a host of which nothing is known: %+v", b)
	}
}

func admitsRestart(s *state.State, id fleet.HostID) *Blocker {
	p := &policy.Policy{Target: policy.Target{Action: policy.Restart, Name: "app.service"}}
	terms := NewTerms(s, inventory.NewInventory(), rollout.New(s.NextID(), "", "", p, s.At()), s.At())
	seen := &inventory.HostStatus{ID: id}
	return terms.admits(seen, &order(p.Target, p.Target.Name, "").Task, s.At())
}
