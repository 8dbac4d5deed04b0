package executor

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// ShortBoots reboots a host without its firmware. boot.Kernels documents the methods.
type ShortBoots interface {
	CanKexec(release string) error
	LoadKexec(ctx context.Context, release string) error
	HoldsKexec() bool
	UnloadKexec(ctx context.Context) error
	Kexec(ctx context.Context) error
	ResetsHang(ctx context.Context) error
	StartedByLoader() bool

	CanSoftReboot() error
	SoftReboot(ctx context.Context) error
	UserSpace(ctx context.Context) (string, error)
	ClearRebootRequest(ctx context.Context) error
}

// attemptFile has the newest attempt. It is not in the journal, which an older agent must still read after a revert.
const attemptFile = "reboot.json"

// attempt is a request to reboot. It is durable before systemd gets it, so a step tries each short way only once.
type attempt struct {
	wire.Rebooted
	Step string `json:"step"` // the Nonce of the Perform
	Boot string `json:"boot"`
	// UserSpace is that from before a soft reboot. Done is set once the soft reboot has proved sufficient.
	UserSpace string `json:"user_space,omitempty"`
	Done      bool   `json:"done,omitempty"`
	// Release is the kernel to boot. Healthy is set once it has passed the health checks.
	Release string `json:"release,omitempty"`
	Healthy bool   `json:"healthy,omitempty"`
	// Suspect is the short way that failed before this boot through the firmware.
	Suspect wire.BootWay `json:"suspect,omitempty"`
	// CameUp is set if that way started the host, and only the health checks failed.
	CameUp bool `json:"came_up,omitempty"`
}

// rebooting is shared by the agent's loop, a Prepare and the step of an update.
type rebooting struct {
	last    atomic.Pointer[attempt]   // nil until attemptFile was read
	settled atomic.Pointer[time.Time] // when this process found a soft reboot sufficient

	// slot is held while an image is loaded, started or unloaded. It guards the fields below.
	slot        sync.Mutex
	loadedFor   string // the nonce of the order whose image may stay loaded
	loadedAt    time.Time
	started     bool // systemd is shutting down to start the image
	unloadAfter time.Time
}

var errStillUp = fmt.Errorf("%w: the host has not gone down", boot.ErrForNow)

func (h *Executor) lastAttempt() attempt {
	last := &h.hands.rebooting.last
	if last.Load() == nil {
		var a attempt
		if data, err := safefile.ReadFile(filepath.Join(h.Journal.Dir, attemptFile)); err != nil || json.Unmarshal(data, &a) != nil {
			a = attempt{}
		}
		last.CompareAndSwap(nil, &a)
	}
	return *last.Load()
}

func (h *Executor) storeAttempt(a attempt) error {
	a.Detail = wire.Line(a.Detail, wire.MaxRebootedDetail)
	h.hands.rebooting.last.Store(&a)
	return safefile.ReplaceJSON(filepath.Join(h.Journal.Dir, attemptFile), a, "", 0o600)
}

// Rebooted returns the way that the host took for its current order, or nil.
func (h *Executor) Rebooted() *wire.Rebooted {
	a, j := h.lastAttempt(), &h.Journal.State
	if a.Nonce == "" || a.Nonce != j.Desired.Nonce {
		return nil
	}
	if a.Way == wire.BootSoft && !a.Done && a.Boot != j.Boot {
		a.Way, a.Code, a.Detail = wire.BootFirmware, reason.SoftRebootFailed, "the host was reset during the soft reboot"
	}
	return &a.Rebooted
}

// SettledSince reports whether a soft reboot has settled all that was pending at a time.
func (h *Executor) SettledSince(t time.Time) bool {
	at := h.hands.rebooting.settled.Load()
	return at != nil && at.After(t)
}

// BootWays returns the short ways that the host can take, and a description. It may run beside Step.
func (h *Executor) BootWays(ctx context.Context, running string) (w wire.BootWays, text string) {
	b := h.hands.Boots
	if b == nil {
		return w, ""
	}
	if err := h.brokenWay(wire.BootKexec); err != nil {
		w.NoKexec, text = reason.KexecUnreliable, err.Error()
	} else if err := b.CanKexec(running); err != nil {
		w.NoKexec, text = boot.KexecCode(err), "no kexec: "+err.Error()
	} else if err := b.ResetsHang(ctx); err != nil {
		w.Kexec, text = true, "a hang after kexec would not be reset: "+err.Error()
	} else {
		w.Kexec, w.HangReset, text = true, true, "a hang after kexec would be reset"
	}
	err := cmp.Or(h.brokenWay(wire.BootSoft), b.CanSoftReboot())
	w.Soft = err == nil
	return w, text + "; " + cmp.Or(said(err), "soft reboots are available")
}

// pending is Checks.Pending for the running kernel. An incomplete result is an error.
func (h *Executor) pending(ctx context.Context) (p wire.Pending, running string, err error) {
	id, err := h.machine.Kernel()
	if err != nil || h.hands.checks == nil {
		return p, id.Release, cmp.Or(err, errUnable)
	}
	if p, err = h.hands.checks.Pending(ctx, id.Release); len(p.Reboot) >= wire.MaxPending {
		err = errors.New("too many packages request a reboot")
	}
	return p, id.Release, err
}

// chooseWay returns the shortest way into release that the order, the host and the pending updates allow.
func (h *Executor) chooseWay(ctx context.Context, a converge.Action, release string) (r wire.Rebooted) {
	if !a.Kexec && !a.Soft {
		return wire.Rebooted{Way: wire.BootFirmware}
	}
	pending, running, err := h.pending(ctx)
	if err != nil {
		pending.Reboot = append(pending.Reboot, "unknown updates ("+err.Error()+")")
	}
	shortest, because := a.ShortestWay(pending, release, running)
	noKexec, noSoft := h.brokenWay(wire.BootKexec), cmp.Or(h.brokenWay(wire.BootSoft), h.hands.Boots.CanSoftReboot())
	// Loading the image shows whether kexec works.
	switch r.Way, r.Code = (wire.BootWays{Kexec: noKexec == nil, NoKexec: reason.KexecUnreliable, Soft: noSoft == nil}).Choose(a.Kexec, a.Soft, shortest); r.Code {
	case "":
	case reason.KexecUnreliable:
		r.Detail = said(noKexec)
	case reason.SoftRebootUnsupported:
		r.Detail = said(noSoft)
	default:
		r.Detail = "because of " + because
	}
	return r
}

// bootOnce reboots into release, and leaves fallback the default kernel. It returns nil only when it is
// repeated after a sufficient soft reboot. If a short way fails, the host goes through the firmware.
func (h *Executor) bootOnce(ctx context.Context, a converge.Action, order, release, fallback string) error {
	r := h.hands.rebooting
	r.slot.Lock()
	defer r.slot.Unlock()
	id, err := h.machine.Boot()
	if err != nil {
		return err
	}
	try := h.lastAttempt()
	switch {
	case a.Again && h.shortBoot() == order:
		running, err := h.machine.Kernel()
		try.CameUp = err == nil && running.Release == try.Release && !h.wasReset(try, id)
		try.Step, try.Boot = a.Nonce, id
		try.suspect("the host hung or was unhealthy after a " + string(try.Way) + " reboot")
	case try.Step != a.Nonce || try.Boot != id:
		try = attempt{Rebooted: h.chooseWay(ctx, a, release), Step: a.Nonce, Boot: id, Release: release}
		try.Nonce = order
	case h.machine.Going(ctx) != "":
		return cmp.Or(wait.Sleep(ctx, goesDown), errStillUp)
	case try.Way == wire.BootKexec:
		try.fallBack(errors.New("the host did not go down"))
	case try.Way == wire.BootSoft:
		if err = h.finishSoftReboot(ctx, try); err == nil || ctx.Err() != nil {
			return err
		}
		try.fallBack(err)
	}
	if err = h.request(ctx, try, release, fallback); err != nil && try.Way != wire.BootFirmware {
		try.fallBack(err)
		err = h.request(ctx, try, release, fallback)
	}
	if err != nil {
		return err
	}
	return cmp.Or(wait.Sleep(ctx, goesDown), errStillUp)
}

func (a *attempt) fallBack(cause error) {
	if a.Code = boot.KexecCode(cause); a.Way == wire.BootSoft {
		a.Code = reason.SoftRebootFailed
	}
	a.Way, a.Detail = wire.BootFirmware, cause.Error()
}

// request prepares one way, and asks systemd to take it. The caller holds the slot.
func (h *Executor) request(ctx context.Context, try attempt, release, fallback string) (err error) {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	b, r := h.hands.Boots, h.hands.rebooting
	if r.started, r.loadedFor = false, ""; try.Way != wire.BootKexec {
		h.unloadImage(ctx)
	}
	shutDown := b.Reboot
	switch try.Way {
	case wire.BootSoft:
		shutDown = b.SoftReboot
		try.UserSpace, err = b.UserSpace(ctx)
	case wire.BootKexec:
		if shutDown, err = b.Kexec, b.LoadKexec(ctx, release); err == nil {
			err = b.Once(ctx, fallback, fallback) // the boot loader runs only if the kernel does not come up
		}
	default:
		err = b.Once(ctx, release, fallback)
	}
	if err != nil {
		return err
	}
	if err := h.storeAttempt(try); err != nil && try.Way != wire.BootFirmware { // a full disk must not prevent going back
		return err
	}
	h.log.Info("rebooting", "into", release, "afterwards", fallback, "way", try.Way, "code", try.Code, "why", try.Detail)
	// The shutdown may kill systemctl before that has its answer.
	if err := shutDown(ctx); err != nil && h.machine.Going(context.WithoutCancel(ctx)) == "" {
		return err
	}
	r.started = try.Way == wire.BootKexec
	return nil
}

// finishSoftReboot returns why the host still needs a full reboot, or nil.
func (h *Executor) finishSoftReboot(ctx context.Context, try attempt) error {
	if try.Done {
		return nil
	}
	if now, err := h.hands.Boots.UserSpace(ctx); err != nil || now == try.UserSpace {
		return cmp.Or(err, errors.New("systemd did not restart user space"))
	}
	p, _, err := h.pending(ctx)
	way, _ := wire.ShortestWay(p, nil)
	requestIsMet := way == wire.BootSoft && len(p.Restart) == 0 && len(p.Reboot) > 0
	if err == nil && requestIsMet {
		if err = h.hands.Boots.ClearRebootRequest(ctx); err == nil {
			p, _, err = h.pending(ctx)
		}
	}
	if err != nil {
		return err
	}
	if !p.Equal(wire.Pending{}) {
		return errors.New("still pending after the soft reboot: " + cmp.Or(strings.Join(slices.Concat(p.Restart, p.Reboot), ", "), p.Kernel))
	}
	try.Done = true
	h.hands.rebooting.settled.Store(new(time.Now()))
	return h.storeAttempt(try)
}
