package alone

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/test/compat/compattest"
)

// A run can update the agent and then reboot, so the next release also has to finish an open run.
func TestRunsOfLastRelease(t *testing.T) {
	for _, dir := range compattest.Fixtures(t, "../../../test/compat/testdata/alone-1") {
		stored := func(name string) []byte {
			data, err := os.ReadFile(filepath.Join(dir, name))
			if err != nil {
				t.Fatal(err)
			}
			return data
		}
		s, err := Load(dir)
		if err != nil || s.Open == nil || s.NextKernel == "" || s.Last == nil || s.Last.Outcome != Incomplete {
			t.Fatalf("%s: got %+v, %v", dir, s, err)
		}
		compattest.Whole(t, stored(runsFile), s.History)
		compattest.Whole(t, stored("blocked-packages.json"), s.Blocks)
		compattest.Decodes[openRun](t, stored(openFile))
		compattest.Decodes[kernelTrial](t, stored(kernelFile))
		compattest.Decodes[wire.Fallback](t, stored("fallback.json"))

		j, err := disk.ReadJournal(dir)
		if err != nil || j.LocalOrder == nil {
			t.Fatalf("%s: the journal has no local order (%v)", dir, err)
		}
		compattest.Whole(t, stored("contents.json"), j)
	}
}
