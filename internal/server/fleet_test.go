package server

import (
	"testing"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// TestHarmed: a fault of the running kernel counts, until the next boot.
func TestHarmed(t *testing.T) {
	for _, tc := range []struct {
		crash wire.Crash
		want  bool
	}{
		{wire.Crash{Kind: wire.CrashOops, Boot: "now"}, true},
		{wire.Crash{Kind: wire.CrashOops, Boot: "before"}, false},
		{wire.Crash{Kind: wire.CrashPanic, Boot: "before"}, false},
		{wire.Crash{Kind: wire.CrashWarning, Boot: "now"}, false},
	} {
		if got := gate.Harmed(wire.Report{Boot: "now", Crashes: []wire.Crash{tc.crash}}); got != tc.want {
			t.Errorf("%+v: %v", tc.crash, got)
		}
	}
}
