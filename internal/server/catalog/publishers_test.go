package catalog

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"testing"

	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/store"
)

func key(seed byte) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{seed}, ed25519.SeedSize))
}

// add gives the set a list that the key with a seed has signed.
func add(t *testing.T, s *Set, seed byte, w bundle.Withdrawals) (bundle.Digest, error) {
	t.Helper()
	file, err := bundle.SealWithdrawals(key(seed), w)
	if err != nil {
		t.Fatal(err)
	}
	l, err := s.Open(store.WithdrawalList{Digest: bundle.DigestOf(file)}, file)
	if err == nil {
		*s = s.With(l)
	}
	return l.Digest, err
}

func rotate(t *testing.T, h bundle.KeyHistory, from, to byte) bundle.KeyHistory {
	t.Helper()
	h, err := h.Rotate(key(from), key(to))
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func TestRotationsDoNotUseUpTheLists(t *testing.T) {
	s := Set{Pinned: []ed25519.PublicKey{key(1).Public().(ed25519.PublicKey)}}
	w := bundle.Withdrawals{Counter: 1}
	first, err := add(t, &s, 1, w)
	var last bundle.Digest
	for seed := byte(2); seed < 2*wire.MaxLists && err == nil; seed++ {
		w.Counter, w.Keys = w.Counter+1, rotate(t, w.Keys, seed-1, seed)
		last, err = add(t, &s, seed, w)
	}
	if err != nil {
		t.Fatal(err)
	}
	if got := s.Offered(wire.Protocol); len(got) != wire.MaxLists || got[0] != last || got[1] != first {
		t.Errorf("offers %v, want the current key's list and then the first key's", got)
	}
	for from, want := range map[byte]error{1: bundle.ErrKeyConflict, 50: bundle.ErrUnknownPublisher} {
		if _, err := add(t, &s, 51, bundle.Withdrawals{Counter: 99, Keys: rotate(t, bundle.KeyHistory{}, from, 51)}); !errors.Is(err, want) {
			t.Errorf("successor of key %d: got %v, want %v", from, err, want)
		}
	}
}

func TestPublishersAreLimited(t *testing.T) {
	var s Set
	for seed := range byte(wire.MaxLists + 1) {
		if _, err := add(t, &s, seed, bundle.Withdrawals{Counter: 1}); errors.Is(err, ErrFull) != (seed == wire.MaxLists) {
			t.Errorf("list %d: %v", seed, err)
		}
	}
	if _, err := add(t, &s, 50, bundle.Withdrawals{Counter: 2, Keys: rotate(t, bundle.KeyHistory{}, 0, 50)}); err != nil {
		t.Errorf("a full server refuses a rotation: %v", err)
	}
}
