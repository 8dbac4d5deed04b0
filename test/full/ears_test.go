package full

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// canary brings a live patch to one host of three, and would bring it to the others a good while later.
const canary = `name: %[1]s
target: {live: %[1]s}
waves: [{name: canary, size: 1, soak: 30m}, {size: 100%%}]
timeouts: {silent: 1m}
`

// TestEars: live patches that do harm, each in its own way, reach the canary and nobody else. They come off
// there by themselves, or a boot takes them along; the others never hear of them.
func TestEars(t *testing.T) {
	harms := []struct {
		name, use string
		want      condition
	}{
		{"only-32-bit", "", mentions("a health check failed: start a 32-bit program: exit status 195")},
		{"slows", "", // by 250 ms: an emulated disk takes some 50 ms by itself, and up to twice that counts as noise
			mentions("a health check failed: write to ")},
		{"stalls", "", mentions("its transition did not finish within")},
		{"oopses", "head -c1 /proc/kmsg", stoppedBy("crash-cap")},
		{"panics", "cat /proc/version", mentions("Kernel panic - not syncing: somebody reads the version")},
		{"hangs", "cat /proc/version", stoppedBy("hosts-offline")},
	}
	onlyInASuite(t)
	key := filepath.Join(t.TempDir(), "publisher")
	(&fleet{T: t, env: os.Environ()}).afloat("publisher", "keygen", "-o", key)
	f := boot(t, 3, "--tier", "fast", "--module", "netconsole", "--publisher-key", key+".pub")
	for _, harm := range harms {
		f.part(harm.name, func(f *fleet) {
			// Each subtest builds its own patch, so that -run also saves the other builds.
			builder, file := &fleet{T: f.T, env: os.Environ()}, filepath.Join(f.TempDir(), harm.name+".afloat")
			builder.afloat("bundle", "build", "--kernel", kernel, "--key", key, "--name", harm.name, "--no-boot-test", "-o", file, "testdata/"+harm.name+".patch")
			f.afloat("bundle", "add", file)
			id := f.start(fmt.Sprintf(canary, harm.name))
			began := time.Now()
			if harm.use != "" {
				f.untilRollout(3*time.Minute, id, oneSoaking)
				began = time.Now()
				f.useOnCanary(id, harm.use)
			}
			f.untilRollout(5*time.Minute, id, harm.want)
			heard := time.Since(began)
			f.recovers(harm.name)
			f.Logf("%s: heard after %.0f s, and off after %.0f s", harm.name, heard.Seconds(), time.Since(began).Seconds())
			_, _ = f.try("rollout", "abort", id, "--reason", "it has done harm") // it may be reverted already
			for _, h := range f.Hosts() {
				_, _ = f.try("host", "release", h.Name, "--reason", "the test goes on")
			}
		})
	}
}

// useOnCanary has somebody use what is patched, on the host that has the patch. They may not live to tell.
func (f *fleet) useOnCanary(id, use string) {
	f.Helper()
	for _, h := range f.Hosts() {
		if f.script(h, "ls /sys/kernel/livepatch") != "" {
			_, _ = h.Exec(f.Context(), "sh", "-c", "("+use+") >/dev/null 2>&1 &")
			return
		}
	}
	f.Fatalf("rollout %s says that one host has the patch, and none does", id)
}

// recovers waits until no host has a live patch. One that hangs has its power taken away, as a watchdog would.
func (f *fleet) recovers(patch string) {
	f.Helper()
	for _, h := range f.Hosts() {
		if _, err := h.Status(f.Context()); err != nil && patch == "hangs" {
			f.afloat("lab", "fault", h.Name, "reset")
		}
		f.afloat("lab", "fault", h.Name, "power-on") // waits until it answers
		f.script(h, "timeout 120 sh -c 'until [ -z \"$(ls /sys/kernel/livepatch)\" ]; do sleep 0.2; done'")
	}
}

// TestEarsHearCoreDumps: a service cannot bear what a live patch has changed, and crashes again and again.
func TestEarsHearCoreDumps(t *testing.T) {
	f := bootWith(t, 1, map[string]string{"fix": "../../examples/proc-version.patch"})
	h := f.Hosts()[0]
	f.script(h, `printf '#!/bin/sh\nwhile sleep 1; do if grep -q "patched while running" /proc/version; then kill -SEGV $$; fi; done\n' >/usr/local/bin/shop
chmod 755 /usr/local/bin/shop
printf '[Service]\nExecStart=/usr/local/bin/shop\nRestart=always\nRestartSec=1s\nStartLimitBurst=1000\n' >/etc/systemd/system/shop.service
systemctl start shop`)
	id := f.start(fmt.Sprintf(canary, "fix"))
	f.untilRollout(10*time.Minute, id, mentions("shop.service dumped core"))
	f.recovers("fix")
	if said := f.script(h, "afloat-agent probe"); strings.Contains(said, "failed") {
		t.Errorf("afterwards the host is not well:\n%s", said)
	}
	// As a unit the agent may do less than a person who runs it.
	if said := f.script(h, "journalctl --no-pager --unit afloat-agent | grep 'a health check already fails' || true"); said != "" {
		t.Errorf("the packaged agent cannot try all that it should:\n%s", said)
	}
}

// whole brings a live patch to one host, and a minute later to the others.
const whole = `name: %[1]s
target: {live: %[1]s}
waves: [{name: canary, size: 1, soak: 1m}, {size: 100%%, soak: 1m}]
`

// TestEarsLetGoodPatchesPass: patches of the very functions that the ears listen to, which harm
// nobody, reach every host while programs write, and nothing stops them.
func TestEarsLetGoodPatchesPass(t *testing.T) {
	onlyInASuite(t)
	good := map[string]string{"version": "../../examples/proc-version.patch"}
	files, err := filepath.Glob("testdata/good/*.patch")
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	for _, file := range files {
		good[strings.TrimSuffix(filepath.Base(file), ".patch")] = file
	}
	f := bootWith(t, 3, good, "--tier", "fast", "--module", "netconsole")
	for _, h := range f.Hosts() {
		f.script(h, `(while dd if=/dev/zero of=/var/lib/afloat/busy bs=64k count=20 oflag=dsync; do sleep 1; done) >/dev/null 2>&1 &`)
	}
	for name := range good {
		id, began := f.start(fmt.Sprintf(whole, name)), time.Now()
		f.untilRollout(8*time.Minute, id, complete)
		for _, h := range f.Hosts() {
			if on := f.script(h, "ls /sys/kernel/livepatch"); !strings.Contains(on, "afloat_"+name) {
				t.Errorf("%s has %q loaded, and not %s", h.Name, on, name)
			}
		}
		if told := f.afloat("audit", "-o", "json"); strings.Contains(told, `"rollout.held"`) {
			t.Errorf("%s was held:\n%s", name, f.afloat("audit"))
		}
		t.Logf("%s: on all hosts after %.0f s", name, time.Since(began).Seconds())
	}
}
