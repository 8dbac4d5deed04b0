package compat

import (
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/afloat-project/afloat/api"
)

// firstWithRevertCanaries is the first release that reverts one host before the others.
const firstWithRevertCanaries = "e6623aac"

// TestRevertAcrossUpgrade replaces a release's server while it reverts a package rollout. One host is done, one is
// in the middle of its undo and gets today's agent, and one has not begun and keeps the release's agent.
func TestRevertAcrossUpgrade(t *testing.T) {
	if !full() {
		t.Skip("builds earlier releases: make compat runs it")
	}
	for _, release := range since(firstWithPackages) {
		before := built(t, release)
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, before)
			https, nats := free(t), free(t)
			kill := w.serveAt(https, nats)
			w.afloat("keygen", "-o", "pub")
			hosts := w.joinThree("packages", map[string]string{"var/lib/dpkg/status": "curl 1\nnginx 1\n", "var/lib/apt/lists": "curl 2 security\n"})
			w.until("all hosts to report the update", func() bool {
				pending := decode[api.UpdateReport](t, w.json("updates")).Packages
				return len(pending) == 1 && pending[0].Hosts.Count == len(hosts)
			})
			w.startByHost("packages", "[curl]", "1s")
			w.untilRollout("r1", api.RolloutComplete)

			hosts[2].kill()
			pipe := filepath.Join(w.dir, hosts[1].name, "var/lib/dpkg/status.new")
			check(t, syscall.Mkfifo(pipe, 0o600))
			revert := []string{"rollout", "revert", "r1", "--reason", "test"}
			if slices.Contains(since(firstWithRevertCanaries), release) { // the others would wait for a canary that hangs
				revert = append(revert, "--urgent")
			}
			w.afloat(revert...)
			w.until("the first host to revert", func() bool { return w.rollout("r1").Waves[0].Phases[string(api.HostReverted)] == 1 })
			w.has(hosts[1].name, "curl 2")
			kill()

			w.server = today(t)
			w.serveAt(https, nats)
			w.until("the revert to go on", func() bool { return w.rollout("r1").State == api.RolloutReverting })
			hosts[1].kill()
			check(t, os.Remove(pipe))
			hosts[1].restart(w.server)
			hosts[2].restart(before)
			w.untilRollout("r1", api.RolloutReverted)
			for _, h := range hosts {
				w.has(h.name, "curl 1")
			}
		})
	}
}
