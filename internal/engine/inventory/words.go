package inventory

import (
	"maps"
	"time"

	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Words are what a host's kernel has sent of a fault. Nobody has signed them.
type Words struct {
	Text string
	At   time.Time
}

// wordsLast is how long they count: by then the host has told of it itself, or is missed.
const wordsLast = time.Hour

// Said keeps the last words of a host.
func (v *Inventory) Said(id fleet.HostID, w Words) {
	maps.DeleteFunc(v.Words, func(_ fleet.HostID, old Words) bool { return w.At.Sub(old.At) > wordsLast })
	if v.Words == nil {
		v.Words = map[fleet.HostID]Words{}
	}
	v.Words[id] = w
}

// WordsOf are the last words of a host, if they still count.
func (v *Inventory) WordsOf(id fleet.HostID, now time.Time) (Words, bool) {
	w, ok := v.Words[id]
	return w, ok && now.Sub(w.At) <= wordsLast
}
