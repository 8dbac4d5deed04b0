package netconsole

import (
	"bytes"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/host/crash"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// read is one datagram of whoever sends, in either of the kernel's formats: a record, or bare text.
func (r *Receiver) read(from netip.AddrPort, data []byte, now time.Time) {
	if r.speakers[from] == nil {
		r.admit(from, fleet.HostID(from.Addr().Unmap().String()), now)
	}
	s := r.speakers[from]
	record := s.whole(data)
	if record == nil {
		s.last = now
		return
	}
	line, seq, kernel, ok := crash.Record(record)
	if ok {
		r.hear(s, line, seq, kernel, now)
		return
	}
	for text := range strings.Lines(string(record)) {
		r.hear(s, crash.Dumped(strings.TrimSuffix(text, "\n")), 0, true, now)
	}
}

// maxWhole is how long a line may be that comes in pieces. The kernel's own end at 8 KB.
const maxWhole = 16 << 10

// whole puts the pieces of a long line together: "4,419,5085627,-,ncfrag=OFFSET/LENGTH;piece". It is nil
// while more is to come. What does not follow on the piece before stands for itself.
func (s *speaker) whole(data []byte) []byte {
	head, piece, _ := bytes.Cut(data, []byte(";"))
	head, place, ok := bytes.Cut(head, []byte(",ncfrag="))
	var offset, length int
	if _, err := fmt.Sscanf(string(place), "%d/%d", &offset, &length); !ok || err != nil || length > maxWhole || offset != len(s.pieces) {
		s.pieces = nil
		return data
	}
	s.pieces = append(s.pieces, piece...)
	if len(s.pieces) < length {
		return nil
	}
	line := slices.Concat(head, []byte(";"), s.pieces)
	s.pieces = nil
	return line
}
