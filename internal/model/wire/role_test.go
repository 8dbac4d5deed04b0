package wire

import (
	"maps"
	"testing"

	"github.com/afloat-project/afloat/internal/model/fleet"
)

func TestRoleCountsBeforeTheOtherFactsAreKnown(t *testing.T) {
	r := Report{Facts: Facts{Role: fleet.RolePassive}}
	if got, want := r.Selectable().Map(), map[string]string{fleet.RoleFact: fleet.RolePassive}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
