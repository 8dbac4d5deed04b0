package executor

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/afloat-project/afloat/test/compat/compattest"
)

// An update of the agent's own package can come with a reboot, after which the new agent reads this file.
func TestAttemptOfLastRelease(t *testing.T) {
	for _, dir := range compattest.Fixtures(t, "../../../test/compat/testdata/reboot-attempt") {
		stored, err := os.ReadFile(filepath.Join(dir, attemptFile))
		if err != nil {
			t.Fatal(err)
		}
		compattest.Decodes[attempt](t, stored)
	}
}
