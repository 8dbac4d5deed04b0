package query

import (
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
)

func TestNewestEndedFirst(t *testing.T) {
	var ids []string
	for _, r := range newestEnded([]api.Rollout{{ID: "r1", Ended: true}, {ID: "r2"}, {ID: "r3", Ended: true}, {ID: "r4"}, {ID: "r5", Ended: true}}) {
		ids = append(ids, r.ID)
	}
	if got := strings.Join(ids, " "); got != "r2 r4 r5 r3 r1" {
		t.Errorf("they are listed as %s", got)
	}
}
