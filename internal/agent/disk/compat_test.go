package disk

import (
	"testing"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/test/compat/compattest"
)

// TestJournalFieldsOfLastRelease reads a checkpoint and a record in which every field is set.
func TestJournalFieldsOfLastRelease(t *testing.T) {
	for _, dir := range compattest.Fixtures(t, "../../../test/compat/testdata/journal-fields-4") {
		j, err := ReadJournal(dir)
		if err != nil {
			t.Fatal(err)
		}
		compattest.Whole(t, compattest.Read(t, dir, "contents.json"), j)
		compattest.Decodes[converge.Record](t, compattest.Read(t, dir, "record.json"))
	}
}
