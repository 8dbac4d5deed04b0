package agent_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// checkedService starts an HTTP server that fails while broken reports true, and returns its check.
func checkedService(t *testing.T, broken func() bool) wire.HealthChecks {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if broken() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	t.Cleanup(s.Close)
	return wire.HealthChecks{{Kind: wire.HTTPCheck, Target: s.URL}}
}

func (h *testHost) checkedRestart(checks wire.HealthChecks) wire.Desired {
	d := h.desired(1, "")
	d.Order(wire.ActionRestart, "web.service", "n1")
	d.Checks = checks
	return d
}

func TestPolicyCheckStopsAChangeButNoRevert(t *testing.T) {
	t.Parallel()
	h, units := ableToRestart(t)
	d := h.checkedRestart(checkedService(t, func() bool { return true }))
	h.server.order(d)
	if r := h.wait(wire.PhaseRefused, 1, "status 503"); r.Code != reason.PolicyCheckFailing || r.Out {
		t.Errorf("code %q, drained %v", r.Code, r.Out)
	}
	h.runs(units, 1)
	d.Generation, d.Nonce, d.Reverting = 2, "n2", true
	h.server.order(d)
	h.server.wait(h.id, "the revert", func(r wire.Report) bool { return r.Phase == wire.PhaseApplied && r.Nonce == "n2" && !r.Out })
}

func TestPolicyCheckThatTheDrainFails(t *testing.T) {
	t.Parallel()
	h, units := ableToRestart(t)
	marker, hook := filepath.Join(t.TempDir(), "drained"), filepath.Join(h.folder.Config, "drain.d", "mark")
	must(t, os.MkdirAll(filepath.Dir(hook), 0o755))
	must(t, os.WriteFile(hook, []byte("#!/bin/sh\ntouch "+marker+"\n"), 0o755))
	h.server.order(h.checkedRestart(checkedService(t, func() bool { _, err := os.Stat(marker); return err == nil })))
	h.wait(wire.PhaseRefused, 1, "unhealthy while drained")
	h.server.order(h.desired(2, ""))
	h.server.wait(h.id, "its return", func(r wire.Report) bool { return r.Generation == 2 && !r.Out })
	h.runs(units, 1)
}

func TestPolicyCheckOutlivesOrderAndAgent(t *testing.T) {
	t.Parallel()
	h, units := ableToRestart(t)
	var repaired atomic.Bool
	h.server.order(h.checkedRestart(checkedService(t, func() bool { n, _ := units.Runs(); return n > 1 && !repaired.Load() })))
	h.wait(wire.PhaseFailed, 1, "status 503")
	h.stop()
	h.server.order(h.desired(2, ""))
	h.start()
	h.server.wait(h.id, "that it stays out", func(r wire.Report) bool {
		return r.Generation == 2 && r.Code == reason.OutOfRotation && strings.Contains(r.Reason, "status 503")
	})
	h.stop()
	repaired.Store(true)
	h.start()
	h.server.wait(h.id, "its return", func(r wire.Report) bool { return r.Generation == 2 && !r.Out })
}

func TestPolicyCheckAfterAReboot(t *testing.T) {
	t.Parallel()
	h, loader := ableToReboot(t)
	d := h.desired(1, "")
	d.Order(wire.ActionReboot, otherKernel, "n1")
	d.Checks = checkedService(t, func() bool { id, _ := h.kernel.Kernel(); return id.Release == otherKernel })
	h.server.order(d)
	h.goesDown()
	h.goesDown()
	h.wait(wire.PhaseFailed, 1, "status 503")
	h.isDefault(loader, agenttest.DefaultID().Release)
}

func TestPolicyCheckWatchesALivePatchAcrossARestart(t *testing.T) {
	t.Parallel()
	h := joined(t, startServer(t), newPublisher(t))
	h.limits.Proven = time.Hour
	h.start()
	h.allow("r1")
	var broken atomic.Bool
	d := h.desired(1, h.server.publish(h.bundle(agenttest.Module{Name: "fix"})))
	d.Checks = checkedService(t, broken.Load)
	h.server.order(d)
	h.wait(wire.PhaseApplied, 1, "patch is active")
	h.stop()
	broken.Store(true)
	h.start()
	h.wait(wire.PhaseFailed, 1, "reverted the live patch because a health check failed: check http")
}

func TestPolicyChecksTurnedOff(t *testing.T) {
	t.Parallel()
	h, units := ableToRestart(t)
	h.stop()
	must(t, os.WriteFile(filepath.Join(h.folder.Config, "agent.yaml"), []byte("policy-checks: false\n"), 0o600))
	h.start()
	h.server.order(h.checkedRestart(checkedService(t, func() bool { t.Error("the check ran"); return false })))
	if r := h.wait(wire.PhaseRefused, 1, "turned off"); r.PolicyChecks != wire.ChecksOff {
		t.Errorf("the agent reports %q", r.PolicyChecks)
	}
	h.runs(units, 1)
}
