package converge

import (
	"slices"
	"testing"

	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestOldTroublesLeaveRoomForNewOnes(t *testing.T) {
	failed := func(unit string, suspects int) Trouble {
		return Trouble{Nonce: "r1-1", Fault: Fault{Symptom: verdict.Symptom{Code: verdict.UnitFailed, Unit: unit}}, Suspects: make([]packages.Package, suspects)}
	}
	stopped := func(unit string, holds bool) Trouble {
		return Trouble{Nonce: "r1-1", Fault: Fault{Symptom: verdict.Symptom{Code: verdict.UnitStopped, Unit: unit}}, Holds: holds}
	}
	check := Trouble{Nonce: "r1-1", Fault: Fault{Symptom: verdict.Symptom{Code: verdict.PolicyCheck}}, Suspects: make([]packages.Package, wire.MaxSuspects)}
	for name, c := range map[string]struct {
		troubles []Trouble
		want     []string
	}{
		"too many":          {[]Trouble{failed("a", 1), failed("b", 1), failed("c", 1), failed("d", 1), failed("e", 1)}, []string{"b", "c", "d", "e"}},
		"too many suspects": {[]Trouble{failed("a", wire.MaxSuspects), failed("b", 1)}, []string{"b"}},
		"an old check":      {[]Trouble{check, failed("a", 1)}, []string{"a"}},
		"a new check":       {[]Trouble{failed("a", 1), check}, []string{"a"}},
		"stops":             {[]Trouble{stopped("a", true), stopped("b", false), stopped("c", false), stopped("d", false), failed("e", 1)}, []string{"e", "a", "c", "d"}},
	} {
		var got []string
		for _, x := range new(Journal).Troubles(&Observed{Update: UpdateStatus{Troubles: c.troubles}}) {
			got = append(got, x.Symptom.Unit)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: reported %q, want %q", name, got, c.want)
		}
	}
}
