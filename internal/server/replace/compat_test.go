package replace

import (
	"os"
	"testing"

	"github.com/afloat-project/afloat/test/compat/compattest"
)

func TestJobOfLastRelease(t *testing.T) {
	stored, err := os.ReadFile("../../../test/compat/testdata/replace/job.json")
	if err != nil {
		t.Fatal(err)
	}
	compattest.Decodes[job](t, stored)
}
