package replace

import (
	"os"
	"testing"

	"github.com/afloat-project/afloat/test/compat/compattest"
)

func TestJobOfLastRelease(t *testing.T) {
	for _, dir := range compattest.Fixtures(t, "../../../test/compat/testdata/replace") {
		stored, err := os.ReadFile(dir + "/job.json")
		if err != nil {
			t.Fatal(err)
		}
		compattest.Decodes[job](t, stored)
	}
}
