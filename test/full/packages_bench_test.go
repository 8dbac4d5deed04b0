package full

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/wait"
)

// TestPackagesBench updates nginx on one host after the other: by hand, with Ansible and with afloat.
// It prints the times and their ratios, and asserts none of them. It runs before the other package tests, alone.
func TestPackagesBench(t *testing.T) {
	f := containers(t, 3, append(packagesFlags, "--install=python3-apt")...) // Python is for Ansible's modules
	f.addSiteCheck()
	u := f.downloadUpdate("nginx")
	a := f.newArchive(u.newFiles...)
	// measure returns how long an update of all hosts takes, and their total time out of rotation.
	measure := func(update func()) (took, out time.Duration) {
		out = f.timeOutOfRotation(func() {
			start := time.Now()
			update()
			took = time.Since(start)
		})
		f.hasVersions(u, u.newVersions, f.Hosts()...)
		return took, out
	}

	// An agent lists its updates after each installation, which would slow the other two.
	f.everywhere("systemctl stop afloat-agent")
	a.install(u.oldFiles...)
	bare, _ := measure(func() {
		for _, h := range f.Hosts() {
			f.script(h, "DEBIAN_FRONTEND=noninteractive apt-get install -qy "+strings.Join(u.names, " ")+"\nsystemctl restart nginx")
		}
	})
	a.install(u.oldFiles...)
	ansible, ansibleOut := measure(func() { f.playbook(u.names) })

	a.install(u.oldFiles...)
	f.everywhere("rm -rf /var/lib/afloat/packages\nsystemctl start afloat-agent") // afloat has to download too
	f.awaitUpdate("nginx")
	afloat, afloatOut := measure(func() {
		id := f.start("name: bench\ntarget: {packages: security}\nwaves: [{size: 100%, soak: 0s}]\nunavailable: 1\n")
		f.afloat("rollout", "watch", id, "--timeout", "20m")
	})

	hosts := float64(len(f.Hosts()))
	for _, figure := range []struct {
		name  string
		value float64
		unit  string
	}{
		{"bare_install_per_host", bare.Seconds() / hosts, "s"},
		{"afloat_out_of_rotation_per_host", afloatOut.Seconds() / hosts, "s"},
		{"ansible_out_of_rotation_per_host", ansibleOut.Seconds() / hosts, "s"},
		{"out_of_rotation_vs_bare", afloatOut.Seconds() / bare.Seconds(), "x"},
		{"afloat_rollout", afloat.Seconds(), "s"},
		{"ansible_rollout", ansible.Seconds(), "s"},
		{"rollout_vs_ansible", afloat.Seconds() / ansible.Seconds(), "x"},
	} {
		fmt.Printf("bench packages_%s %.2f %s\n", figure.name, figure.value, figure.unit)
		f.figure("%s %.2f %s", figure.name, figure.value, figure.unit)
	}
}

// timeOutOfRotation returns for how long HAProxy sends hosts no requests while do runs, summed over the hosts.
func (f *fleet) timeOutOfRotation(do func()) (out time.Duration) {
	ctx, stop := context.WithCancel(f.Context())
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer stop()
	watcher.Go(func() {
		last := time.Now()
		for range wait.Ticks(ctx, 100*time.Millisecond) {
			backends, err := f.Proxy().Backends(f.Context())
			if err != nil {
				f.Error(err)
				return
			}
			now := time.Now()
			for _, b := range backends {
				if !strings.HasPrefix(b.Status, "UP") {
					out += now.Sub(last)
				}
			}
			last = now
		}
	})
	do()
	return // the deferred calls wait for the last sample
}

// playbook updates packages with Ansible.
func (f *fleet) playbook(names []string) {
	f.Helper()
	afloat, err := filepath.Abs("../../bin/afloat")
	if err != nil {
		f.Fatal(err)
	}
	var inventory string
	for _, h := range f.Hosts() {
		inventory += h.Name + ","
	}
	f.local("testdata/ansible", "env", "AFLOAT="+afloat, "ANSIBLE_HOME="+f.TempDir(), "ANSIBLE_PIPELINING=true", "LC_ALL=C.UTF-8", "PYTHONDONTWRITEBYTECODE=1",
		"ansible-playbook", "--inventory", inventory, "--extra-vars", "haproxy="+f.Proxy().Socket()+" names="+strings.Join(names, ","), "update.yml")
}
