package store

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

// opened runs a store with its second copy, as the server does, for as long as use takes.
func opened(t *testing.T, dir string, use func(*Store)) {
	t.Helper()
	root, err := os.OpenRoot(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	e, _ := embed(t, dir, root)
	defer e.Close()
	nc, err := e.Connect()
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	s, err := Open(t.Context(), nc, Options{Replicas: 1, Bundles: root, Copy: root})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	use(s)
}

// What the disk damages in the store's own files is whole again after the next
// start, whatever byte it was, and a revoked host stays revoked.
func TestDamagedRegistryIsMended(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	const hosts = 6
	dice := rand.New(rand.NewPCG(1, 2))
	for _, how := range []struct {
		name   string
		damage func(data []byte) []byte
	}{
		{"one bit", func(data []byte) []byte { data[dice.IntN(len(data))] ^= 1 << dice.IntN(8); return data }},
		{"the first bit", func(data []byte) []byte { data[0] ^= 1; return data }},
		{"no end", func(data []byte) []byte { return data[:dice.IntN(len(data))] }},
		{"nothing left", func([]byte) []byte { return nil }},
	} {
		t.Run(how.name, func(t *testing.T) {
			dir := t.TempDir()
			opened(t, dir, func(s *Store) { fill(t, s, hosts) })
			for _, bucket := range []string{"HOSTS", "TOKENS"} {
				harm(t, filepath.Join(dir, "jetstream/jetstream/*/streams/KV_AFLOAT_"+bucket+"/msgs/*.blk"), how.damage)
			}
			for range 2 { // the mended store is whole by itself
				opened(t, dir, func(s *Store) { whole(t, s, hosts) })
			}
		})
	}
}

// fill adds hosts with a token each, and revokes the first of both.
func fill(t *testing.T, s *Store, hosts int) {
	t.Helper()
	for i := range hosts {
		id := fmt.Sprintf("h%d", i)
		if err := s.AddToken(t.Context(), enrol.Token{ID: id}); err != nil {
			t.Fatal(err)
		}
		if _, err := s.AddHost(t.Context(), enrol.Registration{Host: fleet.HostID(id)}); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.ChangeHost(t.Context(), "h0", func(r enrol.Registration) (enrol.Registration, error) {
		r.Revoked = time.Unix(1, 0)
		return r, nil
	}); err != nil {
		t.Fatal(err)
	}
	if err := s.ChangeToken(t.Context(), "h0", func(k enrol.Token) (enrol.Token, error) { k.Revoked = true; return k, nil }); err != nil {
		t.Fatal(err)
	}
}

func whole(t *testing.T, s *Store, hosts int) {
	t.Helper()
	t.Logf("mended: %v", s.Mended)
	regs, err := s.Hosts(t.Context())
	if err != nil || len(regs) != hosts {
		t.Errorf("%d of %d hosts, %v", len(regs), hosts, err)
	}
	tokens, err := s.Tokens(t.Context())
	if err != nil || len(tokens) != hosts {
		t.Errorf("%d of %d tokens, %v", len(tokens), hosts, err)
	}
	if r, err := s.Host(t.Context(), "h0"); err != nil || r.Revoked.IsZero() {
		t.Errorf("the revoked host is back: %+v, %v", r, err)
	}
	if k, err := s.Token(t.Context(), "h0"); err != nil || !k.Revoked {
		t.Errorf("the revoked token is back: %+v, %v", k, err)
	}
}

func harm(t *testing.T, pattern string, damage func([]byte) []byte) {
	t.Helper()
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) != 1 {
		t.Fatal(files, err)
	}
	data, err := os.ReadFile(files[0])
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(files[0], damage(data), 0o600); err != nil {
		t.Fatal(err)
	}
}

// The rollout log decides what may run: it is whole again, or nobody reads it.
func TestDamagedLogIsMended(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name    string
		trimmed uint64
		damage  func([]byte) []byte
	}{
		{"a bit at the start", 0, func(data []byte) []byte { data[20] ^= 1; return data }},
		{"half of it", 20, func(data []byte) []byte { return data[:len(data)/2] }},
		{"nothing left", 0, func([]byte) []byte { return nil }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel() // a log that is read and delivers nothing is waited for
			dir := t.TempDir()
			opened(t, dir, func(s *Store) {
				appendTo(t, s, 0, 40)
				if tt.trimmed > 0 {
					if err := s.Events.Trim(t.Context(), tt.trimmed); err != nil {
						t.Fatal(err)
					}
				}
				appendTo(t, s, 40, 50)
			})
			harm(t, filepath.Join(dir, "jetstream/jetstream/*/streams/AFLOAT_EVENTS/msgs/*.blk"), tt.damage)
			opened(t, dir, func(s *Store) {
				if !s.Short && readFrom(t, s, tt.trimmed, 50) == nil {
					t.Error("nothing was damaged")
				}
				if _, err := s.Events.Mend(t.Context(), tt.trimmed+1); err != nil {
					t.Fatal(err)
				}
				appendTo(t, s, 50, 51)
			})
			opened(t, dir, func(s *Store) {
				if err := readFrom(t, s, tt.trimmed, 51); err != nil || s.Short {
					t.Errorf("short %v, %v", s.Short, err)
				}
			})
		})
	}
}

func appendTo(t *testing.T, s *Store, from, to uint64) {
	t.Helper()
	for seq := from; seq < to; seq++ {
		if _, err := s.Events.Append(t.Context(), seq, fmt.Appendf(nil, `{"n":%d}`, seq+1)); err != nil {
			t.Fatal(err)
		}
	}
}

func readFrom(t *testing.T, s *Store, after, last uint64) error {
	t.Helper()
	at := after
	err := s.Events.Replay(t.Context(), after, func(seq uint64, data []byte) error {
		if at++; seq != at || string(data) != fmt.Sprintf(`{"n":%d}`, seq) {
			return fmt.Errorf("entry %d is %s", seq, data)
		}
		return nil
	})
	if err == nil && at != last {
		return fmt.Errorf("it ends at %d, not %d", at, last)
	}
	return err
}

// What neither the log nor its copy has is an error: a log that is shorter than it
// was would let out again what was reverted.
func TestLogThatCannotBeMended(t *testing.T) {
	dir := t.TempDir()
	opened(t, dir, func(s *Store) { appendTo(t, s, 0, 40) })
	harm(t, filepath.Join(dir, "jetstream/jetstream/*/streams/AFLOAT_EVENTS/msgs/*.blk"), func([]byte) []byte { return nil })
	if err := os.Remove(filepath.Join(dir, logCopyName(0))); err != nil {
		t.Fatal(err)
	}
	opened(t, dir, func(s *Store) {
		if n, err := s.Events.Mend(t.Context(), 1); !errors.Is(err, ErrLost) {
			t.Errorf("mended with %d of 40 entries, %v", n, err)
		}
	})
}
