package drain

import (
	"os"
	"testing"

	"github.com/afloat-project/afloat/test/compat/compattest"
)

func TestJournalOfLastRelease(t *testing.T) {
	for _, dir := range compattest.Fixtures(t, "../../../test/compat/testdata/rotation") {
		stored, err := os.ReadFile(dir + "/rotation")
		if err != nil {
			t.Fatal(err)
		}
		j, err := readJournal(dir)
		if err != nil {
			t.Fatal(err)
		}
		compattest.Whole(t, stored, j)
	}
}
