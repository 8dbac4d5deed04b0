package executor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// NewStandalone returns the executor of a daemon without a server. It acts with the
// administrator's authority. blind returns why crashes cannot be detected, if they cannot.
func NewStandalone(o Options, blind func() string) *Executor {
	h := New(o, &Daemon{
		Fetch:   func(context.Context, bundle.Digest) ([]byte, error) { return nil, errors.New("the host has no server") },
		Reached: func() bool { return false },
		Blind:   blind,
	})
	h.byHand = true
	return h
}

// PackagedPath returns where a package puts the running kernel's bundle in dir.
func (h *Executor) PackagedPath(dir string) (string, error) {
	id, err := h.machine.Kernel()
	return filepath.Join(dir, bundle.PackagedName(id.Release)), err
}

// ChoosePackaged makes the bundle at path the host's target, or reverts it once the file is gone.
// It returns the bundle's digest, and whether that changed the target.
//
// Each bundle is chosen only once, which the file "packaged" in the state directory records. A new
// decision at each boot would reset the crash guard, and undo the administrator's revert.
func (h *Executor) ChoosePackaged(ctx context.Context, path string) (d bundle.Digest, changed bool, err error) {
	if err := os.MkdirAll(h.Journal.Dir, 0o700); err != nil {
		return "", false, err
	}
	record := filepath.Join(h.Journal.Dir, "packaged")
	lock, err := safefile.Lock(ctx, record+".lock")
	if err != nil {
		return "", false, err
	}
	defer lock.Close()
	last, err := safefile.Bytes(record, input.MaxSecret)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", false, err
	}
	file, err := safefile.Bytes(path, bundle.MaxFile)
	if err == nil {
		d = bundle.DigestOf(file)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return "", false, fmt.Errorf("read bundle: %w", err)
	}
	target, err := h.target(ctx)
	switch {
	case err != nil:
		return "", false, err
	case d == bundle.Digest(last) && target != nil:
		return d, false, nil
	case d != "":
		changed, err = true, h.Choose(ctx, file)
	case target != nil && *target == bundle.Digest(last): // a patch from elsewhere stays
		changed, err = true, h.decide(ctx, "", func(converge.Journal, converge.Observed) error { return nil })
	}
	if err == nil { // the file must not outlast the decision that it records
		err = h.Journal.Sync(ctx)
	}
	if err == nil {
		err = safefile.Replace(record, []byte(d), 0o600)
	}
	if err != nil || !changed {
		return d, false, err
	}
	return d, true, h.Journal.Do(ctx, func(t *disk.Tx) error { return h.tidy(t.State(), d) })
}

// target returns the bundle that the host should run, or nil if the journal has no decision at all.
func (h *Executor) target(ctx context.Context) (d *bundle.Digest, err error) {
	err = h.Journal.Do(ctx, func(t *disk.Tx) error {
		if order, target := t.State().Target(); order != (converge.Order{}) {
			d = &target
		}
		return nil
	})
	return d, err
}

// SyncPackaged is ChoosePackaged followed by the steps that it takes. It fails unless the kernel
// then runs the bundle at path, if there is one.
func (h *Executor) SyncPackaged(ctx context.Context, path string, progress func(converge.Action)) (converge.Action, error) {
	d, changed, err := h.ChoosePackaged(ctx, path)
	switch {
	case err != nil:
		return converge.Action{}, err
	case d == "" && changed:
		return h.conclude(ctx, progress, wire.PhaseReverted, wire.PhaseIdle)
	case d == "":
		return converge.Action{Phase: wire.PhaseIdle}, nil
	}
	target, err := h.target(ctx)
	if err != nil {
		return converge.Action{}, err
	}
	if target == nil || *target != d {
		return converge.Action{}, problem.Refuse("the administrator has reverted or replaced the packaged live patch")
	}
	return h.conclude(ctx, progress, wire.PhaseApplied)
}
