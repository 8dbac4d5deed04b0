package plan

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/afloat-project/afloat/internal/engine/policy"
)

// TestTurn lets shards post, read late, come and start anew in any order. Whoever has the turn
// must know of every admission of the others. Control: one that does not wait for it does not.
func TestTurn(t *testing.T) {
	for seed := range uint64(200) {
		if admitted, blind := takeTurns(seed, (*Board).Turn); blind > 0 || admitted == 0 {
			t.Fatalf("seed %d: %d of %d admissions did not know of all before", seed, blind, admitted)
		}
	}
	if _, blind := takeTurns(0, func(*Board) bool { return true }); blind == 0 {
		t.Error("the control has passed")
	}
}

// takeTurns has each shard post as Hosts how many it has admitted.
func takeTurns(seed uint64, may func(*Board) bool) (admitted, blind int) {
	r, posts, seq := rand.New(rand.NewPCG(seed, 0)), map[int]Entry{}, uint64(0)
	var boards [4]Board
	var own [4]int
	for range 1000 {
		i := r.IntN(len(boards))
		b := &boards[i]
		switch step := r.IntN(10); {
		case step == 0: // another leader
			*b = Board{}
		case step < 3:
			seq++
			posts[i], b.Posted = Entry{Shard: Name(fmt.Sprint("n=", i)), Seq: seq, Post: Post{Hosts: own[i]}}, seq
			fallthrough
		case step < 6:
			for j, e := range posts {
				if j != i {
					*b = b.With(e)
				}
			}
		case may(b):
			known := own[i]
			for _, e := range b.Others {
				known += e.Hosts
			}
			if known != admitted {
				blind++
			}
			own[i], admitted = own[i]+1, admitted+1
		}
	}
	return admitted, blind
}

func read(t *testing.T, rest string) *policy.Policy {
	t.Helper()
	p, err := policy.Parse([]byte("name: x\ntarget: {live: x}\nwaves: [{size: 100%}]\n" + rest))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestWhatNeedsOtherShards(t *testing.T) {
	for rest, want := range map[string]int{
		"":                                  0,
		"unavailable: 3":                    1,
		"rate: 3 per 1m":                    1,
		"unavailable: 3\nselect: region=eu": 0,
		"budgets: [{name: b, unavailable: 1}]\nselect: region=eu":            1,
		"budgets: [{name: b, unavailable: 1, select: region=eu}]":            0,
		"budgets: [{name: b, unavailable: 1, select: 'region in (eu, us)'}]": 1,
		"budgets: [{name: b, unavailable: 1, groupBy: region}]":              0,
		"budgets: [{name: b, domains: 1, groupBy: region}]":                  1,
	} {
		if got := len(maps.Collect(Name("region=eu").Asks(read(t, rest)))); got != want {
			t.Errorf("%q asks for %d counts, want %d", rest, got, want)
		}
	}
}

func TestUnknownBlocks(t *testing.T) {
	p, now := read(t, "budgets: [{name: b, unavailable: 1}]"), time.Unix(1000, 0)
	for want, change := range map[string]func(*Board){
		"":                func(*Board) {},
		"is offline":      func(b *Board) { b.Others[0].Seen = now.Add(-time.Minute) },
		"has not counted": func(b *Board) { b.Others[0].Answers[0].Ask.Select = "a=b" },
		"cannot read":     func(b *Board) { b.Others[0].Unreadable = "EOF" },
		"different label": func(b *Board) { b.Others[0].Shard = "zone=a" },
		"no other shard":  func(b *Board) { b.Others = nil },
		"cannot reach":    func(b *Board) { b.Trouble = "timeout" },
	} {
		b := Board{Own: "region=eu", Posted: 2, Others: []Entry{
			{Shard: "region=us", Seq: 3, Seen: now, Post: Post{Answers: []Answer{{Ask: askFor(p, &p.Budgets[0])}}}},
			{Shard: "region=za", Seq: 1, Post: Post{Gone: true}}}}
		change(&b)
		if o := b.Beside(p, now); !strings.Contains(o.Unknown, want) || want == "" && (o.Unknown != "" || o.TheirTurn) {
			t.Errorf("got %+v, want %q", o, want)
		}
	}
}

// TestResumeLiftsWhatItKnows: a stop in a shard that was cut off outlasts a later resume elsewhere.
func TestResumeLiftsWhatItKnows(t *testing.T) {
	hear := func(b *Brake, other Brake) { *b, _ = b.Follow([]Entry{{Shard: "n=1", Post: Post{Brake: other}}}) }
	cutOff, a := Brake{Stop: &Stop{At: time.Unix(1, 0)}}, Brake{Stop: &Stop{At: time.Unix(2, 0)}}.Lift(nil)
	hear(&cutOff, a)
	if hear(&a, cutOff); a.Stop == nil || cutOff.Stop == nil {
		t.Fatalf("stopped: %v and %v", a.Stop, cutOff.Stop)
	}
	a = a.Lift(nil)
	hear(&a, cutOff)
	if hear(&cutOff, a); a.Stop != nil || cutOff.Stop != nil {
		t.Fatalf("still stopped: %v and %v", a.Stop, cutOff.Stop)
	}
}

func TestLateResumeLiftsNoLaterStop(t *testing.T) {
	first := Brake{Stop: &Stop{At: time.Unix(1, 0)}}
	resumed := first.Lift(nil)
	second := Brake{&Stop{At: time.Unix(2, 0)}, resumed.Lifted}
	for _, got := range []Brake{second.Merge(resumed), resumed.Merge(second), first.Merge(second)} {
		if got.Stop != second.Stop {
			t.Errorf("merged: %+v", got)
		}
	}
	b := Board{Own: "n=1", Others: []Entry{{Shard: "n=2", Post: Post{Brake: first}}}}
	if len(b.Behind(second, time.Time{})) == 0 {
		t.Error("a shard counts as stopped by a stop that was lifted")
	}
}

func TestCountsThatCannotBe(t *testing.T) {
	for _, c := range []Count{{Hosts: 1, Out: -1}, {Hosts: 1, Out: 1, Cold: 1}, {Hosts: 1 << 30}, {Load: -1}} {
		if (Post{Answers: []Answer{{Groups: map[string]Count{"": c}}}}).check() == nil {
			t.Errorf("%+v is taken", c)
		}
	}
}

func FuzzDecode(f *testing.F) {
	p := Post{Hosts: 3, Answers: []Answer{{Ask{GroupBy: "rack"}, map[string]Count{"r1": {Hosts: 3, Out: 1}}}}}
	data, _ := p.Encode()
	if got, err := Decode(data); err != nil || !cmp.Equal(got, p) {
		f.Fatalf("%+v, %v", got, err)
	}
	f.Add(data)
	f.Fuzz(func(_ *testing.T, data []byte) {
		p, _ := Decode(data)
		b := Board{}.With(Entry{Post: p})
		b.Bad()
		p.Follow(b.Others)
	})
}
