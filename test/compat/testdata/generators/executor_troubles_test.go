package executor

import (
	"testing"

	"github.com/afloat-project/afloat/internal/agent/disk"
)

func TestGenerate(t *testing.T) {
	h := &Executor{Journal: disk.Journal{Dir: fixtureDir}, hands: hands{updating: &updating{}}}
	h.storeWatch(filled[watchState]())
}
