package contact

import (
	"runtime/debug"
	"strings"
	"testing"
	"unsafe"

	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestStringsAreShared(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // after a collection, sharing begins with a new copy
	var a, b wire.Report
	for _, r := range []*wire.Report{&a, &b} {
		r.Kernel.BuildID, r.Live = strings.Clone("build"), []wire.LivePatch{{Bundle: bundle.Digest(strings.Clone("digest"))}}
		Strings(r)
	}
	same := func(x, y string) bool { return x != "" && unsafe.StringData(x) == unsafe.StringData(y) }
	if !same(a.Kernel.BuildID, b.Kernel.BuildID) || !same(string(a.Live[0].Bundle), string(b.Live[0].Bundle)) {
		t.Errorf("the reports have their own copies: %+v, %+v", a, b)
	}
}
