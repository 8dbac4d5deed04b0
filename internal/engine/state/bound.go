package state

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/model/fleet"
)

// maxRecord bounds a record in bytes as JSON: the log takes entries of 512 KiB,
// and what the server puts around a record needs some of that. No single thing in
// a record is longer than that: all words in it have limits, see Clip, maxSaid,
// MaxPolicy and MaxControl.
const maxRecord = 500 << 10

const (
	// MaxPolicy bounds a policy: as JSON, which may need six bytes for one, it fits a record.
	MaxPolicy = 64 << 10
	// MaxSaid bounds what a person or the gate may add to a record with one sentence.
	MaxSaid = 4000
	// MaxControl bounds the rollouts that a crash on a host without their patch counts in.
	MaxControl = 1000
)

// space is what is left of a record while it is measured. Once something does not
// fit, nothing behind it does: a record is applied in order.
type space int

func (s *space) takes(n int) bool { *s -= space(n); return *s >= 0 }

// Cut leaves out of the record what the log would not take, and says whether it
// did. What is left out is still to be decided: the next turn finds it again.
func (r *Record) Cut() bool {
	if r.parts() == 0 && len(r.Moves) == 0 { // most turns decide nothing
		return false
	}
	const names = 300 // bytes of JSON that the names of the lists take
	left, parts := space(maxRecord-names-encoded(Record{Seq: r.Seq, At: r.At, Version: r.Version, Command: r.Command})), r.parts()
	r.Adopts = fitting(&left, r.Adopts, func(a Adopt) int { return encoded(a) })
	r.Crashes = fitting(&left, r.Crashes, func(c CrashEvent) int { return encoded(c) })
	r.Successions = fitting(&left, r.Successions, func(s Succession) int { return encoded(s) })
	r.Owes = fitting(&left, r.Owes, func(o Owes) int { return 50 + len(o.Host) })
	r.Drops = fitting(&left, r.Drops, idSize)
	r.Fallbacks = fitting(&left, r.Fallbacks, func(f Fallback) int { return encoded(f) })
	r.Reclaims = fitting(&left, r.Reclaims, func(c Reclaim) int { return encoded(c) })
	r.Acquittals = fitting(&left, r.Acquittals, func(a Acquittal) int { return encoded(a) })
	r.Updates = fitting(&left, r.Updates, func(e UpdateEvent) int { return encoded(e) })
	r.Forgets = fitting(&left, r.Forgets, idSize)
	r.RebootRollouts = fitting(&left, r.RebootRollouts, func(p RebootRollout) int { return encoded(p) })
	r.cutMoves(&left)
	r.Waves = fitting(&left, r.Waves, func(w WaveEvent) int { return encoded(w) })
	r.Changes = fitting(&left, r.Changes, func(c Change) int { return encoded(c) })
	r.Results = fitting(&left, r.Results, func(f Finish) int { return encoded(f) })
	return r.parts() < parts
}

func (r *Record) parts() int {
	n := len(r.Adopts) + len(r.Crashes) + len(r.Successions) + len(r.Owes) + len(r.Covers) + len(r.Drops) + len(r.Fallbacks) + len(r.Reclaims) + len(r.Acquittals) + len(r.Updates) + len(r.Forgets) + len(r.RebootRollouts) + len(r.Waves) + len(r.Changes) + len(r.Results)
	for _, m := range r.Moves {
		n += len(m.Hosts)
	}
	return n
}

// cutMoves takes as many hosts of each move as fit.
func (r *Record) cutMoves(left *space) {
	const boot = 11 // the longest sum with its comma
	for i := range r.Moves {
		m := &r.Moves[i]
		head := *m
		head.Hosts, head.Boots = nil, nil
		left.takes(encoded(head) + len(`,"boots":[]`))
		m.Hosts = fitting(left, m.Hosts, func(id fleet.HostID) int { return idSize(id) + boot })
		m.Boots = m.Boots[:min(len(m.Boots), len(m.Hosts))]
	}
	r.Moves = slices.DeleteFunc(r.Moves, func(m Move) bool { return len(m.Hosts) == 0 })
}

func fitting[T any](left *space, list []T, size func(T) int) []T {
	for i, x := range list {
		if !left.takes(size(x) + 1) {
			return list[:i:i]
		}
	}
	return list
}

// idSize is the length of a host's id as JSON: it has no character to escape.
func idSize(id fleet.HostID) int { return len(id) + 3 }

// encoded is how many bytes of JSON something needs.
func encoded(v any) int {
	data, err := json.Marshal(v)
	if err != nil {
		return maxRecord + 1 // what cannot be encoded cannot be stored either
	}
	return len(data)
}

// Clip bounds what somebody said before it goes into a record.
func Clip(s string, most int) string {
	if len(s) > most {
		return s[:most] + " ..."
	}
	return s
}

// MaxClaim bounds what a host's words may add to a record.
const MaxClaim = 200

// FirstLine is what a host says in a sentence: what its kernel said follows it.
func FirstLine(reason string) string {
	first, _, _ := strings.Cut(reason, "\n")
	return strings.TrimSuffix(first, ":")
}
