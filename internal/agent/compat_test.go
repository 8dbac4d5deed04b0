package agent

import (
	"testing"

	"github.com/afloat-project/afloat/test/compat/compattest"
)

func TestFingerprintOfLastRelease(t *testing.T) {
	for _, dir := range compattest.Fixtures(t, "../../test/compat/testdata/machine-1") {
		compattest.Whole(t, compattest.Read(t, dir, "machine.json"), joinedOn(dir))
	}
}
