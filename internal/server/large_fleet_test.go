package server

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/clock"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/loop"
)

// largeFleet is a server that decides on copies. The test makes its turns, and moves its clock.
// The first databases hosts have the label role=db.
type largeFleet struct {
	*owner
	t       *testing.T
	elapsed atomic.Int64
}

const databases = 80

func newLargeFleet(t *testing.T, hosts int) *largeFleet {
	f, c, start := &largeFleet{t: t}, clock.New(), time.Now()
	c.Wall = func() time.Time { return start.Add(time.Duration(f.elapsed.Load())) }
	c.Up = func() time.Duration { return time.Hour + time.Duration(f.elapsed.Load()) }
	s, err := OpenSimulated(t.Context(), config(t, t.TempDir()), c)
	check(t, err)
	t.Cleanup(s.Close)
	f.owner = s.owner
	f.inPlace = 0
	for i := range hosts {
		id, role := hostN(i), "web"
		if i < databases {
			role = "db"
		}
		f.hosts.Set(enrol.Registration{Host: id, Name: fmt.Sprint("host-", i), Labels: fleet.Labels{"role": role}, Mode: fleet.ModeAct})
		f.hosts.Heard(id, wire.Report{Version: wire.Version, Host: id, Seq: 1, Boot: "b", Kernel: testKernel, Mode: fleet.ModeAct, Phase: wire.PhaseIdle,
			Abilities: []wire.Action{wire.ActionReboot}}, c.Now())
	}
	return f
}

func (f *largeFleet) pass(d time.Duration) {
	f.elapsed.Add(int64(d))
	f.looked = f.server.clock.Now()
	for _, id := range f.view.Hosts() {
		f.view.Heard(id, f.looked)
	}
}

// step takes the answer that the loop waits for, if any, and makes a turn.
func (f *largeFleet) step() {
	if f.busy {
		check(f.t, (<-f.answers)())
	}
	f.preparing = false
	check(f.t, f.turn(f.t.Context(), f.server.clock.Now()))
}

func (f *largeFleet) stepUntil(what string, done func() bool) {
	f.t.Helper()
	for range 1000 {
		if f.step(); done() {
			return
		}
	}
	f.t.Fatal("no step leads to", what)
}

func (f *largeFleet) settle() {
	f.stepUntil("an idle loop", func() bool { return !f.busy && !f.preparing })
}

func (f *largeFleet) submit(c state.Command) <-chan loop.Result[string] {
	answer := make(chan loop.Result[string], 1)
	check(f.t, command.Read(&c))
	c.By = "op"
	f.wishes = append(f.wishes, &wish{f.t.Context(), c, answer})
	return answer
}

func (f *largeFleet) do(c state.Command) {
	answer := f.submit(c)
	f.stepUntil("an answer", func() bool { return len(answer) > 0 })
	check(f.t, (<-answer).Err)
}

func (f *largeFleet) store(name, policy string) {
	f.do(state.Command{Verb: state.Policy, Standing: &state.PolicyChange{Name: name, Kind: state.PolicyApply, Text: "name: " + name + "\n" + policy}})
	f.settle()
}

func (f *largeFleet) deciding() bool { return f.aside != nil && f.busy }

func TestWaitsOfNeighborsAreExplained(t *testing.T) {
	f := newLargeFleet(t, 2*loop.HostsPerStep)
	f.do(state.Command{Verb: state.Start, Policy: "name: p\nselect: role=db\ntarget: {reboot: always}\nunavailable: 1\n"})
	f.settle()
	var rows []api.RolloutHost
	countSteps(t, f.server, func(ctx context.Context) (err error) { _, rows, _, err = f.server.Follow(ctx, "r1", 0); return err })
	if rows = slices.DeleteFunc(rows, func(r api.RolloutHost) bool { return r.Phase != api.HostWaiting || r.Code == "" }); len(rows) != databases-1 {
		t.Errorf("%d waiting hosts have a code, want %d", len(rows), databases-1)
	}
}

// Snapshots and the posts of a shard need a turn in which nothing is decided.
func TestSlowAttemptsLeaveIdleTurns(t *testing.T) {
	const policies, takes = 8, 4 * time.Second
	f := newLargeFleet(t, 1)
	for i := range policies {
		f.store(fmt.Sprint("p", i), "select: role=none\ntarget: {reboot: needed}\nunavailable: 1\nschedule: continuous\n")
		f.pass(command.Retry / policies)
	}
	f.stepUntil("an attempt", f.deciding)
	idle := 0
	for range 200 {
		if f.deciding() {
			answer := <-f.answers
			f.pass(takes)
			check(t, answer())
		} else if f.aside == nil && !f.busy && !f.preparing {
			idle++
			f.pass(time.Second)
		}
		f.step()
	}
	if idle == 0 {
		t.Error("each attempt was followed by another")
	}
}

func TestDiscardedStartIsDecidedAgainAtOnce(t *testing.T) {
	f := newLargeFleet(t, databases)
	f.store("p", "target: {reboot: always}\nunavailable: 1\nschedule: daily 03:00 UTC\n")
	f.do(state.Command{Verb: state.Policy, Standing: &state.PolicyChange{Name: "p", Kind: state.PolicyRun}})
	f.stepUntil("an attempt", f.deciding)
	check(t, (<-f.answers)())
	f.pass(asideKeeps + time.Second)
	if f.settle(); f.state.Rollout("r1") == nil {
		t.Error("the run has not started")
	}
}

func TestShardPostsNoDoubtWhileItDecides(t *testing.T) {
	f := newLargeFleet(t, databases)
	f.settle()
	posted := f.server.clock.Now()
	f.beside(plan.Board{Own: "r=a", Posted: 1, Others: []plan.Entry{{Shard: "r=b", Seq: 2, Seen: posted, Post: plan.Post{Packages: &plan.Packages{Version: 1}}}}}, true)
	f.posting.at = posted
	f.submit(state.Command{Verb: state.Start, Policy: rebootAll})
	f.stepUntil("the decision", f.deciding)
	defer f.rest()
	for _, c := range []struct {
		after time.Duration
		posts bool
	}{{2 * postEvery, false}, {2 * postEvery, true}} {
		f.pass(c.after)
		check(t, f.turn(t.Context(), f.looked))
		if posts := !f.posting.at.Equal(posted); posts != c.posts {
			t.Errorf("%s after the last post, it posts: %t", f.looked.Sub(posted), posts)
		}
	}
}
