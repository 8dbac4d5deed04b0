package bundle

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func withdrawals() Withdrawals {
	w := Withdrawals{Counter: 3, Created: time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC), Resets: 1}
	w.Withdraw(DigestOf([]byte("b")), DigestOf([]byte("a")), DigestOf([]byte("b")))
	w.Demand("aa", w.Created)
	return w
}

func TestWithdrawalsRoundTrip(t *testing.T) {
	want := withdrawals()
	file, err := SealWithdrawals(key(1), want)
	if err != nil {
		t.Fatal(err)
	}
	want.Key = public(key(1))
	if !WithdrawalsKey(file).Equal(public(key(1))) || WithdrawalsKey(file[:30]) != nil {
		t.Error("the file does not say whose it is")
	}
	got, signer, err := OpenWithdrawals(file, []ed25519.PublicKey{nil, public(key(2)), public(key(1))})
	if err != nil || !signer.Equal(public(key(1))) {
		t.Fatalf("signer %x, %v", signer, err)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if !IsWithdrawals(file) || IsWithdrawals(seal(t, manifest(), nil)) {
		t.Error("a list and a bundle are not told apart")
	}
	if len(got.Bundles) != 2 || !got.Names(DigestOf([]byte("a"))) || got.Names(DigestOf([]byte("c"))) {
		t.Errorf("bundles %v", got.Bundles)
	}
	if got.Demand("aa", time.Time{}); !got.LeastFor("aa").IsZero() {
		t.Error("a least level cannot be lifted")
	}
}

func TestWithdrawalsOfOthersAreRefused(t *testing.T) {
	file, err := SealWithdrawals(key(1), withdrawals())
	if err != nil {
		t.Fatal(err)
	}
	for i := range file {
		bad := bytes.Clone(file)
		bad[i] ^= 1
		if _, _, err := OpenWithdrawals(bad, []ed25519.PublicKey{public(key(1))}); !errors.Is(err, ErrDamaged) && !errors.Is(err, ErrUnknownPublisher) {
			t.Fatalf("byte %d changed: %v", i, err)
		}
	}
	if _, _, err := OpenWithdrawals(file, []ed25519.PublicKey{public(key(2))}); !errors.Is(err, ErrUnknownPublisher) {
		t.Errorf("another publisher: %v", err)
	}
	for name, w := range map[string]Withdrawals{
		"no counter":    {},
		"half a digest": {Counter: 1, Bundles: []Digest{"sha256:1"}},
		"no kernel":     {Counter: 1, Least: []Least{{Created: time.Now()}}},
		"no level":      {Counter: 1, Least: []Least{{Kernel: "aa"}}},
		"two levels":    {Counter: 1, Least: []Least{{"aa", time.Now()}, {"aa", time.Now()}}},
	} {
		if _, err := SealWithdrawals(key(1), w); err == nil {
			t.Errorf("%s: sealed", name)
		}
	}
}

func FuzzOpenWithdrawals(f *testing.F) {
	file, err := SealWithdrawals(key(1), withdrawals())
	if err != nil {
		f.Fatal(err)
	}
	f.Add(file)
	f.Fuzz(func(t *testing.T, file []byte) {
		if _, _, err := OpenWithdrawals(file, []ed25519.PublicKey{public(key(1))}); err != nil &&
			!errors.Is(err, ErrDamaged) && !errors.Is(err, ErrUnknownPublisher) {
			t.Error(err)
		}
	})
}
