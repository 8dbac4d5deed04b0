package gate

import (
	"fmt"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// One host that does not come back holds where that is odd, and reverts nothing;
// how many it takes grows with the boots that went well.
func TestReboots(t *testing.T) {
	for _, tt := range []struct {
		back, lost int
		rack       string
		want       Level
	}{
		{0, 0, "", ""}, {0, 1, "", LevelHold}, {20, 1, "", LevelHold}, {21, 1, "", ""},
		{0, 2, "", LevelRevert}, {4, 2, "", LevelRevert}, {5, 2, "", LevelHold}, {20, 3, "", LevelRevert},
		{300, 2, "", ""}, {300, 9, "", LevelHold}, {300, 10, "", LevelRevert}, {20_000, 100, "", ""},
		{0, 9, "rack=r1", LevelHold}, {30, 9, "rack=r1", ""},
	} {
		b := Reboots{Back: tt.back}
		for i := range tt.lost {
			e := Crash{Host: fleet.HostID(fmt.Sprint("h", i)), At: time.Unix(int64(i), 0)}
			if tt.rack != "" {
				e.Domains = []string{tt.rack}
			}
			b.Lose(e)
		}
		got := Level("")
		if f := reboots(policy.Gate{Crashes: policy.Crashes{FalseRevert: 0.01}}, Facts{Reboots: b}); f != nil {
			got = f.Level
		}
		if got != tt.want {
			t.Errorf("%d came back and %d did not (%s): %q, want %q", tt.back, tt.lost, tt.rack, got, tt.want)
		}
	}
}
