package explain

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/policy"
)

func TestFrozenDebt(t *testing.T) {
	from := time.Date(2026, 11, 21, 9, 0, 0, 0, time.UTC)
	hosts := make([]plan.Work, 200)
	for i := range hosts {
		hosts[i] = plan.Work{Order: uint64(i), Takes: time.Second}
	}
	for freeze, late := range map[string]bool{
		"2026-11-22..2026-12-20": true,
		"2026-11-22..2026-11-23": false, // there is time after it
		"2026-12-10..2026-12-20": false,
		"2026-11-20..2026-12-20": false, // the patch waits too, and so does the deadline
	} {
		p, err := policy.Parse([]byte("name: p\ntarget: {live: p}\nunavailable: 1\nwaves: [{size: 100%, soak: 10m}]\ndebt: {reboot: within 7d}\nfreezes: [" + freeze + "]"))
		if err != nil {
			t.Fatal(err)
		}
		if got := FrozenDebt(p, hosts, Ahead(p, hosts, from), from); (got != "") != late {
			t.Errorf("freeze %s: %q", freeze, got)
		}
	}
}
