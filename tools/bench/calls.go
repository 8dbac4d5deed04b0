package main

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/afloat-project/afloat/internal/lab"
)

// callPatch changes one error number of getpriority. The result of a call shows which version ran,
// and both versions do the same work.
//
//go:embed testdata/calls/getpriority.patch
var callPatch []byte

const qemu = "qemu-system-x86_64"

// countingQEMU starts QEMU with a clock that advances by one nanosecond per instruction. The guest's
// time stamp counter then runs at 1 GHz, whatever the lab has measured on this machine.
const countingQEMU = `#!/bin/bash
shopt -s extglob
exec "$BENCH_QEMU" "${@/tsc_early_khz=+([0-9])/tsc_early_khz=1000000}" -icount shift=0
`

// calls counts the instructions of a system call before a live patch of its function, with it, and after its revert.
func (b *bench) calls(ctx context.Context) error {
	program, err := lab.Lookup(qemu)
	if err != nil {
		return err
	}
	patch := b.file("getpriority.patch")
	if err := errors.Join(os.WriteFile(patch, callPatch, 0o644), os.WriteFile(b.file(qemu), []byte(countingQEMU), 0o755)); err != nil {
		return err
	}
	if _, err := b.afloat(ctx, nil, b.buildArgs(&subject{files: []string{patch}})...); err != nil {
		return err
	}
	return b.withGuest(ctx, []string{"BENCH_QEMU=" + program, "PATH=" + b.Dir + ":" + os.Getenv("PATH")}, func(_ *lab.Lab, h *lab.Host) error {
		for to, from := range map[string]string{"/tmp/applier": filepath.Join(b.Bin, "bench-applier"), "/tmp/bench.afloat": b.file("bench.afloat")} {
			content, err := os.ReadFile(from)
			if err != nil {
				return err
			}
			if err := h.Put(ctx, to, 0o755, content); err != nil {
				return err
			}
		}
		if err := h.StopAgent(ctx); err != nil {
			return err
		}
		return b.countCalls(ctx, h)
	})
}

func (b *bench) countCalls(ctx context.Context, h *lab.Host) error {
	type step struct {
		name, command string
		errno         syscall.Errno
	}
	round := []step{{"patched", "afloat-agent apply --bundle /tmp/bench.afloat", syscall.ERANGE}, {"reverted", "afloat-agent revert", syscall.EINVAL}}
	counts := map[string][]float64{}
	var controls []float64
	for _, s := range append([]step{{"unpatched", "true", syscall.EINVAL}}, slices.Repeat(round, b.Rounds)...) {
		out, err := h.Script(ctx, s.command+" >&2 && /tmp/applier calls")
		if err != nil {
			return err
		}
		var count, control float64
		var errno syscall.Errno
		if _, err := fmt.Sscan(out, &count, &errno, &control); err != nil {
			return fmt.Errorf("read the counts %q: %w", out, err)
		}
		if errno != s.errno {
			return fmt.Errorf("the %s call returned error %d, expected %d", s.name, int(errno), int(s.errno))
		}
		b.say("%s: %.2f instructions per call; %.2f for a call that is never patched", s.name, count, control)
		counts[s.name], controls = append(counts[s.name], count), append(controls, control)
	}
	if slices.Min(controls) < 1 || slices.Max(controls)-slices.Min(controls) > 0.5 {
		return fmt.Errorf("the guest's clock does not count instructions: the same call took %.2f", controls)
	}
	for _, name := range []string{"unpatched", "patched", "reverted"} {
		b.emit("call_"+name, median(counts[name]), "instructions")
	}
	b.emit("call_overhead", median(counts["patched"])-median(counts["unpatched"]), "instructions")
	return nil
}
