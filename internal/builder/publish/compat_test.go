package publish

import (
	"testing"

	"github.com/afloat-project/afloat/test/compat/compattest"
)

func TestPublisherFilesOfLastRelease(t *testing.T) {
	for _, dir := range compattest.Fixtures(t, "../../../test/compat/testdata/publish-2") {
		compattest.Decodes[state](t, compattest.Read(t, dir, "state.json"))
		compattest.Decodes[Decisions](t, compattest.Read(t, dir, decisionsFile))
		compattest.Decodes[Summary](t, compattest.Read(t, dir, "summary.json"))
	}
}
