package server

import (
	"strconv"
	"testing"

	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestHostsShareEqualPartsOfReports(t *testing.T) {
	var shared Parts
	report := func(id string) *wire.ModuleTrust {
		r := wire.Report{ModuleTrust: &wire.ModuleTrust{Keys: []wire.ModuleKey{{ID: id}}}}
		shared.Share(&r, &wire.Report{})
		return r.ModuleTrust
	}
	if first, same, other := report("01"), report("01"), report("02"); first != same || other.Keys[0].ID != "02" {
		t.Errorf("got %p and %p for equal keys, and %+v for others", first, same, other)
	}
	for i := range 2 * maxPooled {
		report(strconv.Itoa(i))
	}
	if n := len(shared.trust.values); n > maxPooled {
		t.Errorf("the pool has %d values (limit: %d)", n, maxPooled)
	}
}
