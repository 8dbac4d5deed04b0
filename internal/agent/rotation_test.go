package agent_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// rotate gives the host's publisher a new key.
func (h *testHost) rotate(history bundle.KeyHistory) bundle.KeyHistory {
	h.t.Helper()
	next := newPublisher(h.t)
	history, err := history.Rotate(h.pub.key, next.key)
	must(h.t, err)
	h.pub = next
	return history
}

// announce sends a list, and waits until the host has accepted it.
func (h *testHost) announce(w bundle.Withdrawals) {
	h.t.Helper()
	h.list(w)
	h.server.wait(h.id, "the key history", func(r wire.Report) bool {
		return r.PublisherKeys != nil && slices.Contains(r.PublisherKeys.Histories, w.Keys.ID())
	})
}

func TestRetirementStrandsNoPatch(t *testing.T) {
	t.Parallel()
	h := joined(t, startServer(t), newPublisher(t))
	h.start()
	h.allow("r1")
	publish := func(name string) bundle.Digest { return h.server.publish(h.bundle(agenttest.Module{Name: name})) }
	previous, running, unseen := publish("previous"), publish("running"), publish("unseen")
	for i, d := range []bundle.Digest{previous, running} {
		h.server.order(h.desired(uint64(i+1), d))
		h.wait(wire.PhaseApplied, uint64(i+1), "patch is active and stable")
	}
	h.stop() // offline during two rotations and the retirement
	history := h.rotate(h.rotate(bundle.KeyHistory{}))
	history, err := history.Retire(h.pub.key)
	must(t, err)
	h.start()
	h.announce(bundle.Withdrawals{Counter: 1, Keys: history})

	h.stop()
	must(t, h.kernel.Reboot())
	h.start()
	h.server.wait(h.id, "the patch after a boot", func(r wire.Report) bool {
		return r.Boot == "boot-2" && r.Phase == wire.PhaseApplied && r.Live[0].Bundle == running
	})
	h.server.order(h.desired(3, previous))
	h.wait(wire.PhaseApplied, 3, "")
	h.server.order(h.desired(4, unseen))
	h.wait(wire.PhaseRefused, 4, "is retired")
	h.server.order(h.desired(5, publish("next")))
	h.wait(wire.PhaseApplied, 5, "")

	must(t, os.RemoveAll(h.folder.Publishers()))
	h.server.order(h.desired(6, publish("unpinned")))
	if r := h.wait(wire.PhaseRefused, 6, "not signed by a trusted publisher"); len(r.PublisherKeys.Trusted) > 0 {
		t.Errorf("without a pinned key the host trusts %v", r.PublisherKeys.Trusted)
	}
}

func TestListOfTheNewKeyReplacesTheOld(t *testing.T) {
	t.Parallel()
	h := joined(t, startServer(t), newPublisher(t))
	h.start()
	h.allow("r1")
	made := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	fix := h.server.publish(h.bundle(agenttest.Module{Name: "fix"}, func(m *bundle.Manifest) { m.Created = made }))
	bad := h.server.publish(h.bundle(agenttest.Module{Name: "bad"}))
	h.server.order(h.desired(1, fix))
	h.wait(wire.PhaseApplied, 1, "patch is active and stable")
	h.list(bundle.Withdrawals{Counter: 1, Resets: 1, Least: []bundle.Least{{Kernel: agenttest.DefaultID().BuildID, Created: made}}})
	h.taken(1)
	h.server.order(h.desired(2, ""))
	h.wait(wire.PhaseRefused, 2, "minimum version")

	h.announce(bundle.Withdrawals{Counter: 2, Resets: 1, Bundles: []bundle.Digest{bad}, Keys: h.rotate(bundle.KeyHistory{})})
	h.server.order(h.desired(3, ""))
	h.wait(wire.PhaseReverted, 3, "")
	h.server.order(h.desired(1, fix))
	h.server.wait(h.id, "an old order to be refused, because the reset is not new", func(r wire.Report) bool {
		return slices.ContainsFunc(r.Refusals, func(f wire.Refusal) bool { return f.What == "desired" })
	})
	h.server.order(h.desired(4, bad))
	h.wait(wire.PhaseRefused, 4, "the publisher has withdrawn it")
}

func TestDamagedKeyHistoriesTrustNothing(t *testing.T) {
	pub := newPublisher(t)
	files := disk.Bundles{Publishers: filepath.Dir(pub.path), Histories: filepath.Join(t.TempDir(), "key-histories")}
	for _, text := range []string{"", `[{"rotations": [], "retired": 3}]`} {
		must(t, os.WriteFile(files.Histories, []byte(text), 0o600))
		if ring, err := files.Keyring(); err == nil || len(ring.Known()) > 0 {
			t.Errorf("%q: %d keys, %v", text, len(ring.Known()), err)
		}
	}
}
