package server

import (
	"archive/tar"
	"compress/gzip"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/nats-io/nkeys"

	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// old is testdata/state-1.tgz: what the first servers left, with one account for
// hosts and storage, and hosts in their tokens' records. hosts.json in it has
// the two hosts' own secrets; the second one was revoked.
type old struct {
	Token string
	Hosts []struct {
		Host      fleet.HostID
		JWT, Seed string
	}
}

func unpackOld(t *testing.T) (string, old) {
	t.Helper()
	dir := t.TempDir()
	f, err := os.Open("testdata/state-1.tgz")
	check(t, err)
	defer f.Close()
	z, err := gzip.NewReader(f)
	check(t, err)
	for r := tar.NewReader(z); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		check(t, err)
		path := filepath.Join(dir, h.Name)
		if h.Typeflag == tar.TypeDir {
			check(t, os.MkdirAll(path, 0o700))
			continue
		}
		data, err := io.ReadAll(r)
		check(t, err)
		check(t, os.WriteFile(path, data, 0o600))
	}
	data, err := os.ReadFile(filepath.Join(dir, "hosts.json"))
	check(t, err)
	var o old
	check(t, json.Unmarshal(data, &o))
	return dir, o
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (o old) guest(t *testing.T, s *running, i int) *guest {
	t.Helper()
	pair, err := nkeys.FromSeed([]byte(o.Hosts[i].Seed))
	check(t, err)
	return &guest{id: o.Hosts[i].Host, pair: pair, seq: 1000, reply: wire.JoinReply{Host: o.Hosts[i].Host, JWT: o.Hosts[i].JWT,
		CA: string(s.identity.CA().PEM()), ServerKey: s.identity.OrdersKey().Public().(ed25519.PublicKey)}}
}

// TestFirstServersStateGoesOn starts on an old state directory, twice: what was
// there is there, hosts go on with the identity they have, revoked ones do not.
func TestFirstServersStateGoesOn(t *testing.T) {
	dir, old := unpackOld(t)
	for range 2 {
		s := start(t, dir, nil)
		views, err := s.Hosts(t.Context(), fleet.Selector{})
		check(t, err)
		if len(views) != 1 || views[0].ID != string(old.Hosts[0].Host) || views[0].Report.Boot != "boot-1" {
			t.Fatalf("hosts %+v", views)
		}
		if labels := views[0].Labels; labels["zone"] != "a" || labels["tier"] != "rc" || labels["rack"] != "" {
			t.Errorf("labels %v: those of the registration stay, what was only reported does not", labels)
		}
		tokens, err := s.Tokens(t.Context())
		check(t, err)
		stored, err := s.store.Tokens(t.Context())
		check(t, err)
		if len(tokens) != 1 || len(tokens[0].Hosts) != 2 || stored[0].Redeemed != nil {
			t.Errorf("tokens %+v, stored as %+v", tokens, stored)
		}
		g := old.guest(t, s, 0)
		g.connect(t, s.url(t))
		g.say(t, nil)
		g.orders(t)
		if nc, err := old.guest(t, s, 1).dial(t, s.url(t)); err == nil {
			nc.Close()
			t.Error("the revoked host connected")
		}
		s.trail(t, "host.revoke", func(r audit.Record) bool { return r.Outcome == audit.Done })
		s.stop()
	}
}
