package executor

import (
	"testing"

	"github.com/afloat-project/afloat/internal/agent/disk"
)

func TestGenerate(t *testing.T) {
	h := &Executor{Journal: disk.Journal{Dir: fixtureDir}}
	ensure(h.storeComparison(new(filled[comparison]())))
}
