package edge

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestIntakeMeasuresEachHost(t *testing.T) {
	in, now := NewQuotas(), time.Now()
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
	if len(in.Excess) != 0 {
		t.Error("a host is thrown out for little")
	}
	for range 1001 {
		in.admits(small("loud"), now)
	}
	if len(in.Excess) == 0 || <-in.Excess != "loud" {
		t.Error("a host that floods is not thrown out")
	}
}

func TestInventedCrashesAreFew(t *testing.T) {
	in, now := NewQuotas(), time.Now()
	crashes := func(report int) (out []wire.Crash) {
		for i := range 32 {
			out = append(out, wire.Crash{ID: fmt.Sprintf("%d-%d", report, i)})
		}
		return out
	}
	var before []wire.Crash
	taken := 0
	for n := range 100 {
		before = in.NewCrashes("liar", before, crashes(n), now)
		taken += len(before)
	}
	if taken != 64 {
		t.Errorf("%d invented crashes were believed", taken)
	}
	honest := in.NewCrashes("honest", nil, crashes(1), now)
	for range 100 {
		if honest = in.NewCrashes("honest", honest, crashes(1), now); len(honest) != 32 {
			t.Fatalf("%d of 32 crashes are left, told again", len(honest))
		}
	}
	// What was left out comes in later, as the host goes on telling it.
	if late := in.NewCrashes("liar", before, crashes(99), now.Add(time.Hour)); len(late) != 12 {
		t.Errorf("%d crashes came in an hour later", len(late))
	}
}

func TestFullQueueReportsTheDrop(t *testing.T) {
	var deaf atomic.Bool
	l := &line{waiting: make(chan *nats.Msg, 1), deaf: &deaf}
	l.offer(&nats.Msg{})
	if deaf.Load() {
		t.Error("deaf with room left")
	}
	if l.offer(&nats.Msg{}); !deaf.Load() {
		t.Error("a message was dropped and nobody knows")
	}
}
