package executor

import (
	"testing"

	"github.com/afloat-project/afloat/internal/host/probe"
)

// TestOnlyWhatStaysSlowIsHeldAgainstALivePatch, as a host is slow for a moment now and then.
func TestOnlyWhatStaysSlowIsHeldAgainstALivePatch(t *testing.T) {
	took := func(ms int64) []probe.Result { return []probe.Result{{Name: "TCP", MS: ms, Least: ms}} }
	b := baseline{probes: took(1)}
	for i, tc := range []struct {
		ms     int64
		blamed bool
	}{{30, false}, {30, false}, {30, false}, {1, false}, {30, false}, {30, false}, {30, false}, {30, true}, {30, true}, {1, false}} {
		if got := b.stillSlow(took(tc.ms)); (got != "") != tc.blamed {
			t.Errorf("look %d: got %q", i+1, got)
		}
		if soon := b.again() == slowAgain; soon != (tc.ms > 1) {
			t.Errorf("look %d: the next one comes soon: %v", i+1, soon)
		}
	}
}
