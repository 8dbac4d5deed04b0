package agent_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"
	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/base/scratchtest"
	"github.com/afloat-project/afloat/internal/host/livepatch"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestMain(m *testing.M) {
	agenttest.Main()
	scratchtest.InMemory()
	goleak.VerifyTestMain(m)
}

func TestAppliesProvesReplacesAndReverts(t *testing.T) {
	t.Parallel()
	h := joined(t, startServer(t), newPublisher(t))
	h.start()
	one := h.server.publish(h.bundle(agenttest.Module{Name: "one", Transition: 30 * time.Millisecond}))
	two := h.server.publish(h.bundle(agenttest.Module{Name: "two", Transition: 30 * time.Millisecond}))
	h.server.order(h.desired(1, one))
	h.wait(wire.PhaseWaiting, 1, "waiting for the server's permission to start rollout r1")
	if h.loads() != 0 {
		t.Fatal("loaded without a permit")
	}
	h.allow("r1")
	r := h.wait(wire.PhaseApplied, 1, "patch is active and stable")
	if r.ApplyMS < 30 || r.Name != "web1" || r.Labels["zone"] != "a" || r.Mode != fleet.ModeAct {
		t.Errorf("report is %+v", r)
	}
	h.server.order(h.desired(2, two))
	h.wait(wire.PhaseApplied, 2, "patch is active and stable")
	h.hasModules("one", "two")
	h.server.order(h.desired(3, one)) // a revert to the one before
	h.wait(wire.PhaseApplied, 3, "patch is active and stable")
	h.server.order(h.desired(4, ""))
	r = h.wait(wire.PhaseReverted, 4, "")
	if len(r.Live) != 0 || h.loads() != 3 {
		t.Errorf("live %v after %d loads", r.Live, h.loads())
	}
	h.hasModules("one", "two", "o_2") // each stays, so that one came back under another name
	if r.RetiredBytes != 3*agenttest.ModuleSize {
		t.Errorf("%d bytes are reported", r.RetiredBytes)
	}
}

// TestBackWithAGap goes up in one step, and back by taking the newer live patch
// off first, under one permit that is not renewed in between.
func TestBackWithAGap(t *testing.T) {
	t.Parallel()
	h := joined(t, startServer(t), newPublisher(t))
	h.start()
	publish := func(name string, version uint32) bundle.Digest {
		return h.server.publish(h.bundle(agenttest.Module{Name: name, Transition: 30 * time.Millisecond, States: map[uint64]uint32{7: version}},
			func(m *bundle.Manifest) { m.States = []bundle.State{{ID: 7, Version: version}} }))
	}
	one, two := publish("one", 1), publish("two", 2)
	h.allow("r1")
	h.server.order(h.desired(1, one))
	h.wait(wire.PhaseApplied, 1, "patch is active and stable")
	h.server.order(h.desired(2, two))
	if r := h.wait(wire.PhaseApplied, 2, "patch is active and stable"); r.UnpatchedMS != 0 {
		t.Errorf("unpatched for %d ms on the way up", r.UnpatchedMS)
	}
	h.server.order(h.desired(3, one))
	r := h.wait(wire.PhaseApplied, 3, "patch is active and stable; the host was unpatched for")
	if r.UnpatchedMS < 60 || len(r.Live) != 1 || r.Live[0].Bundle != one {
		t.Errorf("report is %+v, want two transitions of 30 ms without a live patch", r)
	}
	loads, err := h.kernel.Loads()
	must(t, err)
	for _, l := range loads {
		if l.Errno != 0 {
			t.Errorf("the kernel was asked for %s, which it refuses: %v", l.Module, l.Errno)
		}
	}
}

func TestObserveAndStopHoldStill(t *testing.T) {
	t.Parallel()
	h := joined(t, startServer(t), newPublisher(t))
	h.start()
	h.allow("r1")
	d := h.desired(1, h.server.publish(h.bundle(agenttest.Module{Name: "one"})))
	d.Mode = fleet.ModeObserve
	h.server.order(d)
	h.wait(wire.PhaseWaiting, 1, "observe mode")
	stop := filepath.Join(h.folder.Config, "stop")
	must(t, os.WriteFile(stop, nil, 0o644))
	h.server.order(h.desired(2, d.Live))
	if r := h.wait(wire.PhaseWaiting, 2, "stop file"); !r.Stopped {
		t.Error("not reported as stopped")
	}
	if h.loads() != 0 {
		t.Error("it acted")
	}
	must(t, os.Remove(stop))
	h.wait(wire.PhaseApplied, 2, "")
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	pub := newPublisher(t)
	for _, tc := range []struct {
		name   string
		offer  func(*testHost) bundle.Digest
		reason string
	}{
		{"no bundle at all", func(*testHost) bundle.Digest { return s.publish([]byte("hello")) }, "bundle is damaged"},
		{"unknown signer", func(h *testHost) bundle.Digest {
			h.pub = newPublisher(t)
			return s.publish(h.bundle(agenttest.Module{Name: "one"}))
		}, "not signed by a trusted publisher"},
		{"other kernel", func(h *testHost) bundle.Digest {
			return s.publish(h.bundle(agenttest.Module{Name: "one"}, func(m *bundle.Manifest) { m.Kernel.Release = "6.1.0-55-cloud-amd64" }))
		}, "built for another kernel: release"},
		{"foreign live patch", func(h *testHost) bundle.Digest {
			must(t, h.kernel.AddForeign("kpatch_site"))
			return s.publish(h.bundle(agenttest.Module{Name: "one"}))
		}, "live patch kpatch_site"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			h := joined(t, s, pub)
			d := tc.offer(h)
			h.allow("r1")
			h.server.order(h.desired(1, d))
			h.start()
			told := h.wait(wire.PhaseRefused, 1, tc.reason).Refusals
			if len(told) != 1 || told[0].What != "bundle" || told[0].Digest != d || !strings.Contains(told[0].Reason, tc.reason) {
				t.Errorf("the refusals are %+v", told)
			}
			s.wait(h.id, "no refusals once acknowledged", func(r wire.Report) bool { return len(r.Refusals) == 0 })
			if h.loads() != 0 {
				t.Error("loaded")
			}
		})
	}
}

// TestAnothersFaultIsNotTheHosts: what a server or a proxy gives in a bundle's
// place, and what a disk has made of it, is asked for again. The host has neither
// refused its order nor failed.
func TestAnothersFaultIsNotTheHosts(t *testing.T) {
	t.Parallel()
	h := joined(t, startServer(t), newPublisher(t))
	h.allow("r1")
	whole := h.bundle(agenttest.Module{Name: "one"})
	one := h.server.publish(whole)
	h.server.locked(func() { h.server.bundles[one] = whole[:len(whole)-1] })
	h.server.order(h.desired(1, one))
	h.start()
	if r := h.wait(wire.PhaseWaiting, 1, "bundle digest mismatch"); len(r.Refusals) > 0 {
		t.Errorf("refused: %+v", r.Refusals)
	}
	h.stop()
	h.server.publish(whole)
	h.start() // forgets when to ask again
	h.wait(wire.PhaseApplied, 1, "patch is active and stable")
	h.stop()
	must(t, os.WriteFile(filepath.Join(h.folder.State, "bundles", one.Hex()), whole[1:], 0o600))
	must(t, h.kernel.Shutdown())
	must(t, h.kernel.Reboot())
	h.start()
	h.server.wait(h.id, "the live patch in the next boot", func(r wire.Report) bool { return r.Boot == "boot-2" && r.Phase == wire.PhaseApplied })
}

// TestRefusesWhatItCannotDo: this agent loads live patches and nothing else; it
// says so, and does not pass over what it is ordered beside them.
func TestRefusesWhatItCannotDo(t *testing.T) {
	t.Parallel()
	h := joined(t, startServer(t), newPublisher(t))
	h.start()
	one := h.server.publish(h.bundle(agenttest.Module{Name: "one"}))
	h.allow("r1")
	for n, tc := range []struct {
		order  wire.Desired
		reason string
	}{
		{wire.Desired{Action: wire.ActionReboot, Nonce: "n1", Kernel: "6.1.0-56-amd64"}, "cannot reboot the host into 6.1.0-56-amd64: the action is not enabled on this host"},
		{wire.Desired{Action: wire.ActionReplace, Nonce: "n2", Replace: "image-2"}, "cannot replace the host with image-2"},
		{wire.Desired{Action: wire.ActionModule, Nonce: "n3", Module: "child"}, "cannot swap in module child"},
		{wire.Desired{Action: wire.ActionRestart, Nonce: "n4", Restart: "web.service"}, "cannot restart web.service"},
		{wire.Desired{Out: true}, "cannot drain the host"},
	} {
		d := h.desired(uint64(n+1), one)
		d.Action, d.Nonce, d.Out = tc.order.Action, tc.order.Nonce, tc.order.Out
		d.Kernel, d.Replace, d.Module, d.Restart = tc.order.Kernel, tc.order.Replace, tc.order.Module, tc.order.Restart
		h.server.order(d)
		r := h.wait(wire.PhaseRefused, d.Generation, tc.reason)
		if len(r.Abilities) > 0 || r.Nonce != "" || r.Out || h.loads() != 0 {
			t.Errorf("%s: abilities %v, nonce %q, out %v, %d loads", tc.reason, r.Abilities, r.Nonce, r.Out, h.loads())
		}
		if len(r.Refusals) == 0 || !strings.Contains(r.Refusals[len(r.Refusals)-1].Reason, tc.reason) {
			t.Errorf("%s: not among the refusals: %+v", tc.reason, r.Refusals)
		}
	}
	h.server.order(h.desired(9, one))
	h.wait(wire.PhaseApplied, 9, "")
}

func TestReplayedAndForgedOrdersAreRefused(t *testing.T) {
	t.Parallel()
	h := joined(t, startServer(t), newPublisher(t))
	h.start()
	h.allow("r1")
	one := h.server.publish(h.bundle(agenttest.Module{Name: "one"}))
	d := h.desired(1, one)
	d.Version = wire.Version
	replay, err := wire.Sign(h.server.identity.OrdersKey(), wire.ContextDesired, d)
	must(t, err)
	h.server.send(h.id, replay)
	h.wait(wire.PhaseApplied, 1, "")
	h.server.order(h.desired(2, ""))
	h.wait(wire.PhaseReverted, 2, "")

	refused := func(what string, s wire.Signed) {
		t.Helper()
		h.server.send(h.id, s)
		h.server.wait(h.id, what, func(r wire.Report) bool {
			return len(r.Refusals) == 1 && r.Refusals[0].What == "desired" && strings.Contains(r.Refusals[0].Reason, what)
		})
	}
	refused("generation 1, but the host has accepted generation 2", replay)
	old := h.desired(9, one)
	old.Version, old.Epoch = wire.Version, 0
	signed, err := wire.Sign(h.server.identity.OrdersKey(), wire.ContextDesired, old)
	must(t, err)
	refused("epoch 0, but the host has accepted epoch 1", signed)
	signed, err = wire.Sign(newPublisher(t).key, wire.ContextDesired, d)
	must(t, err)
	refused("invalid signature", signed)
	if h.loads() != 1 {
		t.Errorf("%d loads", h.loads())
	}
}

func TestLapsedPermitStartsNothing(t *testing.T) {
	t.Parallel()
	h := joined(t, startServer(t), newPublisher(t))
	h.start()
	h.server.permit(h.id, wire.Permit{Rollout: "r1", Epoch: 1, Seq: 1, TTL: time.Nanosecond})
	h.server.order(h.desired(1, h.server.publish(h.bundle(agenttest.Module{Name: "one"}))))
	h.wait(wire.PhaseWaiting, 1, "the last one expired")
	h.server.permit(h.id, wire.Permit{Rollout: "r1", Epoch: 1, Seq: 2, TTL: time.Minute})
	h.wait(wire.PhaseApplied, 1, "")
}

func TestStalledTransitionIsReversedAndNamed(t *testing.T) {
	t.Parallel()
	h := joined(t, startServer(t), newPublisher(t))
	h.start()
	h.allow("r1")
	one := h.server.publish(h.bundle(agenttest.Module{Name: "one"}))
	h.server.order(h.desired(1, one))
	h.wait(wire.PhaseApplied, 1, "")
	stuck := h.server.publish(h.bundle(agenttest.Module{Name: "two", Stall: []livepatch.Task{{PID: 42, Comm: "stuck-thread"}}}))
	h.server.order(h.desired(2, stuck))
	r := h.wait(wire.PhaseFailed, 2, "blocked by stuck-thread (pid 42)")
	if len(r.Live) != 1 || r.Live[0].Name != "one" || !r.Live[0].Enabled {
		t.Errorf("live is %+v, want the one before", r.Live)
	}
	h.hasModules("one", "two")
}

func TestKernelRefusalFailsOnce(t *testing.T) {
	t.Parallel()
	h := joined(t, startServer(t), newPublisher(t))
	h.start()
	h.allow("r1")
	h.server.order(h.desired(1, h.server.publish(h.bundle(agenttest.Module{Name: "one", Errno: unix.ENOEXEC}))))
	h.wait(wire.PhaseFailed, 1, "invalid module format")
	loads, err := h.kernel.Loads()
	if err != nil || len(loads) != 1 {
		t.Errorf("loads %v, %v", loads, err)
	}
}

func TestAfterABoot(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	pub := newPublisher(t)
	t.Run("proven re-applies without the server", func(t *testing.T) {
		h := joined(t, s, pub)
		h.start()
		h.allow("r1")
		h.server.order(h.desired(1, s.publish(h.bundle(agenttest.Module{Name: "one"}))))
		h.wait(wire.PhaseApplied, 1, "patch is active and stable")
		h.stop()
		must(t, h.kernel.Reboot())
		s.locked(func() { delete(s.desired, h.id) }) // the server says nothing
		h.start()
		r := s.wait(h.id, "applied in boot-2", func(r wire.Report) bool {
			return r.Boot == "boot-2" && r.Phase == wire.PhaseApplied
		})
		if len(r.Crashes) != 1 || r.Crashes[0].Kind != wire.CrashUnorderedBoot || r.Crashes[0].Boot != "boot-1" {
			t.Errorf("crashes are %+v", r.Crashes)
		}
	})
	// unproven is a host that runs a live patch which is not proven yet.
	unproven := func(t *testing.T) (*testHost, bundle.Digest) {
		h := joined(t, s, pub)
		h.limits.Proven = time.Hour
		h.start()
		h.allow("r1")
		one := s.publish(h.bundle(agenttest.Module{Name: "one"}))
		h.server.order(h.desired(1, one))
		h.wait(wire.PhaseApplied, 1, "watching for crashes")
		return h, one
	}
	t.Run("unproven after a panic is not loaded again", func(t *testing.T) {
		h, one := unproven(t)
		h.stop()
		must(t, h.kernel.Panic("Kernel panic - not syncing"))
		h.start()
		r := s.wait(h.id, "failed in boot-2", func(r wire.Report) bool {
			return r.Boot == "boot-2" && r.Phase == wire.PhaseFailed
		})
		if len(r.Crashes) != 1 || r.Crashes[0].Live != one || r.Crashes[0].Kind != wire.CrashPanic || h.loads() != 1 {
			t.Errorf("crashes %+v, %d loads", r.Crashes, h.loads())
		}
		h.server.order(h.desired(2, one)) // a higher generation may try again
		h.wait(wire.PhaseApplied, 2, "")
	})
	t.Run("what was proven before another came stays so when it is back", func(t *testing.T) {
		h := joined(t, s, pub)
		h.start()
		h.allow("r1")
		one, two := s.publish(h.bundle(agenttest.Module{Name: "one"})), s.publish(h.bundle(agenttest.Module{Name: "two"}))
		h.server.order(h.desired(1, one))
		h.wait(wire.PhaseApplied, 1, "patch is active and stable")
		h.server.order(h.desired(2, two))
		h.wait(wire.PhaseApplied, 2, "patch is active and stable")
		h.stop()
		h.limits.Proven = time.Hour
		h.start()
		h.server.order(h.desired(3, one))
		if r := h.wait(wire.PhaseApplied, 3, "was stable on this host before"); !r.Live[0].Proven {
			t.Errorf("live is %+v", r.Live)
		}
		h.stop()
		must(t, h.kernel.Panic("Kernel panic - not syncing: somebody else's"))
		h.start()
		s.wait(h.id, "applied in boot-2", func(r wire.Report) bool {
			return r.Boot == "boot-2" && r.Phase == wire.PhaseApplied && r.Live[0].Bundle == one
		})
	})
	t.Run("unproven after a power cut is loaded once more", func(t *testing.T) {
		h, _ := unproven(t)
		h.stop()
		must(t, h.kernel.Reboot())
		h.start()
		s.wait(h.id, "waiting in boot-2", func(r wire.Report) bool {
			return r.Boot == "boot-2" && r.Phase == wire.PhaseWaiting && strings.Contains(r.Reason, "loads the patch again")
		})
		h.stop()
		h.limits.Proven = 100 * time.Millisecond
		h.start()
		h.wait(wire.PhaseApplied, 1, "patch is active and stable")
	})
	t.Run("an ordered boot is no crash", func(t *testing.T) {
		for name, down := range map[string]func(*testHost){
			"stopped during shutdown": func(h *testHost) { must(t, h.kernel.Shutdown()); h.stop() },
			"machine was shut down":   func(h *testHost) { h.stop(); must(t, h.kernel.Shutdown()) },
			"":/* marked by a command */ func(h *testHost) { h.stop(); must(t, agent.NewLocal(h.options()).MarkShutdown(t.Context())) },
		} {
			h, _ := unproven(t)
			down(h)
			must(t, h.kernel.Reboot())
			h.start()
			r := s.wait(h.id, "applied in boot-2", func(r wire.Report) bool {
				return r.Boot == "boot-2" && r.Phase == wire.PhaseApplied
			})
			if len(r.Crashes) != 0 || !strings.HasPrefix(r.LastBoot, "clean shutdown: ") || !strings.Contains(r.LastBoot, name) {
				t.Errorf("%s: last boot ended %q, crashes are %+v", name, r.LastBoot, r.Crashes)
			}
		}
	})
	t.Run("a load that takes the host down is not repeated", func(t *testing.T) {
		h := joined(t, s, pub)
		h.start()
		h.allow("r1")
		h.server.order(h.desired(1, s.publish(h.bundle(agenttest.Module{Name: "one", Crash: true}))))
		s.wait(h.id, "failed in boot-2", func(r wire.Report) bool {
			return r.Boot == "boot-2" && r.Phase == wire.PhaseFailed && len(r.Crashes) == 1
		})
		if h.loads() != 1 {
			t.Errorf("%d loads", h.loads())
		}
	})
}

func TestOopsIsReportedAgainstWhatWasLoaded(t *testing.T) {
	t.Parallel()
	h := joined(t, startServer(t), newPublisher(t))
	h.start()
	h.allow("r1")
	one := h.server.publish(h.bundle(agenttest.Module{Name: "one"}))
	h.server.order(h.desired(1, one))
	h.wait(wire.PhaseApplied, 1, "")
	must(t, h.kernel.Oops("BUG: kernel NULL pointer dereference, address: 0000000000000000\nRIP: 0010:bad_func+0x1/0x10 [one]\n---[ end trace 0000000000000000 ]---"))
	r := h.server.wait(h.id, "an oops", func(r wire.Report) bool { return len(r.Crashes) == 1 })
	if c := r.Crashes[0]; c.Kind != wire.CrashOops || c.Live != one || c.Signature == "" || !strings.Contains(c.Text, "bad_func") {
		t.Errorf("crash is %+v", c)
	}
}
