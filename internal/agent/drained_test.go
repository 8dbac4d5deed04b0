package agent_test

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/agent/executor"
	"github.com/afloat-project/afloat/internal/host/drain"
	"github.com/afloat-project/afloat/internal/host/probe"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// hostChecks lets a struct embed Checks, which has a method of its own name.
type hostChecks = executor.Checks

// drainSpy counts the expensive calls that an agent makes once its drain has begun.
type drainSpy struct {
	executor.Rotation
	executor.Boots
	hostChecks
	during           func() // runs in the drain
	failingProbe     bool
	draining         atomic.Bool
	packages         atomic.Int32
	prepares, probes atomic.Int32
}

func (s *drainSpy) Leave(ctx context.Context) error {
	if !s.draining.Swap(true) && s.during != nil {
		s.during()
	}
	return s.Rotation.Leave(ctx)
}

func (s *drainSpy) Prepare(ctx context.Context, name string, running kernel.ID) (string, error) {
	if s.draining.Load() {
		s.prepares.Add(1)
	}
	return s.Boots.Prepare(ctx, name, running)
}

func (s *drainSpy) Probe(context.Context, string, bool) ([]probe.Result, error) {
	if s.draining.Load() {
		s.probes.Add(1)
	} else if s.failingProbe {
		return []probe.Result{{Name: "TCP", Failed: "refused"}}, nil
	}
	return []probe.Result{{Name: "TCP"}}, nil
}

// State has a mount that appears in the drain.
func (s *drainSpy) State(context.Context) (probe.State, error) {
	if s.draining.Load() {
		return probe.State{Mounts: []string{"/new"}}, nil
	}
	return probe.State{}, nil
}

func (s *drainSpy) PackageStamp() string { return strconv.Itoa(int(s.packages.Load())) }

// orderSpiedReboot starts a host that setUp has changed, and orders it to reboot.
func orderSpiedReboot(t *testing.T, setUp func(*testHost, *drainSpy)) (*testHost, *drainSpy) {
	h := joined(t, startServer(t), newPublisher(t))
	s := &drainSpy{Rotation: drain.New(h.folder.Config, h.folder.State), Boots: agenttest.Boots{Kernel: h.kernel}, hostChecks: agenttest.Checks{Kernel: h.kernel}}
	h.adjust = func(o *agent.Options) { o.Rotation, o.Boots, o.Checks = s, s, s }
	setUp(h, s)
	h.start()
	h.allow("r1")
	h.rebootInto(1, otherKernel)
	return h, s
}

func TestDrainedHostRepeatsOnlyWhatCanHaveChanged(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		setUp            func(*testHost, *drainSpy)
		prepares, probes int32
	}{
		"nothing changes":        {setUp: func(*testHost, *drainSpy) {}},
		"a package is installed": {setUp: func(_ *testHost, s *drainSpy) { s.during = func() { s.packages.Add(1) } }, prepares: 1},
		"a probe failed before":  {setUp: func(_ *testHost, s *drainSpy) { s.failingProbe = true }, probes: 1},
		"the host has its own probes": {probes: 1, setUp: func(h *testHost, _ *drainSpy) {
			dir := filepath.Join(h.folder.Config, "probes.d")
			must(h.t, os.MkdirAll(dir, 0o755))
			must(h.t, os.WriteFile(filepath.Join(dir, "own"), []byte("#!/bin/sh\n"), 0o755))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			h, s := orderSpiedReboot(t, tc.setUp)
			h.server.wait(h.id, "that it reboots", func(r wire.Report) bool { return r.Phase == wire.PhasePerforming })
			h.awaitShutdown()
			if prepares, probes := s.prepares.Load(), s.probes.Load(); prepares != tc.prepares || probes != tc.probes {
				t.Errorf("the drained host prepared the kernel %d times and probed %d times, want %d and %d", prepares, probes, tc.prepares, tc.probes)
			}
			const want = `{"mounts":["/new"],"probes":[{"name":"TCP","ms":0,"least_ms":0}]}`
			baseline, err := os.ReadFile(filepath.Join(h.folder.State, "before-reboot.json"))
			if got := strings.TrimSpace(string(baseline)); err != nil || got != want {
				t.Errorf("the baseline is %s (%v), want %s", got, err, want)
			}
		})
	}
}

func TestObstacleFromTheDrainPreventsTheReboot(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		raise func(*agenttest.Kernel, string) error
		phase wire.Phase
	}{
		"the initrd is gone": {func(k *agenttest.Kernel, why string) error { return agenttest.Boots{Kernel: k}.Obstruct(why) }, wire.PhaseRefused},
		"a user logged in":   {func(k *agenttest.Kernel, why string) error { return agenttest.Checks{Kernel: k}.Object(why) }, wire.PhaseDraining},
	} {
		t.Run(name, func(t *testing.T) {
			h, _ := orderSpiedReboot(t, func(h *testHost, s *drainSpy) {
				s.during = func() {
					if err := tc.raise(h.kernel, name); err != nil {
						t.Error(err)
					}
				}
			})
			h.wait(tc.phase, 1, name)
			if going := h.kernel.Going(t.Context()); going != "" {
				t.Errorf("the host is going down: %s", going)
			}
		})
	}
}
