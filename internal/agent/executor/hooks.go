package executor

import (
	"cmp"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/base/hook"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/drain"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const (
	vetoHooks = "veto.d"
	// drainedForFile has the hook.Change of the last drain, so that the return hooks get the same
	// one after a reboot, or when the order has been withdrawn.
	drainedForFile = "drained-for.json"
)

// hasHooks reports whether any of the folders has a hook, or may have.
func (h *Executor) hasHooks(folders ...string) bool {
	return slices.ContainsFunc(folders, func(folder string) bool {
		names, err := hook.In(filepath.Join(h.config, folder))
		return len(names) > 0 || err != nil
	})
}

// changeOf describes the action in progress, without its packages. An update outlasts its order.
func changeOf(j *converge.Journal) hook.Change {
	d := &j.Desired
	c := hook.Change{Action: cmp.Or(string(d.Action), "drain"), Rollout: d.Rollout, Order: d.Nonce, Revert: d.Packages.Undo}
	if u := j.Update; u.Active() {
		if c.Action, c.Order, c.Revert = string(wire.ActionPackages), u.Nonce, u.Undo; u.Nonce != d.Nonce && j.Permit != nil {
			c.Rollout = j.Permit.Rollout
		}
	} else if d.Action != wire.ActionPackages {
		c.Target = d.Object()
	}
	return c
}

// describe is changeOf with the packages. ready is the result of the newest Prepare.
func (h *Executor) describe(j *converge.Journal, ready converge.Ready) (c hook.Change, err error) {
	if c = changeOf(j); ready.Nonce != c.Order {
		ready = converge.Ready{}
	}
	switch p := h.hands.Packages; {
	case p == nil:
	case j.Update.Active():
		c.Packages, err = p.Describe(j.Update.Changes())
	case j.Desired.Action == wire.ActionPackages:
		c.Packages, err = p.DescribeOrder(j.Desired.Packages, j.Desired.DowngradeData, ready.Update, j.Installed)
	}
	return c, err
}

func (h *Executor) packagesFile(folder string) string {
	return filepath.Join(h.Journal.Dir, folder+".packages")
}

// forHooks returns the context in which the hooks of a folder run. It may run beside Step, given a copy of the journal.
func (h *Executor) forHooks(ctx context.Context, folder string, j *converge.Journal, ready converge.Ready) (context.Context, error) {
	if !h.hasHooks(folder) {
		return ctx, nil
	}
	c, err := h.describe(j, ready)
	if err != nil {
		return ctx, err
	}
	return c.Attach(ctx, h.packagesFile(folder))
}

// drainedFor returns the change of the last drain. A lost record must not keep the host out of rotation.
func (h *Executor) drainedFor() (c hook.Change) {
	data, err := safefile.ReadFile(filepath.Join(h.Journal.Dir, drainedForFile))
	if err != nil || json.Unmarshal(data, &c) != nil {
		return hook.Change{Action: "drain"}
	}
	return c
}

// leave takes the next step of a drain.
func (h *Executor) leave(ctx context.Context, ready converge.Ready) (err error) {
	path, j := filepath.Join(h.Journal.Dir, drainedForFile), &h.Journal.State
	if !h.hasHooks(drain.DrainHooks, drain.ReturnHooks) {
		_ = os.Remove(path) // usually absent
		return h.hands.Rotation.Leave(ctx)
	}
	c := h.drainedFor()
	if now := changeOf(j); c.Order != now.Order || c.Rollout != now.Rollout {
		if c, err = h.describe(j, ready); err != nil {
			return err
		}
		if err := safefile.ReplaceJSON(path, c, "", 0o600); err != nil {
			return err
		}
	}
	if ctx, err = c.Attach(ctx, h.packagesFile(drain.DrainHooks)); err != nil {
		return err
	}
	return h.hands.Rotation.Leave(ctx)
}

// enter takes the next step of the return to rotation.
func (h *Executor) enter(ctx context.Context) (err error) {
	h.blockEarlier(&h.Journal.State)
	if h.hasHooks(drain.ReturnHooks) {
		if ctx, err = h.drainedFor().Attach(ctx, h.packagesFile(drain.DrainHooks)); err != nil {
			return err
		}
	}
	return h.hands.Rotation.Enter(ctx)
}

// runInstalledHooks ends a StepChange. The step is journalled only afterwards, so a crash repeats the hooks.
func (h *Executor) runInstalledHooks(ctx context.Context, j *converge.Journal) error {
	if !j.Update.LastWork() || !h.hasHooks(drain.InstalledHooks) {
		return nil
	}
	runner, ok := h.hands.Rotation.(*drain.Rotation)
	if !ok {
		runner = drain.New(h.config, h.Journal.Dir)
	}
	ctx, err := h.forHooks(ctx, drain.InstalledHooks, j, converge.Ready{})
	exited := false
	if err == nil {
		exited, err = runner.RunInstalled(ctx)
	}
	if err != nil {
		return &converge.HookError{Err: err, Exited: exited}
	}
	return nil
}
