package server

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/cluster"
	"github.com/afloat-project/afloat/internal/server/loop"
)

const rebootAll = "name: p\ntarget: {reboot: always}\nunavailable: 50%\n"

// TestStartOnACopy lets something happen at each stage of a start in a large fleet.
func TestStartOnACopy(t *testing.T) {
	stages := map[string]func(*aside) bool{
		"copying": func(a *aside) bool { return len(a.copied) > 0 },
		"decided": func(a *aside) bool { return a.decided },
	}
	for _, tc := range []struct {
		name, want string
		happen     func(*owner)
	}{
		{"a revocation", "r1", func(o *owner) { o.view.Forget(hostN(0)); o.view.Forget(hostN(indexStep)) }},
		{"a long wait", "r1", func(o *owner) { o.aside.advanced = o.aside.advanced.Add(-time.Minute) }},
		{"an emergency stop", "emergency stop", func(o *owner) { o.server.brake.Set(cluster.NewStop(operator, "drill", nil), nil, operator, "drill") }},
		{"a full disk", "no space", func(o *owner) { o.server.SimulateFaults(Faults{Store: "no space"}) }},
	} {
		for stage, reached := range stages {
			t.Run(tc.name+" when "+stage, func(t *testing.T) {
				o := idleServer(t, indexStep+1).owner
				answer := make(chan loop.Result[string], 1)
				o.wishes = []*wish{{t.Context(), state.Command{Verb: state.Start, By: "op", Policy: rebootAll}, answer}}
				happened := false
				for turns := 0; len(answer) == 0; turns++ {
					if turns > 100 {
						t.Fatal("the command gets no answer")
					}
					check(t, o.turn(t.Context(), o.server.clock.Now()))
					if o.busy {
						check(t, (<-o.answers)())
					}
					if !happened && o.aside != nil && reached(o.aside) {
						tc.happen(o)
						happened = true
					}
				}
				got := <-answer
				if started := o.state.Rollout("r1") != nil; !happened || !strings.Contains(fmt.Sprint(got), tc.want) || started != (got.Err == nil) {
					t.Errorf("got %v, want %q (stage reached: %t, started: %t)", got, tc.want, happened, started)
				}
			})
		}
	}
}

// TestStartBesideReportsAndQueries is for the race detector: the copy shares the state with the event loop.
func TestStartBesideReportsAndQueries(t *testing.T) {
	s := start(t, t.TempDir(), nil)
	g := s.readyToPatch(t)
	check(t, tell(t.Context(), s.Server, func(o *owner) { o.inPlace = 0 }))
	ctx, stop := context.WithCancel(t.Context())
	var busy sync.WaitGroup
	defer busy.Wait()
	defer stop()
	busy.Go(func() {
		for ctx.Err() == nil {
			_ = tell(ctx, s.Server, func(o *owner) { // it fails once the test is over
				r := o.view.Host(g.id).Report
				r.Seq, r.Abilities = r.Seq+1, []wire.Action{wire.ActionReboot}
				o.hosts.Heard(g.id, r, s.clock.Now())
			})
			_, _ = s.AttentionItems(ctx) // likewise
		}
	})
	for i := range 5 {
		c := state.Command{Verb: state.Start, Policy: onePolicy}
		if i > 0 {
			c.Supersede = []string{fmt.Sprint("r", i)}
			c.Policy = strings.Replace(rebootAll, "name: p", fmt.Sprint("name: p", i), 1)
		}
		if id, err := s.wish(t.Context(), c); err != nil || id != fmt.Sprint("r", i+1) {
			t.Fatalf("start %d: %q, %v", i+1, id, err)
		}
	}
}
