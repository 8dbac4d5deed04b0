package exchange

import (
	"os"
	"testing"

	"github.com/afloat-project/afloat/test/compat/compattest"
)

func TestJournalOfLastRelease(t *testing.T) {
	stored, err := os.ReadFile("../../../test/compat/testdata/exchange/exchange.json")
	if err != nil {
		t.Fatal(err)
	}
	compattest.Decodes[journal](t, stored)
}
