package guard

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/afloat-project/afloat/internal/host/pkgmgr"
)

func (h *host) TryUpdate(context.Context, string) error {
	if h.holds(&h.upgraded) && h.next.absent {
		return errors.New("not found")
	}
	return nil
}

func (h *host) ResumeUpdate(context.Context) error {
	h.locked(func() { h.resumed = true })
	return nil
}

func TestCommandLeavesAWorkingAgent(t *testing.T) {
	errScript := errors.New("another package's script failed")
	for _, c := range []struct {
		name                           string
		broken, noCopy, killed, blamed bool
		installErr                     error
	}{
		{name: "works"},
		{name: "works, and the command is killed", killed: true},
		{name: "broken", broken: true, blamed: true},
		{name: "broken, without the old package", broken: true, noCopy: true, blamed: true},
		{name: "broken, and the command is killed", broken: true, killed: true},
		{name: "broken, and the installation fails", broken: true, installErr: errScript},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := &host{t: t, state: t.TempDir(), next: program{absent: c.broken}, noCopy: c.noCopy, stopAgent: func() {}}
				h.writeJournal("")
				h.noDaemon = true
				g := process{host: h}.guard(true)
				g.Alone = &Alone{Restore: h.restore, Log: slog.New(slog.DiscardHandler)}
				ctx, kill := context.WithCancel(t.Context())
				defer kill()
				err := g.Install(ctx, "local-1", transaction, func(context.Context, pkgmgr.Transaction) error {
					h.locked(func() { h.upgraded = true })
					time.Sleep(2 * g.Limits.Start) // the watchdog must not miss the daemon
					if c.killed {
						kill()
					}
					return c.installErr
				})
				_, blamed := errors.AsType[*RevertedError](err)
				if want := cmp.Or(ctx.Err(), c.installErr); blamed != c.blamed || !blamed && !errors.Is(err, want) {
					t.Errorf("the installation returned %v", err)
				}
				time.Sleep(time.Minute)
				h.locked(func() {
					if h.upgraded == c.broken || h.enabled || h.resumed != (c.broken && c.killed) {
						t.Errorf("new program: %v, watchdog: %v, resumed: %v", h.upgraded, h.enabled, h.resumed)
					}
				})
			})
		})
	}
}
