package measure

import (
	"slices"
	"testing"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestUsersJobsAreNotCompared(t *testing.T) {
	units := map[string]wire.Counters{"cron.service": {}, "shop.service": {}, "user@1000.service/miner.service": {}}
	h := host{first: &wire.Usage{Boot: "a", Units: units}, last: &wire.Usage{Boot: "b", Units: units}}
	var compared []string
	for _, figure := range h.affected(false) {
		compared = append(compared, figure.Unit)
	}
	if got, want := slices.Compact(compared), []string{"shop.service", gate.WholeHost}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
