package inventory

import (
	"maps"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Words are what a host's kernel has sent of a fault. Nobody has signed them.
type Words struct {
	Text string
	At   time.Time
}

// Said keeps the last words of a host.
func (v *Inventory) Said(id fleet.HostID, w Words) {
	maps.DeleteFunc(v.Words, func(_ fleet.HostID, old Words) bool { return w.At.Sub(old.At) > gate.KernelFaultHold })
	if v.Words == nil {
		v.Words = map[fleet.HostID]Words{}
	}
	v.Words[id] = w
}

// WordsOf are the last words of a host, if they still count.
func (v *Inventory) WordsOf(id fleet.HostID, now time.Time) (Words, bool) {
	w, ok := v.Words[id]
	return w, ok && now.Sub(w.At) <= gate.KernelFaultHold
}
