package boot

import (
	"testing"

	"github.com/afloat-project/afloat/test/compat/compattest"
)

func TestContainerBootOfLastRelease(t *testing.T) {
	for _, dir := range compattest.Fixtures(t, "../../../test/compat/testdata/container-boot-1") {
		first, err := firstContainerBoot(dir)
		if err != nil {
			t.Fatal(err)
		}
		compattest.Whole(t, compattest.Read(t, dir, "container-boot.json"), first)
	}
}
