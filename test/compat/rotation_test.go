package compat

import (
	"crypto/ed25519"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/builder/signer"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/test/compat/compattest"
)

func TestKeyHistory(t *testing.T) {
	list := fixture(t, "key-history-1/withdrawals")
	listed, err := bundle.Keyring{Pinned: []ed25519.PublicKey{publicKey}}.With(bundle.WithdrawalsHistory(list))
	check(t, err)
	_, next, err := bundle.OpenWithdrawals(list, listed.Current())
	check(t, err)
	own, err := signer.Keyring("testdata/key-history-1/next", next)
	check(t, err)
	stored, err := disk.Bundles{Histories: "testdata/key-history-1/key-histories"}.Keyring()
	check(t, err)
	for _, ring := range []bundle.Keyring{listed, own, stored} {
		compattest.Whole(t, fixture(t, "key-history-1/key-histories"), ring.Histories)
		if !ring.Retired(publicKey) {
			t.Error("the first key is not retired")
		}
	}
}

// TestKeyRotationAndReleasedAgents rotates the key of a host whose agent predates rotations, and then upgrades the agent.
func TestKeyRotationAndReleasedAgents(t *testing.T) {
	if testing.Short() {
		t.Skip("builds earlier versions")
	}
	for _, release := range releases[:slices.Index(releases, firstWithRotation)] {
		t.Run(release, func(t *testing.T) {
			w := newWorld(t, today(t))
			w.agent = built(t, release)
			w.serve()
			w.join()
			w.afloat("publisher", "rotate", "--key", "pub", "--new-key", "next", "-o", "list")
			w.afloat("bundle", "add", "list")
			w.publish("old")
			w.afloat("rollout", "start", "policy.yaml")
			w.until("the old key's bundle", func() bool { out, _ := w.try("rollout", "list"); return strings.Contains(out, "complete") })

			w.write("pub", w.read("next"))
			w.publish("new")
			plan, err := w.try("rollout", "plan", "policy.yaml")
			if err == nil || !strings.Contains(plan, "h1") || !strings.Contains(plan, "too old to accept the rotated publisher key") {
				t.Errorf("plan does not name the old agent: %v\n%s", err, plan)
			}
			if plan, _ := w.try("rollout", "plan", "policy.yaml", "-o", "json"); !strings.Contains(plan, `"agent-too-old"`) {
				t.Errorf("the plan has no reason code:\n%s", plan)
			}
			if live := w.live(); live != "old" {
				t.Errorf("the host runs %q", live)
			}

			w.kill()
			w.agent = today(t)
			w.start()
			w.until("the upgraded agent to accept the key", func() bool { _, err := w.try("rollout", "plan", "policy.yaml"); return err == nil })
			w.afloat("rollout", "start", "policy.yaml")
			w.until("the new key's bundle", func() bool { return w.live() == "new" })
		})
	}
}
