package audit

import (
	"crypto/ed25519"
	"errors"
	"strings"
	"testing"
	"time"
)

// A chain whose end was cut off holds in itself: only a head from before tells.
func TestHeadShowsACutChain(t *testing.T) {
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	var chain []Record
	var head Head
	for range 5 {
		r, err := Chain(head, Entry{Who: Actor{Kind: ActorServer}, What: "x.y", Outcome: Done})
		if err != nil {
			t.Fatal(err)
		}
		chain, head = append(chain, r), r.Head()
	}
	line := "Dec 17 10:00:00 host afloat[1]: " + Seal(key, head, time.Now()).String()
	file := "other\n" + Seal(key, chain[1].Head(), time.Now()).String() + "\n" + line + "\nother\n"
	all, err := Heads(strings.NewReader(file))
	if err != nil || len(all) != 2 || all[0].Head != chain[1].Head() || all[1].Head != head || !all[1].Key.Equal(key.Public()) {
		t.Fatalf("read %+v, %v", all, err)
	}
	kept := all[1]
	for _, bad := range []string{"", "other\n", strings.Replace(file, "seq=2", "seq=3", 1)} {
		if _, err := Heads(strings.NewReader(bad)); err == nil {
			t.Errorf("%q was read", bad)
		}
	}
	if err := kept.Holds(chain); err != nil {
		t.Error(err)
	}
	if _, err := Verify(chain[:3]); err != nil {
		t.Error(err)
	}
	if err := kept.Holds(chain[:3]); !errors.Is(err, ErrBroken) {
		t.Errorf("a chain without its end: %v", err)
	}
	other, err := Chain(chain[3].Head(), Entry{Who: Actor{Kind: ActorServer}, What: "x.z", Outcome: Done})
	if err != nil {
		t.Fatal(err)
	}
	if err := kept.Holds(append(chain[:4:4], other)); !errors.Is(err, ErrBroken) {
		t.Errorf("a chain with another end: %v", err)
	}
	for _, bad := range []string{"", "5", "0:" + head.Hash, "x:" + head.Hash, strings.Replace(line, "seq=5", "seq=4", 1), strings.Replace(line, "sig=", "sig=A", 1), headMark} {
		if _, err := ParseHead(bad); err == nil {
			t.Errorf("%q was read", bad)
		}
	}
	if h, err := ParseHead("5:" + head.Hash); err != nil || h.Head != head || h.Key != nil {
		t.Errorf("%+v, %v", h, err)
	}
}

func TestHeadsInDocuments(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	head := Seal(key, Head{Seq: 1, Hash: strings.Repeat("a", 64)}, time.Now()).String()
	all, err := Heads(strings.NewReader("{\n  \"head\": \"" + head + "\",\n}\nhead: \"" + head + "\"\n"))
	if err != nil || len(all) != 2 {
		t.Errorf("read %+v, %v", all, err)
	}
}
