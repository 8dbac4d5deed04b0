package plan

import (
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
)

// Stop says by whose order nothing new happens anywhere, since when and why.
type Stop struct {
	By     string    `json:"by"`
	At     time.Time `json:"at"` // also tells it from other stops
	Reason string    `json:"reason"`
}

// String is the stop in a sentence, without its end; "" for none.
func (s *Stop) String() string {
	if s == nil {
		return ""
	}
	return fmt.Sprintf("emergency stop by %s at %s: %s", s.By, humanize.Time(s.At.UTC()), s.Reason)
}

// Brake is whether a shard is stopped. A resume names the stops that it lifts, so that one
// of which it did not know stays in force, whatever the clocks say.
type Brake struct {
	Stop   *Stop       `json:"stop,omitempty"` // nil: nothing is stopped
	Lifted []time.Time `json:"lifted,omitempty"`
}

const maxLifted = 2 * MaxShards

func (b Brake) lifts(s *Stop) bool { return slices.ContainsFunc(b.Lifted, s.At.Equal) }

// Lift ends the shard's own stop, and those of the others.
func (b Brake) Lift(others []Entry) Brake {
	out := Brake{Lifted: slices.Clone(b.Lifted)}
	for _, e := range append(slices.Clip(others), Entry{Post: Post{Brake: b}}) {
		if e.Stop != nil && !out.lifts(e.Stop) {
			out.Lifted = append(out.Lifted, e.Stop.At)
		}
	}
	out.Lifted = out.Lifted[max(0, len(out.Lifted)-maxLifted):]
	return out
}

// Follow is what the brake becomes by the word of another shard, which is "" if it stays.
func (b Brake) Follow(others []Entry) (next Brake, by Name) {
	next = b
	if b.Stop != nil {
		if by = lifter(others, b.Stop); by == "" {
			return b, ""
		}
		next = b.Lift(nil)
	}
	for _, e := range others {
		if e.Stop != nil && !next.lifts(e.Stop) && lifter(others, e.Stop) == "" {
			return Brake{e.Stop, next.Lifted}, e.Shard
		}
	}
	return next, by
}

// lifter is a shard that has lifted the stop, "" for none.
func lifter(others []Entry, s *Stop) Name {
	for _, e := range others {
		if e.lifts(s) {
			return e.Shard
		}
	}
	return ""
}

// Merge is what two servers of one shard know together: a stop holds unless either has lifted it.
// Of two that hold the later one stays, as a resume that is yet to be heard of may name the earlier.
func (b Brake) Merge(other Brake) Brake {
	out := Brake{Lifted: slices.Clone(b.Lifted)}
	for _, at := range other.Lifted {
		if !slices.ContainsFunc(out.Lifted, at.Equal) {
			out.Lifted = append(out.Lifted, at)
		}
	}
	for _, s := range []*Stop{other.Stop, b.Stop} {
		if s != nil && !out.lifts(s) && (out.Stop == nil || s.At.After(out.Stop.At)) {
			out.Stop = s
		}
	}
	slices.SortFunc(out.Lifted, time.Time.Compare)
	out.Lifted = out.Lifted[max(0, len(out.Lifted)-maxLifted):]
	return out
}

// Same says that two are one stop, or both none.
func (s *Stop) Same(other *Stop) bool {
	return s == other || s != nil && other != nil && s.At.Equal(other.At)
}
