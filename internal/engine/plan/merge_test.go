package plan

import (
	"testing"
	"time"
)

func TestLaterStopOutlastsAResumeOfTheEarlier(t *testing.T) {
	first, second := Brake{Stop: &Stop{At: time.Unix(1, 0)}}, Brake{Stop: &Stop{At: time.Unix(3, 0)}}
	for _, both := range []Brake{first.Merge(second), second.Merge(first)} {
		if got := both.Merge(first.Lift(nil)); !got.Stop.Same(second.Stop) {
			t.Errorf("%+v", got)
		}
	}
}
