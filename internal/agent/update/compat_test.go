package update

import (
	"os"
	"testing"

	"github.com/afloat-project/afloat/test/compat/compattest"
)

func TestUnmergedFilesOfLastRelease(t *testing.T) {
	for _, dir := range compattest.Fixtures(t, "../../../test/compat/testdata/unmerged-1") {
		stored, err := os.ReadFile(New(Config{State: dir}, Host{}).unmergedRecord())
		if err != nil {
			t.Fatal(err)
		}
		compattest.Decodes[[]leftFile](t, stored)
	}
}
