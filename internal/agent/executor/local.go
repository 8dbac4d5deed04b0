package executor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Apply loads a bundle by hand, with every refusal that holds for an order of the server.
func (h *Executor) Apply(ctx context.Context, file []byte, progress func(converge.Action)) (converge.Action, error) {
	if err := h.Choose(ctx, file); err != nil {
		return converge.Action{}, err
	}
	return h.AwaitApplied(ctx, bundle.DigestOf(file), progress)
}

// Choose verifies and stores a bundle, and makes it the host's target. The next steps load it.
func (h *Executor) Choose(ctx context.Context, file []byte) error {
	d, b, err := h.bundles.Open(file)
	if err != nil {
		return problem.Refuse("cannot apply bundle %s: %v", d.Short(), err)
	}
	if err := os.MkdirAll(h.Journal.Dir, 0o700); err != nil {
		return err
	}
	return h.decide(ctx, d, func(j converge.Journal, o converge.Observed) error {
		h.builds(&b.Manifest, j, &o, 0)
		reason := converge.Unfit(b.Manifest, o)
		switch conflict := j.Conflict(o); {
		case reason != "":
		case conflict != "":
			reason = conflict
		case o.Stopped:
			reason = "the stop file " + h.stop + " exists; remove it first"
		default:
			if err := h.bundles.Put(b); err != nil {
				return err
			}
			h.saw(d, b, nil, 0)
			return nil
		}
		return problem.Refuse("cannot apply %s: %s", b.Manifest.Name, reason)
	})
}

// Revert takes afloat's own live patches off and keeps them off until the
// server gives a higher generation.
func (h *Executor) Revert(ctx context.Context, progress func(converge.Action)) (converge.Action, error) {
	if err := os.MkdirAll(h.Journal.Dir, 0o700); err != nil {
		return converge.Action{}, err
	}
	err := h.decide(ctx, "", func(converge.Journal, converge.Observed) error { return nil })
	if err != nil {
		return converge.Action{}, err
	}
	return h.conclude(ctx, progress, wire.PhaseReverted, wire.PhaseIdle)
}

// decide journals the owner's decision, unless check refuses it. The next step makes it durable.
func (h *Executor) decide(ctx context.Context, d bundle.Digest, check func(converge.Journal, converge.Observed) error) error {
	return h.Journal.Batch(ctx, func(t *disk.Tx) error {
		for {
			o, now := h.Observe(t.State())
			if o.Problem != "" {
				return errors.New(o.Problem)
			}
			if o.Boot != t.State().Boot { // note the boot first: only then is what we own known
				a := converge.Next(nil, t.State(), o, now)
				if err := h.act(t, a); err != nil {
					return err
				}
				continue
			}
			if err := check(t.State(), o); err != nil {
				return err
			}
			return t.Stage(converge.Record{Kind: converge.RecordLocal, Boot: o.Boot, Uptime: now, Digest: d})
		}
	})
}

func (h *Executor) conclude(ctx context.Context, progress func(converge.Action), good ...wire.Phase) (converge.Action, error) {
	a, err := h.settle(ctx, progress)
	if err != nil {
		return a, err
	}
	if slices.Contains(good, a.Phase) {
		return a, nil
	}
	return a, problem.Refuse("%s: %s", a.Phase, a.Reason)
}

// MarkShutdown journals that this boot is about to end in order, so that the
// next one is no crash. An agent that is started again in this boot takes it back.
func (h *Executor) MarkShutdown(ctx context.Context) error {
	boot, err := h.machine.Boot()
	if err != nil {
		return err
	}
	return h.Journal.Do(ctx, func(t *disk.Tx) error {
		if t.State().Boot != boot {
			return errors.New("the agent has not run in this boot")
		}
		now, _ := h.machine.Uptime() // without it, the boot counts up to its last record
		return t.Append(converge.Record{Kind: converge.RecordShutdown, Boot: boot, Uptime: now})
	})
}

// TakeList makes a publisher's list of withdrawals this host's, and says whether it is newer.
func (h *Executor) TakeList(ctx context.Context, file []byte) (newer bool, err error) {
	newer, err = h.Lists.Take(ctx, &h.Journal, file)
	if err != nil {
		return false, fmt.Errorf("import withdrawal list: %w", err)
	}
	if newer {
		h.looked = nil // a refused bundle's key may be trusted now
	}
	return newer, nil
}

// PublisherKeys returns the keys that the host trusts: none if they cannot be read.
func (h *Executor) PublisherKeys() *wire.PublisherKeys {
	ring, _ := h.bundles.Keyring() // the self-check reports the error
	return wire.KeysOf(ring)
}

// Inspect returns what the host shows, and the step that the daemon would take from a journal. It changes nothing.
func (h *Executor) Inspect(ctx context.Context, j converge.Journal, ceiling fleet.Mode) (converge.Observed, time.Duration, converge.Action) {
	daemon := *h
	daemon.ceiling, daemon.byHand = ceiling, false
	daemon.log = slog.New(slog.DiscardHandler) // it is all in what is returned
	daemon.Journal.State = j
	daemon.lookAround(ctx)
	o, now := daemon.Observe(j)
	return o, now, settled(j, o, now)
}

// settled is where the host stands after the notes that the agent would make
// of what it sees.
func settled(j converge.Journal, o converge.Observed, now time.Duration) converge.Action {
	for {
		a := converge.Next(nil, j, o, now)
		if a.Kind != converge.Note {
			return a
		}
		next, err := j.Fold(a.Record)
		if err != nil {
			return converge.Action{Kind: converge.Wait, Phase: wire.PhaseWaiting, Reason: err.Error()}
		}
		j = next
	}
}
