package contact

import (
	"testing"

	"github.com/afloat-project/afloat/internal/model/wire"
)

// Every host reports a new epoch after each restart or failover, and no decision depends on it.
func TestNewEpochAloneIsNotStoredOrLogged(t *testing.T) {
	before := wire.Report{Boot: "b", Epoch: 1, Generation: 4}
	if differs(before, wire.Report{Boot: "b", Epoch: 2, Generation: 4}) {
		t.Error("a report with only a new epoch counts as a change")
	}
	if !differs(before, wire.Report{Boot: "b", Epoch: 2, Generation: 5}) {
		t.Error("a report with a new generation counts as unchanged")
	}
}
