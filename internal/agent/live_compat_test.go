package agent

import (
	"testing"

	"github.com/afloat-project/afloat/test/compat/compattest"
)

func TestLoneFilesOfLastRelease(t *testing.T) {
	for _, dir := range compattest.Fixtures(t, "../../test/compat/testdata/lone-patches-1") {
		state, err := readLone(dir)
		if err != nil {
			t.Fatal(err)
		}
		compattest.Whole(t, compattest.Read(t, dir, loneFile), state)
		followed, err := readFeed(dir)
		if err != nil {
			t.Fatal(err)
		}
		compattest.Whole(t, compattest.Read(t, dir, feedFile), followed)
	}
}
