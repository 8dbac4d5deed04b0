package executor

import (
	"slices"
	"testing"

	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestEveryKindHasAHandler(t *testing.T) {
	if got, want := slices.Sorted(slices.Values(Kinds())), slices.Sorted(slices.Values(wire.Actions())); !slices.Equal(got, want) {
		t.Errorf("handlers exist for %v, but the model declares %v", got, want)
	}
	for _, k := range handlers {
		if k.enabled == nil || k.perform == nil {
			t.Errorf("the handler of %s lacks enabled or perform", k.action)
		}
	}
}
