package guard

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/test/compat/compattest"
)

// program is how a version of the agent behaves.
type program struct {
	lives   time.Duration // until it crashes; 0 for ever
	absent  bool          // the service does not start
	hangs   bool          // it never resumes the update
	offline bool          // it never connects
	garbles bool          // it writes a journal that the old agent cannot read
}

// transaction has a library, the agent, a package that needs the agent, and an unrelated one.
var transaction = pkgmgr.Transaction{
	Changes: []pkgmgr.Change{change("lib", 0), change(agentPackage, 1), change("plugin", 2), change("other", 3)},
	Units:   []pkgmgr.Unit{{}, {Needs: []int{0}}, {Needs: []int{1}}, {}},
}

func change(name string, unit int) pkgmgr.Change {
	return pkgmgr.Change{Package: packages.Package{Name: name, Version: "2"}, Old: "1", Unit: unit}
}

// host simulates systemd, the package manager and the server, in a synctest bubble.
type host struct {
	t       *testing.T
	state   string
	next    program
	results chan error // of the installation step

	mu                          sync.Mutex // guards the rest
	nonce                       string
	serverDown, stopped, noCopy bool
	upgraded                    bool // the new program is installed
	restored                    []string
	starts                      int
	noDaemon, resumed           bool
	running, enabled            bool
	stopAgent, stopWatchdog     context.CancelFunc
}

func (h *host) locked(f func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	f()
}

func (h *host) holds(flag *bool) (value bool) {
	h.locked(func() { value = *flag })
	return value
}

// process is the System as one agent or watchdog sees it.
type process struct {
	*host
	isNew bool
}

func (p process) guard(offline bool) *Guard {
	return &Guard{State: p.state, System: p, Limits: DefaultLimits(), Reached: func(context.Context) bool { return !offline && !p.holds(&p.serverDown) }}
}

func (process) Program(context.Context) (string, error) { return "/usr/bin/afloat-agent", nil }
func (p process) Runs(string) bool                      { return p.isNew == p.holds(&p.upgraded) }
func (process) AgentLog(context.Context) string         { return "panic" }

func (h *host) InstallWatchdog(context.Context) error {
	h.locked(func() { h.enabled = true })
	return nil
}

func (h *host) RemoveWatchdog(context.Context) error {
	h.locked(func() { h.enabled, h.stopWatchdog = false, nil })
	return nil
}

func (h *host) RestoreProgram(context.Context, string) error {
	h.locked(func() { h.upgraded = false })
	return nil
}

func (h *host) Agent(context.Context) (s Service, err error) {
	h.locked(func() { s = Service{Invocation: strconv.Itoa(h.starts), Running: h.running} })
	return s, nil
}

func (h *host) StartWatchdog(context.Context) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.stopWatchdog != nil || !h.enabled {
		return nil
	}
	ctx, cancel := context.WithCancel(h.t.Context())
	h.stopWatchdog = cancel
	w := Watchdog{Guard: process{host: h}.guard(false), Restore: h.restore, Stopped: func() bool { return h.holds(&h.stopped) }, Log: slog.New(slog.DiscardHandler)}
	go func() {
		if err := w.Run(ctx); err != nil && ctx.Err() == nil {
			h.t.Error(err)
		}
	}()
	return nil
}

func (h *host) restore(ctx context.Context, t pkgmgr.Transaction) error {
	if h.holds(&h.noCopy) {
		return errors.New("no copy of the old version")
	}
	h.locked(func() {
		for _, c := range t.Changes {
			h.upgraded, h.restored = false, append(h.restored, c.Name)
		}
	})
	return errors.Join(h.RestartAgent(ctx), wait.Sleep(ctx, 3*time.Second))
}

func (h *host) StopAgent(context.Context) error {
	h.locked(func() { h.stopAgent(); h.running = false })
	return nil
}

func (h *host) RestartAgent(ctx context.Context) error {
	return errors.Join(h.StopAgent(ctx), h.StartAgent(ctx))
}

func (h *host) StartAgent(context.Context) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	p, self := program{}, process{h, h.upgraded}
	if h.upgraded {
		p = h.next
	}
	if h.running || p.absent || h.noDaemon {
		return nil
	}
	service, cancel := context.WithCancel(h.t.Context())
	h.stopAgent, h.running = cancel, true
	h.starts++
	if p.garbles {
		h.writeJournal("garbage\n")
	}
	ctx, crash := context.WithCancel(service)
	go func() {
		defer crash()
		if p.lives == 0 {
			<-service.Done()
		} else if wait.Sleep(service, p.lives) == nil {
			crash()
			if wait.Sleep(service, 5*time.Second) == nil {
				_ = h.RestartAgent(service) // it never fails
			}
		}
	}()
	if !p.hangs {
		go self.step(ctx, self.guard(p.offline), h.nonce)
	}
	return nil
}

// step repeats the installation step as the executor does, and sends its result.
func (p process) step(ctx context.Context, g *Guard, nonce string) {
	for wait.Sleep(ctx, 2*time.Second) == nil {
		err := g.Install(ctx, nonce, transaction, func(ctx context.Context, _ pkgmgr.Transaction) error {
			if p.holds(&p.upgraded) {
				return nil
			}
			p.locked(func() { p.upgraded = true })
			return p.RestartAgent(ctx)
		})
		if ctx.Err() == nil && !errors.Is(err, boot.ErrForNow) {
			p.results <- err
			return
		}
	}
}

func (h *host) writeJournal(text string) {
	if err := os.WriteFile(filepath.Join(h.state, "journal"), []byte(text), 0o600); err != nil {
		h.t.Error(err)
	}
}

func (h *host) reboot() {
	h.locked(func() { h.stopWatchdog(); h.stopWatchdog = nil })
	if err := errors.Join(h.RestartAgent(h.t.Context()), h.StartWatchdog(h.t.Context())); err != nil {
		h.t.Fatal(err)
	}
}

// order starts an update of the agent.
func (h *host) order(nonce string) {
	h.locked(func() { h.nonce = nonce })
	if err := h.RestartAgent(h.t.Context()); err != nil {
		h.t.Fatal(err)
	}
}

// expect waits for the result of the step, and checks which agent is left.
func (h *host) expect(wantReverted bool) {
	h.t.Helper()
	var err error
	select {
	case err = <-h.results:
	case <-time.After(time.Hour):
		h.t.Fatal("the installation step has no result")
	}
	time.Sleep(time.Hour)
	_, isReverted := errors.AsType[*RevertedError](err)
	if isReverted != wantReverted || err != nil && !isReverted || h.holds(&h.upgraded) == wantReverted {
		h.t.Errorf("the step returned %v; the new program is installed: %t", err, h.holds(&h.upgraded))
	}
	if h.holds(&h.enabled) || !h.holds(&h.running) {
		h.t.Error("the watchdog is left, or the agent is stopped")
	}
	if _, err := disk.ReadJournal(h.state); err != nil {
		h.t.Error(err)
	}
}

func simulate(t *testing.T, name string, next program, f func(*host)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			h := &host{t: t, state: t.TempDir(), next: next, results: make(chan error, 8), stopAgent: func() {}}
			h.writeJournal("")
			f(h)
		})
	})
}

func TestBrokenAgentIsReverted(t *testing.T) {
	for name, next := range map[string]program{
		"does not start":    {absent: true},
		"exits at once":     {lives: time.Millisecond},
		"dies every 25 s":   {lives: 25 * time.Second},
		"does not connect":  {offline: true},
		"hangs":             {hangs: true},
		"ruins the journal": {garbles: true, offline: true},
	} {
		simulate(t, name, next, func(h *host) {
			h.order("n1")
			h.expect(true)
			if want := []string{agentPackage, "plugin"}; !slices.Equal(h.restored, want) {
				h.t.Errorf("restored %v, want %v", h.restored, want)
			}
		})
		simulate(t, name+" with a reboot", next, func(h *host) {
			h.order("n1")
			time.Sleep(5500 * time.Millisecond)
			h.reboot()
			h.expect(true)
		})
		if !next.offline {
			simulate(t, name+" while the server is down", next, func(h *host) {
				h.serverDown = true
				h.order("n1")
				h.expect(true)
			})
		}
	}
}

func TestWorkingAgentStays(t *testing.T) {
	simulate(t, "at once", program{}, func(h *host) {
		h.order("n1")
		h.expect(false)
	})
	for _, outage := range []time.Duration{5 * time.Minute, 24 * time.Hour} {
		simulate(t, "with the server down for "+outage.String(), program{}, func(h *host) {
			h.serverDown = true
			defer time.AfterFunc(outage, func() { h.locked(func() { h.serverDown = false }) }).Stop()
			h.order("n1")
			h.expect(false)
		})
	}
}

func TestVerdictHoldsForOneOrder(t *testing.T) {
	simulate(t, "retry", program{absent: true}, func(h *host) {
		h.order("n1")
		h.expect(true)
		h.locked(func() { h.next = program{} })
		h.order("n1")
		h.expect(true)
		h.order("n2")
		h.expect(false)
	})
}

func TestStopFileHaltsTheWatchdog(t *testing.T) {
	simulate(t, "stop", program{absent: true}, func(h *host) {
		h.stopped = true
		h.order("n1")
		if time.Sleep(time.Hour); !h.holds(&h.upgraded) {
			h.t.Error("the watchdog reverted the package despite the stop file")
		}
		h.locked(func() { h.stopped = false })
		h.expect(true)
	})
}

func TestProgramIsRestoredWithoutItsPackage(t *testing.T) {
	simulate(t, "no copy", program{absent: true}, func(h *host) {
		h.noCopy = true
		h.order("n1")
		h.expect(true)
	})
}

func TestUndoEndsTheTrial(t *testing.T) {
	simulate(t, "undo", program{hangs: true}, func(h *host) {
		h.order("n1")
		time.Sleep(5500 * time.Millisecond)
		if err := (process{h, true}).guard(false).Undo(h.t.Context(), transaction, func(context.Context, pkgmgr.Transaction) error { return nil }); err != nil {
			h.t.Fatal(err)
		}
		if time.Sleep(time.Hour); h.holds(&h.enabled) || len(h.restored) > 0 {
			h.t.Errorf("the watchdog is left, or restored %v", h.restored)
		}
	})
}

// The watchdog of one release writes the trial that the agent of a later one reads.
func TestTrialOfLastRelease(t *testing.T) {
	for _, dir := range compattest.Fixtures(t, "../../../test/compat/testdata/trial-1") {
		g := &Guard{State: dir}
		stored, err := os.ReadFile(filepath.Join(g.dir(), "trial.json"))
		got, unread := g.load()
		if err := errors.Join(err, unread); err != nil || got.Outcome != open {
			t.Fatalf("got %+v, %v", got, err)
		}
		compattest.Whole(t, stored, got)
	}
}
