package server

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/view"
)

func TestStatusShowsAdmittedHostAsOffline(t *testing.T) {
	s := start(t, t.TempDir(), nil)
	s.readyToPatch(t)
	id, err := s.Command(t.Context(), operator, state.Command{Verb: state.Start, Policy: "name: p\ntarget: {live: p}\nwaves: [{size: 100%}]\n"})
	check(t, err)
	memberAfter := func(d time.Duration) api.RolloutHost {
		m, err := ask(t.Context(), s.Server, func(o *owner) (api.RolloutHost, error) {
			x := view.Roster{State: o.state, View: o.view, Rollout: o.state.Rollout(id), Now: s.clock.Now().Add(d)}
			x.Part = x.Parts(loop.HostsPerStep)[0]
			for m := range x.All() {
				x.ExplainWaits([]*api.RolloutHost{&m})
				return m, nil
			}
			return api.RolloutHost{}, errors.New("the rollout has no hosts")
		})
		check(t, err)
		return m
	}
	polltest.Until(t, "an admitted host", func() bool { return memberAfter(0).Phase == "admitted" })
	if m := memberAfter(0); strings.Contains(m.Reason, "offline") {
		t.Errorf("a host that has just reported: %+v", m)
	}
	if m := memberAfter(inventory.OfflineAfter + time.Second); !strings.HasPrefix(m.Reason, "the host is offline") {
		t.Errorf("a host that has stopped reporting: %+v", m)
	}
}
