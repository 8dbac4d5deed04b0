package executor

import (
	"context"
	"os"
	"path/filepath"
	"slices"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Kernel returns the running kernel.
func (h *Executor) Kernel() (kernel.ID, error) { return h.machine.Kernel() }

// Keyring returns the publisher keys that the host trusts.
func (h *Executor) Keyring() (bundle.Keyring, error) { return h.bundles.Keyring() }

// NoteBoot starts the journal on a host where the agent has never run.
func (h *Executor) NoteBoot(ctx context.Context) error {
	if err := os.MkdirAll(h.Journal.Dir, 0o700); err != nil {
		return err
	}
	return h.Journal.Batch(ctx, func(t *disk.Tx) error {
		if t.State().Boot != "" {
			return nil
		}
		o, now := h.Observe(t.State())
		return h.act(t, converge.Next(nil, t.State(), o, now))
	})
}

// Candidate looks for a bundle among the stored ones and in dir, and returns it with its file.
func (h *Executor) Candidate(d bundle.Digest, dir string) (c converge.Candidate, file []byte) {
	if d == "" {
		return c, nil
	}
	now, _ := h.machine.Uptime()                   // it only limits a cache
	lists, _ := h.Lists.Read(h.Journal.State, now) // the load reports that they are unreadable
	c.Withdrawn = slices.ContainsFunc(lists, func(l bundle.Withdrawals) bool { return l.Names(d) })
	running, _ := h.machine.Kernel() // an unknown kernel matches no bundle
	for _, in := range []string{h.bundles.Dir, dir} {
		file, _ = safefile.Bytes(filepath.Join(in, d.Hex()), bundle.MaxFile) // a missing file fails the check
		if b, err := h.bundles.Verify(d, file); err == nil && b.Manifest.Kernel.Mismatch(running) == "" {
			c.Manifest = new(b.Manifest)
			return c, file
		}
	}
	return c, nil
}

// Switch is Choose for the daemon, which also removes the bundles that are no longer needed. A nil file means no patch.
func (h *Executor) Switch(ctx context.Context, file []byte) error {
	if file == nil {
		return h.decide(ctx, "", func(converge.Journal, converge.Observed) error { return nil })
	}
	if err := h.Choose(ctx, file); err != nil {
		return err
	}
	return h.Journal.Do(ctx, func(t *disk.Tx) error { return h.tidy(t.State(), bundle.DigestOf(file)) })
}

// AwaitApplied takes the steps to a chosen bundle. It fails if the daemon has gone back to another one meanwhile.
func (h *Executor) AwaitApplied(ctx context.Context, d bundle.Digest, progress func(converge.Action)) (converge.Action, error) {
	a, err := h.conclude(ctx, progress, wire.PhaseApplied)
	if _, target := h.Journal.State.Target(); ctx.Err() == nil && target != d {
		return a, problem.Refuse(`the live patch did not stay; "afloat-agent history" shows why`)
	}
	return a, err
}
