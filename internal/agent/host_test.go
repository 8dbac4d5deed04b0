package agent_test

import (
	"context"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/executor"
	"github.com/afloat-project/afloat/internal/host/modprobe"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// testHost is a host with a pretended kernel.
type testHost struct {
	t      *testing.T
	server *testServer
	pub    publisher
	folder agent.Folder
	kernel *agenttest.Kernel
	id     fleet.HostID
	limits converge.Limits
	boots  executor.Boots // nil: its agent cannot reboot it
	units  executor.Units // nil: nor restart its units
	// modules are nil where it cannot exchange those either.
	modprobe *modprobe.Host
	modules  func(agent.Folder) executor.Modules
	adjust   func(*agent.Options) // may be nil
	stop     func()
}

// joined enrols a host; its agent does not run yet.
func joined(t *testing.T, s *testServer, pub publisher) *testHost {
	t.Helper()
	dir := t.TempDir()
	h := &testHost{
		t: t, server: s, pub: pub, folder: agent.Folder{State: filepath.Join(dir, "state"), Config: filepath.Join(dir, "etc")},
		limits: converge.Limits{Stall: 300 * time.Millisecond, Proven: 200 * time.Millisecond},
		stop:   func() {},
	}
	var err error
	h.kernel, err = agenttest.NewKernel(filepath.Join(dir, "kernel"))
	must(t, err)
	id, err := agent.Join(t.Context(), agent.JoinOptions{
		Folder: h.folder, Server: s.url, Token: s.token(), PublisherKey: pub.path,
		Settings: agent.Settings{Name: "web1", Labels: fleet.Labels{"zone": "a"}, Ceiling: fleet.ModeAct},
	})
	must(t, err)
	h.id = id.Host
	t.Cleanup(func() { h.stop() })
	return h
}

func (h *testHost) options() agent.Options {
	return agent.Options{
		Folder: h.folder, Kernel: h.kernel, Machine: h.kernel, Crash: h.kernel, Checks: agenttest.Checks{Kernel: h.kernel},
		Drivers:      executor.Drivers{Boots: h.boots, Units: h.units, Modules: h.modules, Modprobe: h.modprobe},
		VerifyWithin: 500 * time.Millisecond, Version: "test", Limits: h.limits,
		Log: slog.New(slog.NewTextHandler(h.t.Output(), &slog.HandlerOptions{Level: slog.LevelDebug})),
		Timing: agent.Timing{Orders: 2 * time.Second, Beat: 100 * time.Millisecond, Look: 50 * time.Millisecond, Ack: time.Second,
			Reconnect: 10 * time.Second},
	}
}

// start runs the agent until stop.
func (h *testHost) start() {
	h.t.Helper()
	h.server.mark(h.id)
	o := h.options()
	if h.adjust != nil {
		h.adjust(&o)
	}
	a, err := agent.New(o)
	must(h.t, err)
	ctx, cancel := context.WithCancel(context.Background())
	var run sync.WaitGroup
	run.Go(func() {
		if err := a.Run(ctx); err != nil {
			h.t.Error(err)
		}
	})
	h.stop = func() { cancel(); run.Wait(); h.stop = func() {} }
}

// bundle seals one live patch.
func (h *testHost) bundle(m agenttest.Module, change ...func(*bundle.Manifest)) []byte {
	h.t.Helper()
	manifest := bundle.Manifest{
		Kind: bundle.KindLive, Name: strings.ReplaceAll(m.Name, "_", "-"), Module: m.Name, Kernel: agenttest.DefaultID(), Replace: true,
	}
	for _, f := range change {
		f(&manifest)
	}
	file, err := bundle.Seal(h.pub.key, manifest, m.Bytes())
	must(h.t, err)
	return file
}

// hasModules compares what the kernel has, oldest first.
func (h *testHost) hasModules(want ...string) {
	h.t.Helper()
	modules, err := h.kernel.Modules()
	must(h.t, err)
	var got []string
	for _, m := range modules {
		got = append(got, m.Name)
	}
	if !slices.Equal(got, want) {
		h.t.Errorf("modules are %v, want %v", got, want)
	}
}

func (h *testHost) desired(generation uint64, live bundle.Digest) wire.Desired {
	return wire.Desired{Host: h.id, Epoch: 1, Generation: generation, Rollout: "r1", Live: live, Mode: fleet.ModeAct}
}

func (h *testHost) allow(rollout string) {
	h.server.permit(h.id, wire.Permit{Rollout: rollout, Epoch: 1, Seq: 1, TTL: time.Minute})
}

func (h *testHost) wait(phase wire.Phase, generation uint64, reason string) wire.Report {
	h.t.Helper()
	return h.server.wait(h.id, string(phase)+" "+reason, func(r wire.Report) bool {
		return r.Phase == phase && r.Generation == generation && strings.Contains(r.Reason, reason)
	})
}

func (h *testHost) loads() int {
	h.t.Helper()
	loads, err := h.kernel.Loads()
	must(h.t, err)
	n := 0
	for _, l := range loads {
		if l.Errno == 0 {
			n++
		}
	}
	return n
}
