package rollout

import (
	"fmt"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// What one host tells makes no other's crash forgotten, and of its own the cap sees the
// one soonest after apply.
func TestOneHostThatCrashesOn(t *testing.T) {
	r := started(t)
	crash := func(host fleet.HostID, signature string, after time.Duration, applied time.Time) {
		r.Observe(gate.Crash{Host: host, Kind: wire.CrashOops, Signature: signature, At: applied.Add(after)}, applied, gate.AtRisk{})
	}
	crash("a", "shared", 40*time.Hour, start)
	crash("b", "shared", 41*time.Hour, start)
	for n := range 100 {
		crash("a", fmt.Sprint(n), 42*time.Hour+time.Duration(n)*time.Hour, start)
	}
	if s := r.Signatures; len(s) != mostTold || s[0].Sum != "shared" || len(s[0].Hosts) != 2 || s[mostTold-1].Sum != "99" {
		t.Errorf("%d signatures are kept: %+v", len(s), s)
	}
	crash("a", "after another apply", time.Minute, start.Add(200*time.Hour))
	if c := r.Crashed; len(c) != 2 || c[0].Host != "a" || c[0].After != time.Minute {
		t.Errorf("counted are %+v, want one crash of each host", c)
	}
}
