package alone

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/agent/update"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestGenerate(t *testing.T) {
	validValues["Outcome"], validValues["Kind"] = string(Incomplete), string(KindFallback)
	ensure(write(fixtureDir, runsFile, new(filled[History]())))
	ensure(write(fixtureDir, openFile, new(filled[openRun]())))
	ensure(write(fixtureDir, kernelFile, new(filled[kernelTrial]())))
	ensure(update.WriteBlocks(fixtureDir, filled[[]update.Block]()))
	emitJSON("fallback.json", filled[wire.Fallback]())

	j := &disk.Journal{Dir: fixtureDir}
	for _, r := range []converge.Record{
		{Kind: converge.RecordBoot},
		{Kind: converge.RecordLocalOrder, Nonce: "local-1", Desired: new(filled[wire.Desired]())},
	} {
		r.Boot, r.Clean = "boot-1", true
		ensure(j.Do(t.Context(), func(tx *disk.Tx) error { return tx.Append(r) }))
	}
	ensure(os.Remove(filepath.Join(fixtureDir, "lock")))
	emitJSON("contents.json", j.State)
}
