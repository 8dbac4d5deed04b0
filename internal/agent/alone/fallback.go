package alone

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math/bits"
	"time"

	"github.com/afloat-project/afloat/internal/model/standalone"
)

// lateBy is how long after its moment a fallback may still start. A missed one is not made up for,
// because hosts that were off together would then update together.
const lateBy = 10 * time.Minute

// Slot decides a host's moment in each opening of its window. A restart does not draw it again.
type Slot struct {
	Host string // its ID
	Turn uint32 // see wire.Fallback
}

// offset returns the host's moment in a span. Each turn is a golden section after the one before, around
// a circle, so two hosts that are k turns apart start at least length/(3k) apart in a fleet of any size.
// The circle is rotated for each opening, because a host may be off at the same hour each day.
func (s Slot) offset(from time.Time, length time.Duration) time.Duration {
	const goldenSection = 0x9e3779b97f4a7c15 // of 2^64
	seed := s.Host
	if s.Turn > 0 {
		seed = ""
	}
	sum := sha256.Sum256(fmt.Append(nil, seed, " ", from.Unix()))
	offset, _ := bits.Mul64(binary.BigEndian.Uint64(sum[:])+uint64(s.Turn)*goldenSection, uint64(length))
	return time.Duration(offset)
}

// NextFallback returns when a host next updates itself if its server stays away, or the zero time
// for never. A result that is not after now is due. lastRun is when the host last did so.
func NextFallback(s standalone.Settings, slot Slot, lastContact, lastRun, now time.Time) time.Time {
	if s.FallbackAfter == 0 || s.FallbackWindow.Never() {
		return time.Time{}
	}
	earliest := now.Add(-lateBy)
	if lost := lastContact.Add(s.FallbackAfter); lost.After(earliest) {
		earliest = lost
	}
	if lastRun.After(earliest) && !lastRun.After(now) { // a run in the future means that the clock was set back
		earliest = lastRun
	}
	for t := earliest.In(now.Location()); ; {
		from, to := s.FallbackWindow.Next(t)
		if from.IsZero() {
			return from
		}
		length := to.Sub(from)
		moment := from.Add(slot.offset(from, length-min(lateBy, length/2)))
		if moment.After(earliest) && now.Before(to) {
			return moment
		}
		t = to
	}
}
