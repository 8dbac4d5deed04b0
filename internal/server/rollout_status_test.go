package server

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// Counting in parts gives the figures of one pass, also if the fleet or the rollout changes between the parts.
func TestCountInParts(t *testing.T) {
	s := idleServer(t, 60)
	o, now := s.owner, s.clock.Now()
	do := func(c state.Command) {
		r, err := command.Do(o.state, o.view.Inventory, c, now)
		check(t, err)
		check(t, o.state.Apply(r))
	}
	do(state.Command{Verb: state.Start, By: "admin", Policy: fmt.Sprintf(rebootPolicy, 900, "rack!=r0") + "unavailable: 20\nbudgets: [{name: one, select: rack=r1, unavailable: 9}]\n"})
	for _, c := range []struct {
		name   string
		change func()
	}{
		{"nothing", func() {}},
		{"a host is revoked", func() { o.view.Forget(hostN(0)) }},
		{"the ends of a later part are revoked", func() { o.view.Forget(hostN(8)); o.view.Forget(hostN(14)) }},
		{"another phase", func() { do(state.Command{Verb: state.Pause, By: "admin", Rollout: "r1", Reason: "test"}) }},
	} {
		var count explain.StatusCount
		o.view.At(o.state, now)
		for i, part := range slices.Collect(slices.Chunk(o.view.Hosts(), 7)) {
			if i == 1 {
				c.change()
			}
			count.Add(o.state, o.view, "r1", part, now)
		}
		got, _ := count.Status(o.state, o.view, "r1", now)
		want, _ := explain.StatusOf(o.state, o.view, "r1", now)
		if !reflect.DeepEqual(got, want) || want.Tally.Of == 0 || len(want.Unfit) == 0 {
			t.Errorf("%s:\ngot  %+v\nwant %+v", c.name, got, want)
		}
	}
	var left explain.RestCopy
	for part := range slices.Chunk(o.view.Hosts(), 7) {
		left.Add(o.state, o.view, "r1", part, now)
	}
	got, going := left.Rest()
	want, _ := explain.RestOf(o.state, o.view, "r1", now)
	if !going || !reflect.DeepEqual(got, want) {
		t.Errorf("the input of the forecast:\ngot  %+v\nwant %+v", got, want)
	}
}
