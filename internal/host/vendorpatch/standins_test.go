package vendorpatch

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/livepatch"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/vendors"
)

// fileKernel has the modules of a file like /proc/modules, each as an enabled live patch.
type fileKernel string

func (k fileKernel) fake() *fakeKernel {
	text, _ := os.ReadFile(string(k)) // none at first
	return &fakeKernel{strings.Fields(string(text))}
}

func (k fileKernel) Patches() ([]livepatch.Patch, error)  { return k.fake().Patches() }
func (k fileKernel) Modules() ([]livepatch.Module, error) { return k.fake().Modules() }

func (k fileKernel) SetEnabled(name string, on bool) error {
	fake := k.fake()
	if err := fake.SetEnabled(name, on); err != nil {
		return err
	}
	return os.WriteFile(string(k), []byte(strings.Join(append(fake.names, ""), "\n")), 0o644)
}

// machine is a scratch root whose bin directory comes first in the PATH of every program.
type machine struct {
	*testing.T
	*Service
}

func newMachine(t *testing.T, vendor vendors.Name, release string) machine {
	t.Parallel()
	root := t.TempDir()
	run := func(ctx context.Context, name string, args ...string) (string, error) {
		return boot.Here(ctx, "env", append([]string{"ROOT=" + root, "HOME=" + root, "PATH=" + root + "/bin:" + os.Getenv("PATH"), name}, args...)...)
	}
	m := machine{t, &Service{Enabled: vendor, Refresh: time.Hour,
		Host: Host{Options: pkgmgr.Options{Root: root, Run: run, Ask: run}, Kernel: fileKernel(root + "/proc/modules"), State: root + "/var/lib/afloat"}}}
	m.must(os.MkdirAll(m.State, 0o700))
	m.put("proc/sys/kernel/osrelease", release)
	m.put("proc/version", "Linux version "+release+"\n")
	m.put("proc/modules", "")
	m.put("bin/sync", "#!/bin/sh\n")
	return m
}

func (m machine) must(err error) {
	m.Helper()
	if err != nil {
		m.Fatal(err)
	}
}

func (m machine) put(name, text string) {
	m.Helper()
	m.must(os.MkdirAll(filepath.Dir(m.Path(name)), 0o755))
	m.must(os.WriteFile(m.Path(name), []byte(text), 0o755))
}

func (m machine) sh(script string) string {
	m.Helper()
	out, err := m.Service.Run(m.Context(), "sh", "-ec", `cd "$ROOT"; `+script)
	m.must(err)
	return strings.TrimSpace(out)
}

// apply does what the agent does for an order.
func (m machine) apply(level string) {
	m.Helper()
	_, err := m.Prepare(m.Context(), vendors.Order{Vendor: m.Enabled, Level: level})
	m.must(err)
	m.switchTo(level, level)
}

// switchTo expects an error unless the wanted level is the one that runs afterwards.
func (m machine) switchTo(level, want string) {
	m.Helper()
	if runs, err := m.Switch(m.Context(), m.Enabled, level); runs != want || (err == nil) != (level == want) {
		m.Fatalf("asked for level %q: %q runs, want %q; error: %v", level, runs, want, err)
	}
}

// withStandIn returns a machine with one of the lab's stand-ins under several names.
func withStandIn(t *testing.T, vendor vendors.Name, standIn string, names ...string) machine {
	m := newMachine(t, vendor, "6.1.0-50.el9uek.x86_64")
	source := func(name string) string {
		text, err := os.ReadFile("../../../test/full/testdata/vendors/standins/" + name)
		m.must(err)
		return string(text)
	}
	m.put("srv/vendors/common.sh", source("common.sh")+`
load() { echo "$1" >>"$ROOT/proc/modules"; echo "${2#cves=}" | tr , '\n' >"$ROOT/proc/kcare/cvelist"; }
unload() { sed -i "/$1/d" "$ROOT/proc/modules"; rm -f "$ROOT/proc/kcare/cvelist"; }
`)
	m.sh("mkdir proc/kcare")
	for _, name := range names {
		m.put(name, source(standIn))
	}
	return m
}

func (m machine) newest(n int) { m.put("srv/vendors/newest", fmt.Sprint(n)) }

const kcare1, kcare2 = "20260701.224622", "20260702.224622"

// withKernelCare returns a machine that afloat has taken from the first level to the second.
func withKernelCare(t *testing.T, programs ...string) machine {
	m := withStandIn(t, vendors.KernelCare, "kcarectl", append(programs, "bin/kcarectl")...)
	m.put(kcareSettings, "AUTO_UPDATE=NO\n")
	m.newest(1)
	m.sh("kcarectl --update")
	m.newest(2)
	m.apply(kcare2)
	return m
}

func TestKernelCareReverts(t *testing.T) {
	for name, tc := range map[string]struct{ before, runs string }{
		"online":                    {"true", kcare1},
		"offline":                   {"touch srv/vendors/offline", kcare1},
		"offline, without a memo":   {"touch srv/vendors/offline; rm -f var/lib/afloat/vendor-kernelcare-*", kcare1},
		"offline, at unknown level": {"touch srv/vendors/offline; rm -r var/cache/kcare/patches/*-2-default", kcare1},
		"online, without a cache":   {"rm -r var/cache/kcare/patches/*-1-default", kcare1},
		"offline, without a cache":  {"touch srv/vendors/offline; rm -r var/cache/kcare/patches/*-1-default", kcare2},
		"without a memo or a cache": {"rm -rf var/cache/kcare/patches/*-1-default var/lib/afloat/vendor-kernelcare-*", kcare2},
	} {
		t.Run(name, func(t *testing.T) {
			m := withKernelCare(t, kcareHelper)
			m.sh(tc.before)
			m.switchTo(kcare1, tc.runs)
			if settings, _ := m.read(kcareSettings); kcarePin().MatchString(settings) {
				t.Errorf("the client stays pinned: %q", settings)
			}
			m.switchTo("", "")
		})
	}
}

func TestKernelCareRevertsWithOnlyTheClient(t *testing.T) {
	withKernelCare(t).switchTo(kcare1, kcare1)
}

func TestKernelCareUpdateNeedsTheLevelsNumber(t *testing.T) {
	m := withKernelCare(t)
	m.sh(`sed -i 's/kpatch-description/other/; s/patch-level": /other": /' bin/kcarectl; rm -f var/lib/afloat/vendor-kernelcare-*`)
	m.newest(3)
	const kcare3 = "20260703.224622"
	if _, err := m.Prepare(t.Context(), vendors.Order{Vendor: vendors.KernelCare, Level: kcare3}); err == nil {
		t.Error("the update is accepted")
	}
	m.switchTo(kcare3, kcare2)
}

// A crash while the client is pinned must not make afloat's pin the administrator's.
func TestKernelCareRestoresThePinAfterACrash(t *testing.T) {
	m := withKernelCare(t, kcareHelper)
	m.sh(`cp bin/kcarectl kcarectl; sed -i 's/^--set-patch-level=.*/--set-patch-level=*) exit 1 ;;/' bin/kcarectl`)
	if _, err := m.Switch(t.Context(), vendors.KernelCare, kcare1); err == nil {
		t.Fatal("the pin was removed")
	}
	m.sh("cp kcarectl bin/")
	m.switchTo(kcare1, kcare1)
	if settings, _ := m.read(kcareSettings); kcarePin().MatchString(settings) {
		t.Errorf("the client stays pinned: %q", settings)
	}
}

func TestKspliceReverts(t *testing.T) {
	const first, second = "6.1.0-51.el9uek", "6.1.0-52.el9uek"
	m := withStandIn(t, vendors.Ksplice, "uptrack", "bin/uptrack-show", "bin/uptrack-upgrade", "bin/uptrack-remove")
	m.newest(2)
	m.apply(first)
	m.apply(second)
	m.switchTo("6.1.0-50.1.el9uek", second) // the client does not list it

	m.sh(`sed -i "s/^  printf '.nEffective/  [ \$now = 2 ] || &/" bin/uptrack-show`) // the second level is unknown
	m.switchTo(first, first)
}

func TestRemovingTheAgentLiftsCanonicalsGuard(t *testing.T) {
	for name, tc := range map[string]struct {
		argument, before, after string
		stays                   bool
	}{
		"apt remove":               {argument: "remove"},
		"apt purge":                {argument: "purge"},
		"dnf remove":               {argument: "0"},
		"upgrade":                  {argument: "upgrade", stays: true},
		"the administrator's mode": {argument: "remove", before: noApply, stays: true},
		"changed since":            {argument: "remove", after: "stop", stays: true},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t, vendors.Canonical, "6.8.0-53-generic")
			m.put("bin/systemctl", "#!/bin/sh\n")
			m.put(modeFile, tc.before)
			m.must(m.Guard(t.Context(), vendors.Canonical))
			if tc.after != "" {
				m.put(modeFile, tc.after)
			}
			script, err := filepath.Abs("../../../packaging/agent/postrm")
			m.must(err)
			m.sh(`DPKG_ROOT="$ROOT" sh ` + script + " " + tc.argument)
			if _, err := os.Stat(m.Path(modeFile)); (err == nil) != tc.stays {
				t.Errorf("the file should stay: %t; %v", tc.stays, err)
			}
		})
	}
}
