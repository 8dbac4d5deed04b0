// Package executor carries out on the host what package converge decides: it loads and unloads
// live patches, and performs the ordered actions that kinds.go declares.
package executor

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/host/crash"
	"github.com/afloat-project/afloat/internal/host/livepatch"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Kernel is what the agent looks at and changes. *livepatch.Kernel is the real
// one; agenttest has one that pretends.
type Kernel interface {
	Patches() ([]livepatch.Patch, error)
	Modules() ([]livepatch.Module, error)
	BuildID(module string) (id string, known bool, err error)
	FileBuildID(module string) (id string, known bool, err error)
	Imports(module string) ([]string, error)
	Stalled(name string) ([]livepatch.Task, error)
	Settle(ctx context.Context, name string) (livepatch.Patch, error)
	Changer
}

// Changer is the part of a Kernel that acts.
type Changer interface {
	Load(name string, module []byte) error
	SetEnabled(name string, on bool) error
	Unload(name string) error
}

// Machine tells boots apart and what is booted.
type Machine interface {
	Boot() (id string, err error)
	Uptime() (time.Duration, error) // CLOCK_BOOTTIME
	Kernel() (kernel.ID, error)
	// Going says what the machine is going down for right now, "" if it is not.
	Going(context.Context) wire.Going
	// Ordered says what shows that the boot which was up at a time, one before
	// this, ended in order; "" for nothing.
	Ordered(up time.Time) (string, error)
}

// CrashSource is where a machine shows faults of its kernel.
type CrashSource interface {
	// Follow delivers the kernel log line by line until ctx ends.
	Follow(ctx context.Context, each func(crash.Line)) error
	// Tainted are the flags that the kernel has set for what it found in itself.
	Tainted() (crash.Taint, error)
	// Left is what a crash of the boot that was up at a time, one before this,
	// has left behind; nil for nothing.
	Left(up time.Time) (*crash.Fault, error)
}

// Options configure an Executor. agent.Options documents the fields.
type Options struct {
	Folder
	Drivers
	Kernel       Kernel
	Machine      Machine
	Crash        CrashSource
	Checks       Checks
	VerifyWithin time.Duration
	Reconnect    time.Duration // see evidence.Settings
	Limits       converge.Limits
	Ceiling      fleet.Mode
	Log          *slog.Logger

	PinnedKeysOnly bool // see bundle.Keyring.PinnedOnly
}

// Daemon is what only the running agent can provide.
type Daemon struct {
	Fetch   func(context.Context, bundle.Digest) ([]byte, error) // gets a bundle file from the server
	Reached func() bool                                          // the server has answered
	Blind   func() string                                        // why crash evidence cannot be seen
}

// New returns the executor of the daemon, or that of an administrator's command if d is nil.
func New(o Options, d *Daemon) *Executor {
	files := disk.Bundles{Dir: o.bundles(), Publishers: o.Publishers(), Histories: filepath.Join(o.State, "key-histories"), PinnedOnly: o.PinnedKeysOnly}
	return &Executor{
		kernel: o.Kernel, machine: o.Machine, crash: o.Crash, Journal: disk.Journal{Dir: o.State},
		bundles: files, Lists: disk.Withdrawals{Dir: o.withdrawals(), Bundles: files}, daemon: d, byHand: d == nil,
		stop: o.stop(), config: o.Config, ceiling: o.Ceiling, limits: o.Limits, log: o.Log, hands: newHands(o),
	}
}

// Executor carries out converge's actions, one at a time. Daemon and local
// commands each have their own; the journal's lock keeps them apart.
type Executor struct {
	kernel  Kernel
	machine Machine
	crash   CrashSource // nil: nobody looks for crash evidence
	Journal disk.Journal
	bundles disk.Bundles
	Lists   disk.Withdrawals
	stop    string // path of the stop file
	config  string // folder
	ceiling fleet.Mode
	limits  converge.Limits
	byHand  bool
	runner  bool    // see NewRunner
	daemon  *Daemon // nil for a command
	log     *slog.Logger
	hands   hands

	offered *wire.Desired    // verified, not yet accepted or refused
	signed  wire.Signed      // offered, as it came
	behind  bool             // the server's last order was of an epoch before the one accepted
	Permit  *converge.Permit // dies with the process, so with the boot
	heard   time.Duration    // CLOCK_BOOTTIME at which the last orders were asked for, or else the process began
	looked  map[bundle.Digest]look
	fresh   *disk.Verified // the bundle that was verified last, until it is loaded or the host has to wait
	files   map[string]moduleFile
	imports map[string]moduleImports
	booted  booted
	trouble string // of the last action that failed
}

const (
	refusalHolds = time.Minute // before a refused bundle is verified again: a key may have been added
	fetchAgain   = 10 * time.Second
	actAgain     = 500 * time.Millisecond
)

// Offer hands over a verified order, with the CLOCK_BOOTTIME at which it was asked for.
func (h *Executor) Offer(d wire.Desired, signed wire.Signed, asked time.Duration) {
	h.offered, h.signed, h.heard = &d, signed, asked
}

// Step asks converge for the next action and carries out what is short. The
// rest, fetching and watching, is for Finish, without the journal's lock.
func (h *Executor) Step(ctx context.Context) (converge.Action, error) {
	h.lookAround(ctx)
	var a converge.Action
	err := h.Journal.Batch(ctx, func(t *disk.Tx) error {
		if h.standsBy() {
			h.forgetChecks()
		}
		o, now := h.Observe(t.State())
		a = converge.Next(h.offered, t.State(), o, now)
		if a.Record.Kind == "" {
			h.recordClock(t, o.Boot, now)
		}
		return h.act(t, a)
	})
	if a.Kind == converge.Wait {
		h.fresh = nil
	}
	return a, err
}

// Finish carries out the part of an action that takes long.
func (h *Executor) Finish(ctx context.Context, a converge.Action) {
	h.releaseImage(ctx, a.Kind)
	switch a.Kind {
	case converge.Fetch:
		h.fetchBundle(ctx, a.Digest)
	case converge.Watch:
		h.watch(ctx, a)
	default:
		h.handle(ctx, a)
	}
}

// act carries out what is short. An act that fails is not an error of step:
// the next observation shows where that left the host. The journal is durable before
// anything is done or reported.
func (h *Executor) act(t *disk.Tx, a converge.Action) error {
	h.trouble = ""
	switch {
	case a.Kind == converge.Refuse:
		h.behind = h.offered.Epoch < t.State().Epoch
		h.offered = nil
		return t.Sync()
	case a.Record.Kind == converge.RecordDesired:
		h.accept(t.State(), &a.Record)
	}
	if a.Record.Kind != "" {
		if err := t.Append(a.Record); err != nil {
			return err
		}
		if a.Record.Kind != converge.RecordIntent {
			h.log.Info("wrote a journal record", "record", a.Record.Kind, "generation", a.Record.Order.Generation,
				"module", a.Module, "reason", a.Reason)
		}
	}
	err := t.Sync()
	if err != nil {
		return err
	}
	switch a.Kind {
	case converge.Load:
		return h.load(t, a)
	case converge.Disable:
		err = h.kernel.SetEnabled(a.Module, false)
	case converge.Unload:
		err = h.kernel.Unload(a.Module)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		h.trouble = err.Error()
		h.log.Warn("the kernel rejected a live patch operation", "action", a.Kind, "module", a.Module, "err", err)
	}
	return nil
}

// maxProof bounds the order that is kept as the proof of its epoch, in bytes.
const maxProof = 16 << 10

// accept keeps the order that carries a new epoch as it was signed: a server that
// was restored from a backup believes its own signature, and no host.
func (h *Executor) accept(j converge.Journal, r *converge.Record) {
	h.behind = false
	if r.Desired.Epoch != j.Epoch && len(h.signed.Payload) <= maxProof {
		r.Proof = new(h.signed)
	}
	if h.Permit != nil && r.Desired.Epoch < h.Permit.Epoch { // the epochs began anew
		h.Permit = nil
	}
}

// Proof is what the server is to be shown, nil for nothing.
func (h *Executor) Proof() *wire.Signed {
	if !h.behind {
		return nil
	}
	return h.Journal.State.Proof
}

// load is the one place that puts code into the kernel. It loads only bytes that were
// verified in memory, against the keys that the host trusts now.
func (h *Executor) load(t *disk.Tx, a converge.Action) error {
	r := converge.Record{Kind: converge.RecordFailed, Boot: a.Record.Boot, Order: a.Record.Order, Digest: a.Digest, Module: a.Module}
	b, err := h.bundles.Recheck(a.Digest, h.fresh)
	h.fresh = nil
	var module []byte
	if err == nil {
		module, err = b.Named(a.Module)
	}
	if err == nil {
		h.log.Info("loading live patch", "module", a.Module, "bundle", a.Digest.Short(), "generation", r.Order.Generation)
		err = h.kernel.Load(a.Module, module)
	}
	if err == nil {
		// The next step syncs it. If the host goes down first, the intent makes the same patch the suspect.
		r.Kind = converge.RecordLoaded
		return t.Stage(r)
	}
	h.looked = nil
	e, ok := errors.AsType[*livepatch.KernelError](err)
	r.Retry, r.Reason = ok && e.Temporary() || absent(err), err.Error()
	h.trouble = err.Error()
	h.log.Error("cannot load live patch", "module", a.Module, "bundle", a.Digest.Short(), "err", err)
	return t.Append(r)
}

// watchFor is how long a transition is watched before orders are looked at again.
const watchFor = time.Second

// watch returns when the transition ends, or after a while, or when ctx ends;
// the next step looks for itself.
func (h *Executor) watch(ctx context.Context, a converge.Action) {
	ctx, cancel := context.WithTimeout(ctx, min(a.After, watchFor))
	defer cancel()
	if _, err := h.kernel.Settle(ctx, a.Module); err != nil && !errors.Is(err, fs.ErrNotExist) && ctx.Err() == nil {
		h.trouble = err.Error()
	}
}

// settle steps until there is nothing to do but wait, and returns that.
// progress is called with each action, if it is not nil.
func (h *Executor) settle(ctx context.Context, progress func(converge.Action)) (converge.Action, error) {
	for {
		a, err := h.Step(ctx)
		if err != nil || ctx.Err() != nil {
			return a, errors.Join(err, context.Cause(ctx))
		}
		if progress != nil {
			progress(a)
		}
		h.Finish(ctx, a)
		switch {
		case a.Kind == converge.Wait && a.After == 0, a.Kind == converge.Wait && a.After > 2*time.Second:
			return a, nil
		case a.Kind == converge.Wait:
			err = wait.Sleep(ctx, a.After)
		case h.Backoff(a) > 0:
			err = wait.Sleep(ctx, h.Backoff(a))
		}
		if err != nil {
			return a, err
		}
	}
}

// Folder is where a host keeps what is its own, and where its owner configures it.
type Folder struct {
	State  string // journal, identity and bundles
	Config string // settings, publishers' keys and the stop file
}

func (f Folder) stop() string       { return filepath.Join(f.Config, "stop") }
func (f Folder) Publishers() string { return filepath.Join(f.Config, "publishers.d") }
func (f Folder) bundles() string    { return filepath.Join(f.State, "bundles") }

func (f Folder) withdrawals() string { return filepath.Join(f.State, "withdrawals") }
