package identity

import (
	"testing"

	"github.com/afloat-project/afloat/test/compat/compattest"
)

func TestRestoreHistoryOfLastRelease(t *testing.T) {
	for _, dir := range compattest.Fixtures(t, "../../../test/compat/testdata/restores-1") {
		compattest.Decodes[restoreHistory](t, compattest.Read(t, dir, restoreHistoryName))
	}
}
