package compat

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/builder/kit/kittest"
	"github.com/afloat-project/afloat/test/compat/compattest"
)

const guestKernel = "debian:6.1.0-47-amd64"

// TestReleasedAgents applies and reverts a bundle from today's afloat build, through today's
// server, on a real kernel that runs the unmodified agent of each release.
func TestReleasedAgents(t *testing.T) {
	if !full() {
		t.Skip("boots guests: make compat runs it")
	}
	t.Run("kit", func(t *testing.T) {
		defer func() {
			if t.Skipped() {
				t.Error("make compat needs the kit of " + guestKernel)
			}
		}()
		kittest.Open(t, guestKernel)
	})
	root, err := filepath.Abs("../..")
	check(t, err)
	bin := programs{dir: t.TempDir()}
	_, err = sh(root, `export CGO_ENABLED=0; go build -trimpath -o "$1/afloat" ./cmd/afloat; go build -trimpath -o "$1/lab-guest" ./cmd/afloat-lab-guest`, bin.dir)
	check(t, err)
	publisher := newWorld(t, bin)
	publisher.afloat("keygen", "-o", "pub")
	build := []string{"build", "--kernel", guestKernel, "--key", "pub", "--name", "fix", "-o"}
	publisher.afloat(append(build, "fix.afloat", filepath.Join(root, "examples", "proc-version.patch"))...)

	t.Run("exit codes of build", func(t *testing.T) {
		publisher := *publisher
		publisher.t = t
		patch, err := os.ReadFile(filepath.Join(root, "examples", "proc-version.patch"))
		check(t, err)
		for code, change := range map[int][2]string{
			3: {`seq_puts(m, "patched while running\n");`, "/* no change */"},
			4: {"utsname()->release", "not_in_the_source"},
		} {
			publisher.write("changed.patch", []byte(strings.Replace(string(patch), change[0], change[1], 1)))
			publisher.exits(code, "afloat", append(build, "none.afloat", "changed.patch")...)
		}
	})
	for _, release := range releases {
		t.Run(release, func(t *testing.T) { patchGuest(newWorld(t, bin), release, publisher.dir) })
	}
}

func patchGuest(w *world, release, publisher string) {
	agent, err := compattest.Agent(release)
	check(w.t, err)
	w.t.Cleanup(func() { w.afloat("lab", "down", "--dir", "lab") })
	w.afloat("lab", "up", "--dir", "lab", "--hosts", "1", "--kernel", guestKernel, "--agent", agent,
		"--publisher-key", filepath.Join(publisher, "pub.pub"), "--agent-flag=--proven-after=2s")
	check(w.t, os.Symlink("lab/server", filepath.Join(w.dir, "st")))
	w.until("the agent of "+release, func() bool { h := w.host(); return h.Report != nil && strings.HasSuffix(h.Report.Agent, release) })
	patched := func() bool {
		return strings.Contains(w.afloat("lab", "exec", "--dir", "lab", "h1", "--", "cat", "/proc/version"), "patched while running")
	}
	if patched() {
		w.t.Fatal("the guest is patched before the rollout")
	}
	w.afloat("bundle", "add", filepath.Join(publisher, "fix.afloat"))
	w.write("policy.yaml", []byte("name: fix\ntarget: {live: fix}\nwaves: [{name: all, size: 100%, soak: 1s}]\n"))
	w.afloat("rollout", "start", "policy.yaml")
	w.until("the live patch to take effect", patched)
	w.afloat("rollout", "watch", "r1")
	w.afloat("rollout", "revert", "r1", "--reason", "end of the test")
	w.until("the live patch to be reverted", func() bool { return !patched() })
}
