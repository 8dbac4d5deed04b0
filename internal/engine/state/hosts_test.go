package state

import (
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

func TestOutlineHasNoHosts(t *testing.T) {
	const id = "some-host"
	s := New()
	s.hosts[id], s.RolloutIDs = &Host{}, []string{"r1"}
	s.rollouts["r1"] = &rollout.Rollout{ID: "r1", Scope: &rollout.Scope{Others: []rollout.Member{{Host: id}}}}
	s.Tracked = []*Tracked{{Hosts: map[fleet.HostID][]Period{id: nil}}}
	if data, err := s.Outline().Snapshot(); err != nil || strings.Contains(string(data), id) || !strings.Contains(string(data), `"r1"`) {
		t.Errorf("the outline is %s (%v)", data, err)
	}
	if data, err := s.Snapshot(); err != nil || strings.Count(string(data), id) != 3 {
		t.Errorf("the state became %s (%v)", data, err)
	}
}
