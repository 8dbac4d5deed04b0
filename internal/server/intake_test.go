package server

import (
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

func TestIntakeMeasuresEachHost(t *testing.T) {
	in, now := newIntake(), time.Now()
	small := func(host string) *nats.Msg { return nats.NewMsg(wire.BeatSubject(fleet.HostID(host))) }
	n := 0
	for range 1000 {
		if in.admits(small("loud"), now) {
			n++
		}
	}
	if n != 200 {
		t.Errorf("%d of 1000 beats were taken", n)
	}
	if !in.admits(small("quiet"), now) {
		t.Error("another host pays for it")
	}
	if !in.admits(small("loud"), now.Add(time.Second)) {
		t.Error("a second later it is still not heard")
	}
	large := small("large")
	large.Data = make([]byte, wire.MaxMessage)
	for n = 0; in.admits(large, now); n++ {
	}
	if n != 16 {
		t.Errorf("%d of the largest messages were taken", n)
	}
	if len(in.excess) != 0 {
		t.Error("a host is thrown out for little")
	}
	for range 1001 {
		in.admits(small("loud"), now)
	}
	if len(in.excess) == 0 || <-in.excess != "loud" {
		t.Error("a host that floods is not thrown out")
	}
}

func TestInventedCrashesAreFew(t *testing.T) {
	in, now := newIntake(), time.Now()
	crashes := func(report int) (out []wire.Crash) {
		for i := range 32 {
			out = append(out, wire.Crash{ID: fmt.Sprintf("%d-%d", report, i)})
		}
		return out
	}
	var before []wire.Crash
	taken := 0
	for n := range 100 {
		before = in.newCrashes("liar", before, crashes(n), now)
		taken += len(before)
	}
	if taken != 64 {
		t.Errorf("%d invented crashes were believed", taken)
	}
	honest := in.newCrashes("honest", nil, crashes(1), now)
	for range 100 {
		if honest = in.newCrashes("honest", honest, crashes(1), now); len(honest) != 32 {
			t.Fatalf("%d of 32 crashes are left, told again", len(honest))
		}
	}
	// What was left out comes in later, as the host goes on telling it.
	if late := in.newCrashes("liar", before, crashes(99), now.Add(time.Hour)); len(late) != 12 {
		t.Errorf("%d crashes came in an hour later", len(late))
	}
}

func TestStrangersDoNotHideHosts(t *testing.T) {
	s := start(t, t.TempDir(), nil)
	g := s.join(t, enrol.TokenOptions{})
	for i := range repeatsKnown + 1000 {
		s.Refuse(t.Context(), strangerActor(fmt.Sprintf("10.0.%d.%d", i/250, i%250)), "host.join", fmt.Sprint("token ", i), "no")
	}
	if err := g.nc.Publish("afloat.log.events", nil); err != nil {
		t.Fatal(err)
	}
	s.trail(t, "nats.publish", func(r audit.Record) bool { return r.Who.Name == string(g.id) })
	s.trail(t, "audit.muted", func(r audit.Record) bool { return r.Who.Kind == audit.ActorStranger })
	records, err := s.Audit(t.Context(), 0, 10000)
	if err != nil {
		t.Fatal(err)
	}
	if len(records) > 250 {
		t.Errorf("%d records", len(records))
	}
}
