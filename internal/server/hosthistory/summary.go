package hosthistory

import (
	"hash/fnv"
	"math"
	"slices"
)

// summary says which queries a closed segment can concern.
type summary struct {
	Entries uint64 `json:"entries"`
	// Oldest and Newest are times of entries, in Unix seconds.
	Oldest int64 `json:"oldest"`
	Newest int64 `json:"newest"`
	// Filter is a Bloom filter of the segment's texts.
	Filter []byte `json:"filter"`
}

// With these, about 1 in 300 segments is read in vain for each text.
const filterBits, filterProbes = 12, 8

func summarize(s *segment) (*summary, error) {
	sum := &summary{Entries: uint64(len(s.rows)), Oldest: math.MaxInt64, Filter: make([]byte, len(s.texts)*filterBits/8+1)}
	for _, text := range s.texts {
		for _, bit := range sum.probes(text) {
			sum.Filter[bit/8] |= 1 << (bit % 8)
		}
	}
	err := s.heads(func(e *record) {
		sum.Oldest, sum.Newest = min(sum.Oldest, e.Time.Unix()), max(sum.Newest, e.Time.Unix())
	})
	return sum, err
}

// probes returns the bits of a text. Filters are stored, so the result must never change.
func (s *summary) probes(text string) (bits [filterProbes]uint64) {
	h := fnv.New64a()
	_, _ = h.Write([]byte(text)) // a hash takes every write
	state := h.Sum64()
	for i := range bits {
		state = (state ^ state>>31) * 0x9e3779b97f4a7c15
		bits[i] = (state >> 32) * uint64(len(s.Filter)*8) >> 32
	}
	return bits
}

// admits reports whether the segment may have one of some texts. An empty list asks for nothing.
func (s *summary) admits(texts []string) bool {
	return len(texts) == 0 || len(s.Filter) == 0 || slices.ContainsFunc(texts, func(text string) bool {
		bits := s.probes(text)
		return !slices.ContainsFunc(bits[:], func(bit uint64) bool { return s.Filter[bit/8]&(1<<(bit%8)) == 0 })
	})
}
