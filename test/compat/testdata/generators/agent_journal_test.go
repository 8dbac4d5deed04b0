package agent

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"afloat/internal/converge"
	"afloat/internal/wire"
)

// TestGenerate writes the journal of a host that has applied and proven one live patch.
func TestGenerate(t *testing.T) {
	desired, crash := filled[wire.Desired](), filled[wire.Crash]()
	desired.Withdrawn = nil
	j := &journal{dir: fixtureDir}
	ensure(j.do(t.Context(), func(tx *tx) error {
		for _, r := range []converge.Record{
			{Kind: converge.RecordBoot, Clean: true}, {Kind: converge.RecordDesired, Desired: &desired},
			{Kind: converge.RecordIntent}, {Kind: converge.RecordLoaded}, {Kind: converge.RecordApplied, MS: 12},
			{Kind: converge.RecordReached, Phase: wire.PhaseApplied}, {Kind: converge.RecordProven}, {Kind: converge.RecordCrash, Crash: &crash},
		} {
			r.Uptime = time.Minute
			r.Boot, r.Order, r.Digest, r.Module = "boot-1", converge.Order{Generation: 1}, desired.Live, "fix"
			ensure(tx.append(r))
		}
		return nil
	}))
	ensure(os.Remove(filepath.Join(fixtureDir, lockFile)))
	emitJSON("contents.json", j.state)
}
