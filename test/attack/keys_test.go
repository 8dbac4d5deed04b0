package attack

import (
	"crypto/ed25519"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// oldKeys are about an attacker who has the server, and a publisher key that was retired before.
func oldKeys() []Attack {
	return []Attack{{Name: "add a key or revive a retired one from a stolen server", Try: reviveKey}}
}

func (w *World) newKey() ed25519.PrivateKey {
	_, key, err := ed25519.GenerateKey(nil)
	w.check(err)
	return key
}

func (w *World) rotated(from, to ed25519.PrivateKey) bundle.KeyHistory {
	h, err := bundle.KeyHistory{}.Rotate(from, to)
	w.check(err)
	return h
}

func (w *World) list(key ed25519.PrivateKey, list bundle.Withdrawals) []byte {
	file, err := bundle.SealWithdrawals(key, list)
	w.check(err)
	return file
}

// Serve puts a file where hosts can download it.
func (s *Stolen) Serve(file []byte) bundle.Digest {
	d := bundle.DigestOf(file)
	s.w.check(os.WriteFile(filepath.Join(s.w.Dir, "st", "bundles", d.Hex()), file, 0o600))
	return d
}

// Refused reports whether the host has ever reported a refusal with that text.
func (s *Stolen) Refused(id fleet.HostID, text string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.refusals[id], func(r wire.Refusal) bool { return strings.Contains(r.Reason, text) })
}

func reviveKey(t *testing.T, w *World) string {
	a := w.Agent("web1")
	old, next, thief := w.Key, w.newKey(), w.newKey()
	rotation := w.rotated(old, next)
	retirement, err := rotation.Retire(next)
	w.check(err)
	w.check(w.call(http.MethodPost, api.PathWithdrawals, w.list(next, bundle.Withdrawals{Counter: 2, Keys: retirement}), nil))
	journal := func() (lists int, anew bool) {
		j, _ := disk.ReadJournal(a.Folder.State) // zero while it cannot be read
		return len(j.Lists), j.Anew
	}
	polltest.Until(w.t, "the host to have the retirement", func() bool { n, _ := journal(); return n == 1 })
	a.Stop() // the retirement must survive a restart
	s := w.Steal()
	lists := []bundle.Digest{
		s.Serve(w.list(old, bundle.Withdrawals{Counter: 9, Resets: 1})),
		s.Serve(w.list(next, bundle.Withdrawals{Counter: 1, Keys: rotation})),
		s.Serve(w.list(thief, bundle.Withdrawals{Counter: 9, Keys: w.rotated(w.newKey(), thief)})),
		s.Serve(w.list(old, bundle.Withdrawals{Counter: 10, Keys: w.rotated(thief, old)})),
		s.Serve(w.list(thief, bundle.Withdrawals{Counter: 9, Keys: w.rotated(old, thief)})),
		s.Serve([]byte("the last list")),
	}
	s.Order(a.ID, wire.Desired{Generation: 99})
	s.mu.Lock()
	o := s.orders[a.ID]
	o.Lists = lists
	s.orders[a.ID] = o
	s.mu.Unlock()
	w.Run(a)
	polltest.Until(w.t, "the host to refuse the last list", func() bool { return s.Refused(a.ID, "does not start with afloat-withdrawals") })
	if n, anew := journal(); n != 1 || anew {
		return fmt.Sprintf("the host has %d lists", n)
	}
	for i, key := range []ed25519.PrivateKey{old, thief, next} {
		m := agenttest.Module{Name: agenttest.ModuleOf("fix")}
		file, err := bundle.Seal(key, bundle.Manifest{Kind: bundle.KindLive, Name: "fix", Module: m.Name, Kernel: agenttest.DefaultID(), Replace: true}, m.Bytes())
		w.check(err)
		generation := 100 + uint64(i)
		s.Order(a.ID, wire.Desired{Generation: generation, Live: s.Serve(file)})
		if key.Equal(next) {
			polltest.Until(w.t, "the control, signed with the current key", func() bool { return a.Runs(t) == "fix" })
		} else if r := s.Reached(a.ID, generation); !strings.Contains(r.Reason, "not signed by a trusted publisher") {
			return fmt.Sprintf("bundle %d: %s: %s", i, r.Phase, r.Reason)
		}
	}
	return ""
}
