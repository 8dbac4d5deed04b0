package server

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/notify"
)

// mailbox is a channel that does not take the first message at once.
type mailbox struct {
	mu      sync.Mutex
	refused bool
	got     []string
}

func (m *mailbox) channel() notify.Channel {
	return notify.Channel{Name: "mailbox", ID: "m", Send: func(_ context.Context, msg notify.Message) error {
		m.mu.Lock()
		defer m.mu.Unlock()
		if !m.refused {
			m.refused = true
			return errors.New("busy")
		}
		m.got = append(m.got, strings.TrimSpace(msg.Event+" "+msg.Name+" "+string(msg.Code)))
		return nil
	}}
}

func (m *mailbox) has(what string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.ContainsFunc(m.got, func(g string) bool { return strings.HasPrefix(g, what) })
}

// TestNotifies: each message comes once and in order, also when the first try fails and the server starts anew.
func TestNotifies(t *testing.T) {
	t.Parallel()
	box, dir := &mailbox{}, t.TempDir()
	with := func(c *Config) { c.Notify = []notify.Channel{box.channel()} }
	s := start(t, dir, with)
	g := s.readyToPatch(t)
	polltest.Until(t, "a channel that begins with the present", func() bool {
		_, err := os.Stat(filepath.Join(dir, "notified-m.json"))
		return err == nil
	})
	if _, err := s.Command(t.Context(), operator, state.Command{Verb: state.Start, Policy: onePolicy}); err != nil {
		t.Fatal(err)
	}
	var d wire.Desired
	polltest.Until(t, "a live patch order", func() bool { d, _ = g.orders(t); return d.Live != "" })
	g.say(t, func(r *wire.Report) {
		r.Phase, r.Generation = wire.PhaseApplied, d.Generation
		r.Live = []wire.LivePatch{{Name: "afloat_test", Enabled: true, Bundle: d.Live}}
	})
	polltest.Until(t, "the end of the rollout", func() bool { return box.has("rollout.complete") })
	s.stop()
	s = start(t, dir, with)
	if _, err := s.Withdraw(t.Context(), operator, d.Live.Short(), "oops"); err != nil {
		t.Fatal(err)
	}
	polltest.Until(t, "what follows", func() bool { return box.has("rollout.reverting") })
	box.mu.Lock()
	defer box.mu.Unlock()
	if want := []string{"wave.closes p", "rollout.complete p", "rollout.reverting p bundle-withdrawn"}; !slices.Equal(box.got[:min(3, len(box.got))], want) {
		t.Errorf("got %q, want %q first", box.got, want)
	}
}
