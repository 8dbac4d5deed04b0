package plan

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Silent is from when the last post of a shard is too old to go by.
const Silent = 15 * time.Second

// Entry is the last post of one shard.
type Entry struct {
	Post
	Shard Name
	Seq   uint64    // its place in the board's order
	Seen  time.Time // when it was read, by the reader's clock
	// Unreadable says why the Post is empty, "" if it is not.
	Unreadable string
}

// Board is what one shard knows of all. It is replaced, never changed.
type Board struct {
	Own Name
	// Posted is the place of the shard's own last post, all before which was read. It is 0
	// from when the next post is drawn up until that is true of it.
	Posted uint64
	Others []Entry // by name
	// Trouble says why the shard cannot use the board, "" if it can.
	Trouble string
}

// With is the board with a newer post of another shard.
func (b Board) With(e Entry) Board {
	b.Others = slices.Clone(b.Others)
	at, known := slices.BinarySearchFunc(b.Others, e.Shard, func(x Entry, n Name) int { return cmp.Compare(x.Shard, n) })
	if known {
		b.Others[at] = e
	} else {
		b.Others = slices.Insert(b.Others, at, e)
	}
	return b
}

// Present are the other shards, without those that are gone.
func (b *Board) Present() []Entry {
	return slices.DeleteFunc(slices.Clone(b.Others), func(e Entry) bool { return e.Gone })
}

// Turn says that every other shard has posted since this one did.
func (b *Board) Turn() bool {
	return b.Posted > 0 && !slices.ContainsFunc(b.Others, func(e Entry) bool { return !e.Gone && e.Seq < b.Posted })
}

// CutOff says why the shard has no word of any other, "" if it has.
func (b *Board) CutOff() string {
	switch {
	case b.Trouble != "":
		return "this shard cannot reach the others: " + b.Trouble
	case len(b.Others) == 0:
		return "no other shard has reported yet"
	}
	return ""
}

// Doubt says why a shard's post is not to be gone by, "" if it is.
func (b *Board) Doubt(e Entry, now time.Time) string {
	switch {
	case now.Sub(e.Seen) > Silent:
		return fmt.Sprintf("shard %s is offline", e.Shard)
	case e.Unreadable != "":
		return fmt.Sprintf("cannot read the report of shard %s: %s", e.Shard, e.Unreadable)
	case e.Shard.Label() != b.Own.Label():
		return fmt.Sprintf("shard %s splits the fleet by a different label (expected: %s)", e.Shard, b.Own.Label())
	}
	return ""
}

// Unknown is the first reason not to go by the board, "" for none.
func (b *Board) Unknown(now time.Time) string {
	why := b.CutOff()
	for _, e := range b.Others {
		if why == "" && !e.Gone {
			why = b.Doubt(e, now)
		}
	}
	return why
}

// Beside is what the other shards have in the budgets of a policy.
func (b *Board) Beside(p *policy.Policy, now time.Time) Others {
	o := Others{Groups: map[GroupKey]Count{}, Pending: map[int32]Pending{}}
	others, unknown := b.Present(), b.Unknown(now)
	for budget, ask := range b.Own.Asks(p) {
		why := unknown
		for _, e := range others {
			if !e.addTo(o.Groups, budget, ask, budget != whole && p.Budgets[budget].Unavailable.Quorum) {
				why = cmp.Or(why, fmt.Sprintf("shard %s has not counted its hosts yet", e.Shard))
			}
		}
		if budget == whole || !p.Budgets[budget].Shared() {
			o.Unknown, o.TheirTurn = cmp.Or(o.Unknown, why), !b.Turn()
		} else if why != "" || !b.Turn() {
			o.Pending[budget] = Pending{Why: cmp.Or(why, "another shard is taking hosts out of service right now"), Lasts: unknown != "", Counted: why == ""}
		}
	}
	o.All = o.Groups[GroupKey{Budget: whole}]
	maps.DeleteFunc(o.Groups, func(k GroupKey, _ Count) bool { return k.Budget == whole })
	return o
}

// addTo adds the shard's answer to the groups of a budget, and is false if it has given none.
func (p Post) addTo(groups map[GroupKey]Count, budget int32, ask Ask, quorum bool) bool {
	i := slices.IndexFunc(p.Answers, func(a Answer) bool { return a.Ask == ask })
	if i < 0 {
		return false
	}
	for value, c := range p.Answers[i].Groups {
		k := GroupKey{Budget: budget, Value: value}
		if quorum {
			c.Out += c.Failing
		}
		groups[k] = groups[k].Plus(c)
	}
	return true
}

// Asked is what the other shards want counted, each once.
func (b *Board) Asked() (out []Ask) {
	seen := map[Ask]bool{}
	for _, e := range b.Others {
		for _, a := range e.Asks {
			if !seen[a] && len(out) < maxAsks {
				seen[a], out = true, append(out, a)
			}
		}
	}
	return out
}

// MaxReason is how much is kept of a reason that goes from shard to shard.
const MaxReason = 400

// Bad are the bundles that hosts of other shards crashed with, each with where and how.
func (b *Board) Bad() map[bundle.Digest]string {
	return b.bundles("shard %s reverted bundle %s: %s", func(p Post) map[bundle.Digest]string { return p.Bad })
}

// Withdrawn are the bundles that other shards have withdrawn, likewise.
func (b *Board) Withdrawn() map[bundle.Digest]string {
	return b.bundles("shard %s withdrew bundle %s: %s", func(p Post) map[bundle.Digest]string { return p.Withdrawn })
}

func (b *Board) bundles(format string, of func(Post) map[bundle.Digest]string) map[bundle.Digest]string {
	out := map[bundle.Digest]string{}
	for _, e := range b.Others {
		for d, why := range of(e.Post) {
			if out[d] == "" && d.Validate() == nil {
				out[d] = fmt.Sprintf(format, e.Shard, d.Short(), wire.Line(why, MaxReason))
			}
		}
	}
	return out
}

// Behind names the shards that are not known to be stopped, or not known to go on.
func (b *Board) Behind(own Brake, now time.Time) []string {
	return b.those(func(e Entry) bool {
		return (e.Stop == nil) != (own.Stop == nil) || e.Stop != nil && own.lifts(e.Stop) || b.Doubt(e, now) != ""
	})
}

// SilentSince names the shards that have not posted since then.
func (b *Board) SilentSince(at time.Time) []string {
	return b.those(func(e Entry) bool { return e.Seen.Before(at) })
}

func (b *Board) those(is func(Entry) bool) (names []string) {
	if b.CutOff() != "" {
		return []string{"all others"}
	}
	for _, e := range b.Present() {
		if is(e) {
			names = append(names, string(e.Shard))
		}
	}
	return names
}
