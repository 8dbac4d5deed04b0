package reports

import (
	"testing"

	"github.com/afloat-project/afloat/test/compat/compattest"
)

func TestSegmentFieldsOfLastRelease(t *testing.T) {
	for _, dir := range compattest.Fixtures(t, "../../../test/compat/testdata/exposure-fields-2") {
		changes, err := decode(compattest.Read(t, dir, "segment"))
		if err != nil {
			t.Fatal(err)
		}
		compattest.Whole(t, compattest.Read(t, dir, "contents.json"), changes)
	}
}
