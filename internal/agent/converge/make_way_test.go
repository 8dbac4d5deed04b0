package converge

import (
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/wire"
)

// TestUnpatchedIsMeasured folds a gap: from the disabling of the one to the end of the other's transition.
func TestUnpatchedIsMeasured(t *testing.T) {
	s := succeeding()
	must := func(r Record) {
		t.Helper()
		j, err := s.j.Fold(r)
		if err != nil {
			t.Fatal(err)
		}
		s.j = j
	}
	must(Next(nil, s.j, s.o, s.now).Record)
	s.o.Patches, s.o.Modules, s.o.Permit = nil, nil, nil
	s.now += 300 * time.Millisecond
	must(Next(nil, s.j, s.o, s.now).Record) // removed
	load := Next(nil, s.j, s.o, s.now)
	if load.Kind != Load {
		t.Fatalf("%s: %s", load.Kind, load.Reason)
	}
	must(load.Record)
	loaded := load.Record
	loaded.Kind = RecordLoaded
	must(loaded)
	s.o.Patches, s.o.Modules = []Patch{{Name: "m2", Enabled: true}}, []string{"m2"}
	s.now += 500 * time.Millisecond
	must(Next(nil, s.j, s.o, s.now).Record) // applied
	if s.j.Ending == nil || s.j.Ending.UnpatchedMS != 800 || s.j.UnpatchedInterval != nil {
		t.Errorf("ending is %+v, gap %+v", s.j.Ending, s.j.UnpatchedInterval)
	}
	if a := Next(nil, s.j, s.o, s.now); a.Phase != wire.PhaseApplied || !strings.Contains(a.Reason, "unpatched for 800ms") {
		t.Errorf("%s: %s", a.Phase, a.Reason)
	}
}

// TestRefusedAfterMakingWay: nothing is applied then, and that is said.
func TestRefusedAfterMakingWay(t *testing.T) {
	s := succeeding()
	s.j.Loaded, s.o.Patches, s.o.Modules = nil, nil, nil
	s.j.UnpatchedInterval = &UnpatchedInterval{Order: Order{Generation: 8}, Digest: digestOf(2)}
	intent := Next(nil, s.j, s.o, s.now).Record
	failed := intent
	failed.Kind, failed.Reason = RecordFailed, "no such symbol"
	for _, r := range []Record{intent, failed} {
		j, err := s.j.Fold(r)
		if err != nil {
			t.Fatal(err)
		}
		s.j = j
	}
	if a := Next(nil, s.j, s.o, s.now); a.Phase != wire.PhaseFailed || !strings.Contains(a.Reason, "the host is now unpatched") {
		t.Errorf("%s: %s", a.Phase, a.Reason)
	}
}
