package plan

import (
	"bytes"
	"compress/flate"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Name is a label and its value, such as region=eu: all hosts of the shard have it.
type Name string

// ParseName reads LABEL=VALUE.
func ParseName(s string) (Name, error) {
	n := Name(s)
	if !Word(n.Label()) || !Word(n.Value()) {
		return "", fmt.Errorf("invalid shard %.80q: expected LABEL=VALUE, each with up to %d characters (letters, digits, - and _)", s, maxWord)
	}
	if n.Label() == "host" || n.Label() == "name" {
		return "", fmt.Errorf("cannot shard by the label %s: it is different on every host", n.Label())
	}
	return n, nil
}

const maxWord = 63

// Word says that a text can be part of a Name, and so of a subject or a file's name.
func Word(word string) bool {
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"
	return word != "" && len(word) <= maxWord && strings.Trim(word, allowed) == ""
}

// Label is the one by which the fleet is split.
func (n Name) Label() string { label, _, _ := strings.Cut(string(n), "="); return label }

// Value is what the shard's hosts have there.
func (n Name) Value() string { _, value, _ := strings.Cut(string(n), "="); return value }

// Post is what one shard tells the others.
type Post struct {
	// Identity is that of its servers: it tells two shards apart that were given one name.
	Identity string `json:"identity,omitempty"`
	URL      string `json:"url,omitempty"`
	Hosts    int    `json:"hosts,omitempty"`
	// Gone: an admin has said that the shard is no more.
	Gone bool `json:"gone,omitempty"`
	// Asks are what its rollouts need to know, Answers what it says to those of the others.
	Asks    []Ask    `json:"asks,omitempty"`
	Answers []Answer `json:"answers,omitempty"`
	// Bad are bundles that its hosts crashed with, Withdrawn those that it has withdrawn, each with the reason.
	Bad       map[bundle.Digest]string `json:"bad,omitempty"`
	Withdrawn map[bundle.Digest]string `json:"withdrawn,omitempty"`
	// Packages is nil in the posts of releases that have no package rollouts across shards.
	Packages *Packages `json:"packages,omitempty"`
	Brake
}

// Answer counts a shard's hosts in one budget, by group.
type Answer struct {
	Ask    Ask              `json:"ask"`
	Groups map[string]Count `json:"groups,omitempty"`
}

// Bounds of a board and of a post.
const (
	MaxShards  = 200
	MaxBundles = 500 // of Bad and of Withdrawn
	maxAsks    = 2000
	maxCount   = 10_000_000 // so that the sum over all shards fits
	maxText    = 16 << 20
	maxPacked  = 1000 << 10 // what NATS takes in one message
)

// Encode packs a post.
func (p Post) Encode() ([]byte, error) {
	text, err := json.Marshal(p)
	if err != nil {
		return nil, err
	}
	var packed bytes.Buffer
	w, _ := flate.NewWriter(&packed, flate.BestSpeed) // the level is a valid one
	_, err = w.Write(text)
	if err = errors.Join(err, w.Close(), p.check()); err != nil {
		return nil, err
	}
	if len(text) > maxText || packed.Len() > maxPacked {
		return nil, fmt.Errorf("the shard's budgets have too many groups (%d bytes)", len(text))
	}
	return packed.Bytes(), nil
}

// Decode reads what Encode has packed.
func Decode(data []byte) (Post, error) {
	var p Post
	err := json.NewDecoder(io.LimitReader(flate.NewReader(bytes.NewReader(data)), maxText)).Decode(&p)
	if err = errors.Join(err, p.check()); err != nil {
		return Post{}, err
	}
	p.URL = wire.Line(p.URL, MaxReason)
	if s := p.Stop; s != nil {
		s.By, s.Reason = wire.Line(s.By, MaxReason), wire.Line(s.Reason, MaxReason)
	}
	return p, nil
}

func (p Post) check() error {
	if len(p.Asks) > maxAsks || len(p.Bad) > MaxBundles || len(p.Withdrawn) > MaxBundles || len(p.Lifted) > maxLifted {
		return errors.New("too many budgets, bundles or emergency stops")
	}
	if _, err := json.Marshal(p.Brake); err != nil { // some times can be read and not written
		return err
	}
	for _, a := range p.Answers {
		for group, c := range a.Groups {
			if !possible(c) {
				return fmt.Errorf("invalid count for group %.80q", group)
			}
		}
	}
	return nil
}

func possible(c Count) bool {
	return min(c.Hosts, c.Out, c.Cold, c.First, c.Roleless, c.Failing, c.Starts, c.Disruptions) >= 0 && c.Load >= 0 &&
		max(c.Hosts, c.Starts, c.Disruptions) <= maxCount && max(c.Out, c.Cold, c.First, c.Roleless, c.Failing) <= c.Hosts && c.Out+c.Cold <= c.Hosts
}
