package alone

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/afloat-project/afloat/internal/model/standalone"
)

// lateBy is how long after its moment a fallback may still start. A missed one is not made up for,
// because hosts that were off together would then update together.
const lateBy = 10 * time.Minute

// NextFallback returns when a host next updates itself if its server stays away, or the zero time
// for never. A result that is not after now is due. lastRun is when the host last did so.
//
// Each opening of the window has one moment for the host. It follows from the host's ID, so a restart does not draw it again.
func NextFallback(s standalone.Settings, host string, lastContact, lastRun, now time.Time) time.Time {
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
		sum, length := sha256.Sum256(fmt.Append(nil, host, " ", from.Unix())), to.Sub(from)
		moment := from.Add(time.Duration(binary.BigEndian.Uint64(sum[:]) % uint64(length-min(lateBy, length/2))))
		if moment.After(earliest) && now.Before(to) {
			return moment
		}
		t = to
	}
}
