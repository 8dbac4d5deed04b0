package exchange

import (
	"os"
	"testing"

	"github.com/afloat-project/afloat/test/compat/compattest"
)

func TestJournalOfLastRelease(t *testing.T) {
	for _, dir := range compattest.Fixtures(t, "../../../test/compat/testdata/exchange") {
		stored, err := os.ReadFile(dir + "/exchange.json")
		if err != nil {
			t.Fatal(err)
		}
		compattest.Decodes[journal](t, stored)
	}
}
