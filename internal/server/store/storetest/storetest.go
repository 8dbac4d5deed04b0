// Package storetest is the one conformance suite of the store: whatever engine
// is behind a Store, these are the promises that the server relies on.
package storetest

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/store"
)

// Run runs the suite. open returns a fresh, empty Store each time.
func Run(t *testing.T, open func(t *testing.T) *store.Store) {
	for _, tc := range []struct {
		name string
		run  func(*testing.T, *store.Store)
	}{
		{"log appends in order", logInOrder},
		{"log refuses a second writer", logConflict},
		{"log has one winner per place", logRace},
		{"log replays from anywhere", logReplay},
		{"log notices a lost tail", logLostTail},
		{"log accepts a cancelled append as unknown", logCancelled},
		{"log drops its oldest", logTrim},
		{"snapshot replaces the one before the last", snapshots},
		{"archive has the newest of each", archive},
		{"token changes once", tokenRace},
		{"token that is not there", tokenMissing},
		{"host stays as it joined", hostOnce},
		{"hosts in an old token get records of their own", settle},
		{"report survives", reports},
		{"bundle by digest", bundles},
		{"lease has one owner", lease},
		{"lease expires", leaseExpires},
		{"lease renewal keeps the TTL", leaseRenewal},
		{"deposed leader is told", leaseDeposed},
		{"jobs go to the next leader", jobs},
		{"epoch only grows", epoch},
	} {
		t.Run(tc.name, func(t *testing.T) { tc.run(t, open(t)) })
	}
}

func must[T any](t *testing.T) func(T, error) T {
	return func(v T, err error) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

func logInOrder(t *testing.T, s *store.Store) {
	for want := uint64(1); want <= 5; want++ {
		if got := must[uint64](t)(s.Events.Append(t.Context(), want-1, fmt.Appendf(nil, "%d", want))); got != want {
			t.Errorf("appended at %d, want %d", got, want)
		}
	}
	if got := must[uint64](t)(s.Events.Last(t.Context())); got != 5 {
		t.Errorf("last is %d, want 5", got)
	}
}

func logConflict(t *testing.T, s *store.Store) {
	must[uint64](t)(s.Events.Append(t.Context(), 0, []byte("a")))
	for _, last := range []uint64{0, 2, 99} {
		if _, err := s.Events.Append(t.Context(), last, []byte("b")); !errors.Is(err, store.ErrConflict) {
			t.Errorf("append after %d: %v, want ErrConflict", last, err)
		}
	}
	if got := must[uint64](t)(s.Audit.Last(t.Context())); got != 0 {
		t.Errorf("the other log moved to %d", got)
	}
}

func logRace(t *testing.T, s *store.Store) {
	const writers, rounds = 8, 20
	for round := range uint64(rounds) {
		var won atomic.Int32
		var wg sync.WaitGroup
		for w := range writers {
			wg.Go(func() {
				_, err := s.Events.Append(t.Context(), round, fmt.Appendf(nil, "%d", w))
				switch {
				case err == nil:
					won.Add(1)
				case !errors.Is(err, store.ErrConflict):
					t.Errorf("round %d: %v", round, err)
				}
			})
		}
		wg.Wait()
		if won.Load() != 1 {
			t.Fatalf("round %d has %d winners", round, won.Load())
		}
	}
}

func logReplay(t *testing.T, s *store.Store) {
	const n = 600 // more than one batch
	for i := range uint64(n) {
		must[uint64](t)(s.Events.Append(t.Context(), i, fmt.Appendf(nil, "entry %d", i+1)))
	}
	for _, after := range []uint64{0, 1, 255, 256, n - 1, n} {
		next := after + 1
		err := s.Events.Replay(t.Context(), after, func(seq uint64, data []byte) error {
			if seq != next || string(data) != fmt.Sprintf("entry %d", seq) {
				t.Errorf("after %d: got %d %q, want %d", after, seq, data, next)
			}
			next++
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		if next != n+1 {
			t.Errorf("replay after %d ended before %d", after, next)
		}
	}
	stop := errors.New("stop")
	if err := s.Events.Replay(t.Context(), 0, func(uint64, []byte) error { return stop }); !errors.Is(err, stop) {
		t.Errorf("the caller's error came back as %v", err)
	}
}

func logLostTail(t *testing.T, s *store.Store) {
	err := s.Events.Replay(t.Context(), 7, func(uint64, []byte) error { return nil })
	if err == nil || !strings.Contains(err.Error(), "tail is lost") {
		t.Errorf("replay behind the end: %v", err)
	}
}

func logCancelled(t *testing.T, s *store.Store) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := s.Events.Append(ctx, 0, []byte("x")); !errors.Is(err, store.ErrUnknown) {
		t.Errorf("append with a dead context: %v, want ErrUnknown", err)
	}
}

func snapshots(t *testing.T, s *store.Store) {
	const newest = math.MaxUint64
	if got := must[store.Snapshot](t)(s.LoadSnapshot(t.Context(), newest)); got.Seq != 0 || got.Data != nil {
		t.Errorf("empty store has snapshot %d", got.Seq)
	}
	kept := store.Snapshot{}
	for _, want := range []store.Snapshot{{Seq: 10, Data: []byte("ten")}, {Seq: 20, Data: make([]byte, 600<<10)}, {Seq: 30, Data: []byte("thirty")}} {
		if err := s.SaveSnapshot(t.Context(), want, kept.Seq); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, must[store.Snapshot](t)(s.LoadSnapshot(t.Context(), newest))); diff != "" {
			t.Error(diff)
		}
		if diff := cmp.Diff(kept, must[store.Snapshot](t)(s.LoadSnapshot(t.Context(), want.Seq))); diff != "" {
			t.Errorf("the one before: %s", diff)
		}
		kept = want
	}
}

// logTrim: what is dropped does not come back, and nothing else goes, whatever
// is appended.
func logTrim(t *testing.T, s *store.Store) {
	entries := func(from, to uint64) {
		for i := from; i <= to; i++ {
			must[uint64](t)(s.Events.Append(t.Context(), i-1, fmt.Appendf(nil, "entry %d", i)))
		}
	}
	entries(1, 20)
	if err := s.Events.Trim(t.Context(), 20); err == nil {
		t.Error("all of it was dropped")
	}
	for range 2 { // the second time there is nothing to do
		if err := s.Events.Trim(t.Context(), 12); err != nil {
			t.Fatal(err)
		}
	}
	entries(21, 40)
	next := uint64(13)
	err := s.Events.Replay(t.Context(), 12, func(seq uint64, data []byte) error {
		if seq != next || string(data) != fmt.Sprintf("entry %d", seq) {
			t.Errorf("got %d %q, want %d", seq, data, next)
		}
		next++
		return nil
	})
	if err != nil || next != 41 {
		t.Errorf("replay ended before %d: %v", next, err)
	}
	if err := s.Events.Replay(t.Context(), 11, func(uint64, []byte) error { return nil }); !errors.Is(err, store.ErrLost) {
		t.Errorf("replay from what was dropped: %v, want ErrLost", err)
	}
}

var epochTime = time.Date(2026, 11, 1, 9, 0, 0, 0, time.UTC)

func token(t *testing.T, s *store.Store) enrol.Token {
	t.Helper()
	k := enrol.Token{ID: "token1", Hash: "h", Created: epochTime, Expires: epochTime.Add(time.Hour), Uses: 1, Mode: fleet.ModeObserve}
	if err := s.AddToken(t.Context(), k); err != nil {
		t.Fatal(err)
	}
	return k
}

func tokenRace(t *testing.T, s *store.Store) {
	token(t, s)
	used := errors.New("revoked already")
	var won atomic.Int32
	var wg sync.WaitGroup
	for i := range 8 {
		wg.Go(func() {
			err := s.ChangeToken(t.Context(), "token1", func(k enrol.Token) (enrol.Token, error) {
				if k.Revoked {
					return k, used
				}
				k.Revoked, k.By = true, fmt.Sprint("writer ", i)
				return k, nil
			})
			switch {
			case err == nil:
				won.Add(1)
			case !errors.Is(err, used):
				t.Error(err)
			}
		})
	}
	wg.Wait()
	tokens := must[[]enrol.Token](t)(s.Tokens(t.Context()))
	if won.Load() != 1 || len(tokens) != 1 || !tokens[0].Revoked {
		t.Errorf("%d winners, tokens %+v", won.Load(), tokens)
	}
}

func tokenMissing(t *testing.T, s *store.Store) {
	err := s.ChangeToken(t.Context(), "nobody", func(k enrol.Token) (enrol.Token, error) { return k, nil })
	if !errors.Is(err, store.ErrNotFound) {
		t.Errorf("err = %v, want ErrNotFound", err)
	}
	token(t, s)
	if err := s.AddToken(t.Context(), enrol.Token{ID: "token1"}); !errors.Is(err, store.ErrConflict) {
		t.Errorf("second token of the same id: %v, want ErrConflict", err)
	}
}

func hostOnce(t *testing.T, s *store.Store) {
	first := enrol.Registration{Host: "h1", NKey: "k1", Name: "one", Mode: fleet.ModeObserve, Joined: epochTime}
	for _, r := range []enrol.Registration{first, {Host: "h1", NKey: "other"}} {
		if got := must[enrol.Registration](t)(s.AddHost(t.Context(), r)); got.NKey != first.NKey {
			t.Errorf("added %+v", got)
		}
	}
	if diff := cmp.Diff(first, must[enrol.Registration](t)(s.Host(t.Context(), "h1"))); diff != "" {
		t.Error(diff)
	}
	if _, err := s.Host(t.Context(), "h2"); !errors.Is(err, store.ErrNotFound) {
		t.Errorf("unknown host: %v, want ErrNotFound", err)
	}
	err := s.ChangeHost(t.Context(), "h1", func(r enrol.Registration) (enrol.Registration, error) { r.Mode = fleet.ModeAct; return r, nil })
	if err != nil {
		t.Fatal(err)
	}
	if all := must[[]enrol.Registration](t)(s.Hosts(t.Context())); len(all) != 1 || all[0].Mode != fleet.ModeAct {
		t.Errorf("hosts %+v", all)
	}
}

func settle(t *testing.T, s *store.Store) {
	token(t, s)
	want := enrol.Registration{Host: "h1", NKey: "k1", Token: "token1", Joined: epochTime}
	err := s.ChangeToken(t.Context(), "token1", func(k enrol.Token) (enrol.Token, error) {
		k.Redeemed = []enrol.Registration{want}
		return k, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for range 2 { // again changes nothing
		if err := s.SettleTokens(t.Context()); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff([]enrol.Registration{want}, must[[]enrol.Registration](t)(s.Hosts(t.Context()))); diff != "" {
			t.Error(diff)
		}
	}
	if k := must[enrol.Token](t)(s.Token(t.Context(), "token1")); len(k.Redeemed) != 0 {
		t.Errorf("the token still has %d hosts", len(k.Redeemed))
	}
}

func reports(t *testing.T, s *store.Store) {
	want := store.LastReport{At: epochTime, Report: wire.Report{Version: wire.Version, Host: "h1", Boot: "b", Seq: 2}}
	for _, seq := range []uint64{1, 2} {
		r := want
		r.Report.Seq = seq
		if err := s.SaveReport(r); err != nil {
			t.Fatal(err)
		}
	}
	var diff string
	if !polltest.Eventually(func() bool { // SaveReport does not wait
		diff = cmp.Diff([]store.LastReport{want}, must[[]store.LastReport](t)(s.Reports(t.Context())))
		return diff == ""
	}) {
		t.Fatal(diff)
	}
}

func bundles(t *testing.T, s *store.Store) {
	file := []byte("not a bundle: the store keeps bytes")
	e := store.CatalogEntry{Digest: bundle.DigestOf(file), Size: int64(len(file)), State: store.BundlePresent, Added: epochTime,
		Manifest: bundle.Manifest{Name: "p", Kernel: kernel.ID{Release: "r", Version: "v", BuildID: "b"}}}
	for range 2 {
		if err := s.AddBundle(t.Context(), e, file); err != nil {
			t.Fatal(err)
		}
	}
	f, err := s.OpenBundle(t.Context(), e.Digest)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if got := must[[]byte](t)(os.ReadFile(f.Name())); string(got) != string(file) {
		t.Errorf("read %q", got)
	}
	if err := s.AddBundle(t.Context(), e, []byte("other")); err == nil {
		t.Error("a file was stored under another's digest")
	}
	for _, d := range []bundle.Digest{bundle.DigestOf(nil), "sha256:../../identity.json", ""} {
		if _, err := s.OpenBundle(t.Context(), d); err == nil {
			t.Errorf("opened %q", d)
		}
	}
	err = s.ChangeBundle(t.Context(), e.Digest, func(e store.CatalogEntry) (store.CatalogEntry, error) {
		e.State = store.BundleWithdrawn
		return e, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.AddBundle(t.Context(), e, file); !errors.Is(err, store.ErrConflict) {
		t.Errorf("withdrawn bundle added again: %v, want ErrConflict", err)
	}
	if all := must[[]store.CatalogEntry](t)(s.Catalog(t.Context())); len(all) != 1 || all[0].State != store.BundleWithdrawn {
		t.Errorf("catalog %+v", all)
	}
}

func lease(t *testing.T, s *store.Store) {
	a := must[*store.Lease](t)(s.Lead(t.Context(), "a", time.Minute))
	_, err := s.Lead(t.Context(), "b", time.Minute)
	if held, ok := errors.AsType[*store.HeldError](err); !ok || held.Owner != "a" {
		t.Errorf("second leader: %v, want HeldError by a", err)
	}
	if err := a.Renew(t.Context()); err != nil {
		t.Error(err)
	}
	again := must[*store.Lease](t)(s.Lead(t.Context(), "a", time.Minute))
	if again.Epoch() <= a.Epoch() {
		t.Errorf("epoch %d after %d", again.Epoch(), a.Epoch())
	}
	if err := a.Renew(t.Context()); !errors.Is(err, store.ErrConflict) {
		t.Errorf("the ghost renewed: %v, want ErrConflict", err)
	}
	if err := a.Recover(t.Context()); !errors.Is(err, store.ErrConflict) {
		t.Errorf("the ghost recovered: %v, want ErrConflict", err)
	}
}

// takeLease asks for the lease until it is free, and returns how long that took.
func takeLease(t *testing.T, s *store.Store, owner string) (*store.Lease, time.Duration) {
	t.Helper()
	began := time.Now()
	var l *store.Lease
	polltest.Until(t, "the lease to expire", func() bool {
		var err error
		l, err = s.Lead(t.Context(), owner, time.Minute)
		if _, held := errors.AsType[*store.HeldError](err); err != nil && !held {
			t.Fatal(err)
		}
		return err == nil
	})
	return l, time.Since(began)
}

func leaseExpires(t *testing.T, s *store.Store) {
	a := must[*store.Lease](t)(s.Lead(t.Context(), "a", time.Second))
	b, _ := takeLease(t, s, "b")
	if b.Epoch() <= a.Epoch() {
		t.Errorf("epoch %d after %d", b.Epoch(), a.Epoch())
	}
	if err := a.Renew(t.Context()); !errors.Is(err, store.ErrConflict) {
		t.Errorf("the deposed leader renewed: %v, want ErrConflict", err)
	}
}

func leaseRenewal(t *testing.T, s *store.Store) {
	a := must[*store.Lease](t)(s.Lead(t.Context(), "a", 2*time.Second))
	if err := a.Renew(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, took := takeLease(t, s, "b"); took < time.Second {
		t.Errorf("the renewed lease held for %s only", took)
	}
}

func leaseDeposed(t *testing.T, s *store.Store) {
	a := must[*store.Lease](t)(s.Lead(t.Context(), "a", time.Second))
	takeLease(t, s, "b")
	err := a.Recover(t.Context())
	if err == nil {
		t.Fatal("the deposed leader recovered its lease")
	}
}

func epoch(t *testing.T, s *store.Store) {
	a := must[*store.Lease](t)(s.Lead(t.Context(), "a", time.Minute))
	if got := must[uint64](t)(a.Raise(t.Context(), 41)); got != 42 || a.Epoch() != 42 {
		t.Errorf("raised to %d, lease says %d, want 42", got, a.Epoch())
	}
	if got := must[uint64](t)(a.Raise(t.Context(), 7)); got != 43 {
		t.Errorf("raised to %d, want 43", got)
	}
	if err := a.Recover(t.Context()); err != nil {
		t.Error(err)
	}
	b := must[*store.Lease](t)(s.Lead(t.Context(), "a", time.Minute))
	if b.Epoch() != 44 {
		t.Errorf("epoch %d, want 44", b.Epoch())
	}
	if _, err := a.Raise(t.Context(), 99); !errors.Is(err, store.ErrConflict) {
		t.Errorf("the ghost raised the epoch: %v, want ErrConflict", err)
	}
}

func archive(t *testing.T, s *store.Store) {
	for _, doc := range []struct{ id, data string }{{"r1", "a"}, {"r2", "b"}, {"r1", "c"}, {"r3", "d"}} {
		if err := s.Retired.Put(t.Context(), doc.id, []byte(doc.data)); err != nil {
			t.Fatal(err)
		}
	}
	if data := must[[]byte](t)(s.Retired.Get(t.Context(), "r1")); string(data) != "c" {
		t.Errorf("r1 is %q, want what came last", data)
	}
	if _, err := s.Retired.Get(t.Context(), "r4"); !errors.Is(err, store.ErrNotFound) {
		t.Errorf("r4: %v, want ErrNotFound", err)
	}
	var all []string
	for before, pages := uint64(0), 0; pages == 0 || before > 0; pages++ {
		page, next, err := s.Retired.Page(t.Context(), before, 2)
		if err != nil || len(page) > 2 || pages > 3 {
			t.Fatalf("page %d before %d: %q, %v", pages, before, page, err)
		}
		for _, data := range page {
			all = append(all, string(data))
		}
		before = next
	}
	if diff := cmp.Diff([]string{"d", "c", "b"}, all); diff != "" {
		t.Errorf("pages (-want +got):\n%s", diff)
	}
}
