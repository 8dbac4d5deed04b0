package notify

import (
	"testing"

	"github.com/afloat-project/afloat/test/compat/compattest"
)

func TestNotifierRecordOfLastRelease(t *testing.T) {
	for _, dir := range compattest.Fixtures(t, "../../../test/compat/testdata/notifier-1") {
		compattest.Decodes[heardRecord](t, compattest.Read(t, dir, "heard.json"))
	}
}
