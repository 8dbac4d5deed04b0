package export

import (
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
)

func TestHostsEndWithTheirCondition(t *testing.T) {
	var out strings.Builder
	err := Hosts(&out, CSV, []api.Host{{Name: "web1", Condition: api.ConditionInNeed, Standing: api.StandingScheduled}})
	if lines := strings.Fields(out.String()); err != nil || len(lines) != 2 || !strings.HasSuffix(lines[0], ",condition,standing") || !strings.HasSuffix(lines[1], ",in-need,scheduled") {
		t.Errorf("got %q, %v", out.String(), err)
	}
}
