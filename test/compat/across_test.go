package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
)

// TestRolloutsAcrossUpgrade replaces a release's server while a rollout of each kind that the release has
// is running. Each has three hosts: one is done, one is in the middle of its change and gets today's
// agent, and one still waits and keeps the release's agent. Today's server completes and reverts them.
func TestRolloutsAcrossUpgrade(t *testing.T) {
	if !full() {
		t.Skip("builds earlier releases: make compat runs it")
	}
	for _, release := range releases {
		before := built(t, release)
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, before)
			https, nats := free(t), free(t)
			kill := w.serveAt(https, nats)
			w.afloat("keygen", "-o", "pub")
			finishes := []func(){w.beginLivePatch("r1")}
			if slices.Contains(since(firstWithReboots), release) {
				finishes = append(finishes, w.beginKernel("r2"))
			}
			if slices.Contains(since(firstWithPackages), release) {
				finishes = append(finishes, w.beginPackages("r3"))
			}
			kill()
			w.server = today(t)
			w.serveAt(https, nats)
			for _, finish := range finishes {
				finish()
			}
		})
	}
}

// beginLivePatch returns while the second host soaks. Its result continues after the upgrade.
func (w *world) beginLivePatch(id string) (finish func()) {
	hosts := w.joinThree("live", nil)
	w.publish("fix")
	w.startByHost("live", "fix", "1h")
	soaks := func() bool { d := w.rollout(id); return len(d.Waves) > 1 && d.Waves[1].State == api.WaveSoaking }
	w.until("the second wave of the live patch to soak", soaks)
	return func() {
		hosts[1].restart(w.server)
		w.until("the promotion to end the soak", func() bool {
			// A soak from dafb397 restarts after the upgrade, and needs a second promotion. A needless one
			// would make the wave wait for yet another heartbeat.
			if time.Until(w.rollout(id).Waves[1].SoakUntil) > time.Minute {
				_, _ = w.try("rollout", "promote", id, "--reason", "test")
			}
			return w.rollout(id).Ended
		})
		w.untilRollout(id, api.RolloutComplete)
		for _, h := range hosts {
			h.hasPatches(1)
		}
		w.afloat("rollout", "revert", id, "--reason", "test")
		w.untilRollout(id, api.RolloutReverted)
		for _, h := range hosts {
			h.hasPatches(0)
		}
	}
}

// beginKernel returns while the second host shuts down. Its result continues after the upgrade.
func (w *world) beginKernel(id string) (finish func()) {
	const next = "6.1.0-99-amd64"
	hosts := w.joinThree("kernel", map[string]string{"system.json": "{}"})
	w.startByHost("kernel", next, "1s")
	w.until("the second host to shut down", func() bool { hosts[0].bootIfDown(); return hosts[1].goesDown() })
	bootUntil := func(state api.RolloutState, release, boot string) {
		w.until("the kernel rollout to be "+string(state), func() bool {
			for _, h := range hosts {
				h.bootIfDown()
			}
			return w.rollout(id).State == state
		})
		for _, h := range hosts {
			byDefault, err := agenttest.Boots{Kernel: h.kernel}.Default()
			check(w.t, err)
			if r := h.report(); r.Kernel.Release != release || r.Boot != boot || byDefault != release {
				w.t.Errorf("%s runs %s in %s with the default %s, want %s in %s", h.name, r.Kernel.Release, r.Boot, byDefault, release, boot)
			}
		}
	}
	return func() {
		hosts[1].agent = w.server
		bootUntil(api.RolloutComplete, next, "boot-2")
		w.afloat("rollout", "revert", id, "--reason", "test")
		bootUntil(api.RolloutReverted, agenttest.DefaultID().Release, "boot-3")
	}
}

// beginPackages returns while the second host's package manager hangs. Its result continues after the upgrade.
func (w *world) beginPackages(id string) (finish func()) {
	hosts := w.joinThree("packages", map[string]string{"var/lib/dpkg/status": "curl 1\nnginx 1\n", "var/lib/apt/lists": "curl 2 security\n"})
	pipe := filepath.Join(w.dir, hosts[1].name, "var/lib/dpkg/status.new")
	check(w.t, syscall.Mkfifo(pipe, 0o600))
	w.until("all hosts to report the update", func() bool {
		pending := decode[api.UpdateReport](w.t, w.json("updates")).Packages
		return len(pending) == 1 && pending[0].Hosts.Count == len(hosts)
	})
	w.startByHost("packages", "[curl]", "1s")
	w.until("the second host to install", func() bool { return w.rollout(id).Waves[1].Phases[string(api.HostRebooting)] == 1 })
	w.has(hosts[0].name, "curl 2")
	return func() {
		hosts[1].kill()
		check(w.t, os.Remove(pipe))
		hosts[1].restart(w.server)
		w.untilRollout(id, api.RolloutComplete)
		for _, h := range hosts {
			w.has(h.name, "curl 2")
		}
		w.afloat("rollout", "revert", id, "--reason", "test")
		w.untilRollout(id, api.RolloutReverted)
		for _, h := range hosts {
			w.has(h.name, "curl 1")
		}
	}
}

// startByHost starts a rollout with one wave for each host of joinThree.
func (w *world) startByHost(kind, target, secondSoak string) {
	w.write("policy.yaml", fmt.Appendf(nil, `name: %[1]s
target: {%[1]s: %s}
select: kind=%[1]s
unavailable: 100%%
waves:
  - {name: first, select: place=0, soak: 1s}
  - {name: second, select: place=1, soak: %[3]s}
  - {name: third, size: 100%%, soak: 1s}
`, kind, target, secondSoak))
	w.afloat("rollout", "start", "policy.yaml")
}
