package executor

import (
	"testing"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/test/compat/compattest"
)

func TestComparisonOfLastRelease(t *testing.T) {
	for _, dir := range compattest.Fixtures(t, "../../../test/compat/testdata/comparison-1") {
		h := &Executor{Journal: disk.Journal{Dir: dir}}
		c, err := h.comparisonFor(&converge.OrderedAction{Nonce: "orders"})
		if err != nil {
			t.Fatal(err)
		}
		compattest.Whole(t, compattest.Read(t, dir, "before-change.json"), c)
	}
}

func TestTroublesOfLastRelease(t *testing.T) {
	for _, dir := range compattest.Fixtures(t, "../../../test/compat/testdata/troubles-1") {
		h := &Executor{Journal: disk.Journal{Dir: dir}, hands: hands{updating: &updating{}}}
		h.loadWatch()
		compattest.Whole(t, compattest.Read(t, dir, troublesFile), h.hands.updating.watch.watchState)
	}
}
