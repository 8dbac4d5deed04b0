package executor

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/host/crash"
	"github.com/afloat-project/afloat/internal/host/livepatch"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// booted is the kernel of one boot.
type booted struct {
	boot   string
	kernel kernel.ID
}

// running returns the kernel of the current boot, which it reads only once.
func (h *Executor) running(boot string) (kernel.ID, error) {
	if boot == "" || boot != h.booted.boot {
		id, err := h.machine.Kernel()
		if err != nil {
			return id, err
		}
		h.booted = booted{boot, id}
	}
	return h.booted.kernel, nil
}

// Observe reads the host. What cannot be read becomes a Problem, which holds everything.
func (h *Executor) Observe(j converge.Journal) (converge.Observed, time.Duration) {
	o := converge.Observed{Ceiling: h.ceiling, ByHand: h.byHand, Runner: h.runner, Limits: h.limits, Permit: h.Permit, Heard: h.heard}
	if h.daemon != nil {
		o.Blind = h.daemon.Blind()
	}
	h.hands.seen.into(&o)
	o.ShortBoot, o.RefusedHooks = h.shortBoot(), h.undrainable(&j)
	if h.hands.checks != nil {
		o.Trials = &h.hands.trials.seen
	}
	var now time.Duration
	var modules []livepatch.Module
	err := errors.Join(
		read(&o.Boot, h.machine.Boot),
		read(&o.Kernel, func() (kernel.ID, error) { return h.running(o.Boot) }),
		read(&now, h.machine.Uptime),
		read(&o.Stopped, h.stopped),
	)
	patchesErr, modulesErr := read(&o.Patches, h.patches), read(&modules, h.kernel.Modules)
	// A kernel without live patching has no patches, and can still be updated and rebooted.
	// If the journal has a patch in this boot, the kernel does support them and its files are hidden.
	patchedInThisBoot := j.Boot == o.Boot && (len(j.Loaded) > 0 || j.Open != nil)
	if errors.Is(patchesErr, livepatch.ErrUnsupported) && !patchedInThisBoot {
		patchesErr = nil
		if errors.Is(modulesErr, livepatch.ErrUnsupported) {
			modulesErr = nil
		}
	}
	err = errors.Join(err, patchesErr, modulesErr)
	if h.heard == 0 {
		h.heard, o.Heard = now, now
	}
	if err == nil && converge.NeedTasks(j, o, now) {
		err = read(&o.Tasks, func() ([]converge.Task, error) { return h.tasks(o.Patches) })
	}
	if err != nil {
		o.Problem = err.Error()
		return o, now
	}
	for _, m := range modules {
		o.Modules = append(o.Modules, m.Name)
		if slices.Contains(j.Retired, m.Name) {
			o.Retired += m.Size
		}
	}
	if o.Boot != j.Boot && j.Boot != "" {
		o.Before = h.before()
	}
	h.markPartial(j, o.Patches, modules, now)
	h.listed(j, &o, now)
	for _, b := range o.Bundles {
		h.builds(b.Manifest, j, &o, now)
	}
	return o, now
}

// listed adds to what was observed the bundles that matter, and what the
// publishers say of them. While that cannot be read none is loaded; what is
// loaded may still come off.
func (h *Executor) listed(j converge.Journal, o *converge.Observed, now time.Duration) {
	lists, err := h.Lists.Read(j, now)
	for _, l := range lists {
		if least := l.LeastFor(o.Kernel.BuildID); least.After(o.Least) {
			o.Least = least
		}
	}
	o.Bundles = map[bundle.Digest]converge.Bundle{}
	_, target := j.Target()
	wanted := []bundle.Digest{target}
	if j.Proved != nil && !o.Least.IsZero() {
		wanted = append(wanted, j.Proved.Digest)
	}
	for _, d := range wanted {
		if d == "" {
			continue
		}
		b := h.look(d, now)
		if err != nil {
			b = converge.Bundle{Refused: err.Error()}
		}
		b.Withdrawn = slices.ContainsFunc(lists, func(l bundle.Withdrawals) bool { return l.Names(d) })
		o.Bundles[d] = b
	}
}

// before finds out how the boot ended that the journal is in. What cannot be
// read is no evidence: it excuses nobody and blames nobody.
func (h *Executor) before() converge.Before {
	var out converge.Before
	up, err := disk.LastWrite(h.Journal.Dir)
	if err == nil {
		out.Ordered, err = h.machine.Ordered(up)
	}
	if err == nil && h.crash != nil {
		var left *crash.Fault
		if left, err = h.crash.Left(up); left != nil {
			out.Crashed = &wire.Crash{Kind: left.Kind, Signature: left.Signature, Text: left.Text}
		}
	}
	if err != nil {
		h.log.Warn("cannot read all evidence of how the last boot ended", "err", err)
	}
	return out
}

func read[T any](into *T, from func() (T, error)) error {
	v, err := from()
	if err == nil {
		*into = v
	}
	return err
}

func (h *Executor) patches() ([]converge.Patch, error) {
	patches, err := h.kernel.Patches()
	if err != nil {
		return nil, err
	}
	out := make([]converge.Patch, 0, len(patches))
	for _, p := range patches {
		out = append(out, converge.Patch{Name: p.Name, Enabled: p.Enabled, Transition: p.Transition})
	}
	return out, nil
}

func (h *Executor) tasks(patches []converge.Patch) ([]converge.Task, error) {
	var out []converge.Task
	for _, p := range patches {
		if !p.Transition {
			continue
		}
		tasks, err := h.kernel.Stalled(p.Name)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		for _, t := range tasks {
			out = append(out, converge.Task{PID: t.PID, Comm: t.Comm})
		}
	}
	return out, nil
}

// stopped reports whether the stop file exists. If that cannot be read, the error holds all actions, because the
// administrator may have stopped the agent.
func (h *Executor) stopped() (bool, error) {
	_, err := os.Lstat(h.stop)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}
