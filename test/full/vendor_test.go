package full

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/builder/kit/kittest"
	"github.com/afloat-project/afloat/internal/lab"
	"github.com/afloat-project/afloat/internal/model/cve"
)

// TestVendor drives Debian 13's kpatch through dnf and rpm on two guests, and then stand-ins for the
// clients of the other vendors on one of them. All load real live patches.
func TestVendor(t *testing.T) {
	onlyInASuite(t)
	v := newVendorFiles(&fleet{T: t, env: os.Environ()})
	flags := []string{"--install=binutils,dnf,rpm,zypper", "--label=h1:role=canary", "--label=h2:role=rest",
		"--agent-flag=--actions-per-hour=64", "--agent-flag=--proven-after=20s", "--agent-flag=--updates-refresh=0"}
	f := boot(t, 2, flags...)
	v.fleet = f
	v.setUp()
	v.part("kpatch", vendorLab.kpatch)
	v.standIns()
}

const (
	vendorData    = "testdata/vendors"
	vendorPolicy  = "name: vendor\ntarget: {vendor: %s}\nunavailable: 1\n"
	canaryFirst   = "waves: [{name: canary, select: role=canary, soak: 10s}, {size: 100%, soak: 0s}]\n"
	restAlone     = "select: role=rest\nwaves: [{size: 100%, soak: 0s}]\n"
	kpatchPackage = "kpatch-patch-6_1_0-47"
	susePackage   = "kernel-livepatch-6_1_0-47-amd64"
)

// vendorLab is a fleet with the files that its vendors publish.
type vendorLab struct {
	*fleet
	module []byte
	dir    string // srv/repo and srv/vendors below it go to the guests
}

func newVendorFiles(f *fleet) vendorLab {
	const name = "placeholder_that_has_room_for_any_name"
	v := vendorLab{fleet: f, dir: f.TempDir()}
	source, err := os.ReadFile(vendorData + "/patch.c")
	v.ok(err)
	work := f.writeFiles(map[string]string{name + ".c": string(source), "Makefile": "obj-m := " + name + ".o\n"})
	f.local("", "make", "-C", kittest.Open(f.T, kernel).Source(), "M="+work, "modules")
	f.local(work, "strip", "--strip-debug", name+".ko")
	v.module, err = os.ReadFile(filepath.Join(work, name+".ko"))
	v.ok(err)

	cache, err := os.UserCacheDir()
	v.ok(err)
	cache = filepath.Join(cache, "afloat", "kpatch")
	f.local("", vendorData+"/fetch-kpatch", cache)
	f.local("", "dpkg-deb", "--extract", filepath.Join(cache, "kpatch.deb"), v.dir)
	v.ok(os.MkdirAll(filepath.Join(v.dir, "srv", "repo"), 0o755))
	f.local("", "cp", "-r", vendorData+"/standins", filepath.Join(v.dir, "srv", "vendors"))
	for _, module := range []string{"kcare", "ksplice_aaaa0001", "ksplice_aaaa0002", "lkp_Ubuntu_6_1_0_47_generic_101", "lkp_Ubuntu_6_1_0_47_generic_102"} {
		v.variant(module, 'w')
	}
	return v
}

func (v vendorLab) ok(err error) {
	v.Helper()
	if err != nil {
		v.Fatal(err)
	}
}

// variant writes the live patch under another name and with a behavior of patch.c, and returns its path.
func (v vendorLab) variant(name string, behavior byte) string {
	old := []byte("placeholder_that_has_room_for_any_name\x00")
	renamed := make([]byte, len(old))
	copy(renamed, strings.ReplaceAll(name, "-", "_"))
	file := bytes.ReplaceAll(v.module, old, renamed)
	file = bytes.Replace(file, []byte("patch behavior w"), append([]byte("patch behavior "), behavior), 1)
	path := filepath.Join(v.dir, "srv", "vendors", name+".ko")
	v.ok(os.WriteFile(path, file, 0o644))
	return path
}

// publish adds level n, which fixes n CVEs, to the repository of an RPM vendor.
func (v vendorLab) publish(name string, n int, behavior byte) {
	version, release, module := "1", fmt.Sprint(n), fmt.Sprintf("kpatch-6_1_0-47-1-%d", n)
	if name == susePackage {
		version, release, module = fmt.Sprint(n), "150600.2.1", fmt.Sprintf("livepatch-%d-150600_2_1", n)
	}
	var cves []string
	for i := 1; i <= n; i++ {
		cves = append(cves, fmt.Sprint("CVE-2026-1000", i))
	}
	args := []string{"-bb", "--quiet", vendorData + "/patch.spec"}
	for _, macro := range []string{"package_name " + name, "package_version " + version, "package_release " + release, "module " + module,
		"module_file " + v.variant(module, behavior), "cves " + strings.Join(cves, " "), "_topdir " + v.TempDir(),
		"_rpmdir " + filepath.Join(v.dir, "srv", "repo"), "__os_install_post %{nil}", "_build_id_links none"} {
		args = append(args, "--define", macro)
	}
	v.local("", "rpmbuild", args...)
	v.local(v.dir, "createrepo_c", "--quiet", "--no-database", "srv/repo")
}

// upload sends paths below dir to the guests.
func (v vendorLab) upload(paths ...string) {
	archive := filepath.Join(v.TempDir(), "files.tar")
	v.local(v.dir, "tar", append([]string{"-cf", archive}, paths...)...)
	for _, h := range v.Hosts() {
		v.put(h, "files.tar", archive)
	}
	v.everywhere("tar -mxf /root/files.tar -C /\nsync")
}

func (v vendorLab) setUp() {
	v.upload("srv", "usr/sbin/kpatch", "usr/lib/systemd/system/kpatch.service")
	v.everywhere(`mkdir -p /etc/rpm /etc/yum.repos.d /etc/dnf/vars /etc/afloat/probes.d
echo '%_dbpath /var/lib/rpm' >/etc/rpm/macros
rpm --initdb
echo 12 >/etc/dnf/vars/releasever
printf '[lab]\nname=lab\nbaseurl=file:///srv/repo\ngpgcheck=0\n' >/etc/yum.repos.d/lab.repo
printf '#!/bin/sh\nexec cat /proc/execdomains\n' >/etc/afloat/probes.d/execdomains
chmod 755 /etc/afloat/probes.d/execdomains
sync`)
}

// drive lets the hosts drive a vendor, and waits until they have listed its newest level.
func (v vendorLab) drive(vendor, newest string, hosts ...*lab.Host) {
	v.Helper()
	v.upload("srv/repo")
	for _, h := range hosts {
		v.script(h, "sed -i -e '/^vendor:/d' -e '/^# BEGIN afloat lab/a vendor: "+vendor+"' /etc/afloat/agent.yaml\nsync\nsystemctl restart afloat-agent")
	}
	for _, h := range hosts {
		v.awaitVendor(h, "the newest level is "+newest, func(r api.Vendor) bool { return r.Name == vendor && r.Latest == newest && r.Error == "" })
	}
}

func (v vendorLab) awaitVendor(h *lab.Host, what string, done func(api.Vendor) bool) {
	v.Helper()
	if !polltest.Within(3*time.Minute, 2*time.Second, func() bool {
		var e api.Explanation
		v.ok(json.Unmarshal([]byte(v.local("", "../../bin/afloat", "host", "explain", h.Name, "-o", "json")), &e))
		r := e.Host.Report
		return r != nil && r.Vendor != nil && done(*r.Vendor)
	}) {
		v.Fatalf("%s does not report that %s:\n%s", h.Name, what, v.afloat("host", "explain", h.Name))
	}
}

// runs checks by the kernel which live patch a host runs, and waits until the host reports its level.
func (v vendorLab) runs(h *lab.Host, module, level string) {
	v.Helper()
	if got := v.script(h, "cat /proc/execdomains"); got != module && (module != "" || !strings.Contains(got, "Linux")) {
		v.Fatalf("%s runs %q, want %q", h.Name, got, module)
	}
	v.awaitVendor(h, "it runs level "+level, func(r api.Vendor) bool { return r.Level == level && r.Error == "" })
}

// fixed checks which CVEs the OpenVEX document of a host calls fixed.
func (v vendorLab) fixed(h *lab.Host, want ...cve.ID) {
	v.Helper()
	data := cve.Data{Date: time.Now(), Source: "the lab"}
	for _, id := range []cve.ID{"CVE-2020-99999", "CVE-2026-10001", "CVE-2026-10002"} {
		data.Records = append(data.Records, cve.Record{ID: id, Title: "a fault", Spans: []cve.Span{"5.0:0:"}, Files: []string{"kernel/exec_domain.c"}})
	}
	var file bytes.Buffer
	v.ok(data.Write(&file))
	path := filepath.Join(v.writeFiles(map[string]string{"cves": file.String()}), "cves")
	var doc cve.VEX
	v.ok(json.Unmarshal([]byte(v.local("", "../../bin/afloat", "cves", "--data", path, "--host", h.Name, "-o", "openvex")), &doc))
	var got []cve.ID
	for _, s := range doc.Statements {
		if s.Status == "fixed" {
			got = append(got, s.Vulnerability.Name)
		}
	}
	if slices.Sort(got); !slices.Equal(got, want) || len(doc.Statements) != len(data.Records) {
		v.Errorf("%s: %v of %d CVEs are fixed, want %v", h.Name, got, len(doc.Statements), want)
	}
}

func (v vendorLab) says(text string, args ...string) {
	v.Helper()
	if out, _ := v.try(args...); !strings.Contains(out, text) {
		v.Errorf("afloat %s does not say %q:\n%s", strings.Join(args, " "), text, out)
	}
}

func (v vendorLab) revert(id string) {
	v.Helper()
	v.afloat("rollout", "revert", id, "--reason", "to see it go back")
	v.untilRollout(8*time.Minute, id, reverted)
}

// stable waits until a boot of the host would load its level.
func (v vendorLab) stable(h *lab.Host) {
	v.await(h.Name+" has no boot guard", func() bool {
		return v.script(h, "ls /etc/systemd/system/*.d/afloat-trial.conf 2>/dev/null || true") == ""
	})
}

// part runs a subtest, and shows the agents' logs if it fails.
func (v vendorLab) part(name string, run func(vendorLab)) {
	v.Run(name, func(t *testing.T) {
		v.fleet = &fleet{T: t, Lab: v.Lab, env: v.env}
		defer v.logAgents()
		run(v)
	})
}

// ends is finishes for rollouts that take minutes at most.
func (v vendorLab) ends(id string, want condition) api.RolloutDetail {
	v.Helper()
	v.untilRollout(8*time.Minute, id, settled)
	return v.finishes(id, want)
}

func (v vendorLab) logAgents() {
	for _, h := range v.Hosts() {
		if log, err := h.AgentLog(v.Context()); v.Failed() && err == nil {
			v.Logf("agent of %s: ...%s", h.Name, log[max(0, len(log)-6000):])
		}
	}
}

func (v vendorLab) kpatch() {
	const good = "kpatch_6_1_0_47_1_1"
	canary, rest, policy := v.Hosts()[0], v.Hosts()[1], fmt.Sprintf(vendorPolicy, "kpatch")+canaryFirst
	v.publish(kpatchPackage, 1, 'w')
	v.drive("kpatch", "1-1", canary, rest)
	v.fixed(rest)
	v.says("a revert is live, without a reboot: 2 hosts", "rollout", "plan", v.policyFile(policy))

	v.publish(kpatchPackage, 2, 'e') // in the repository, but later than what the hosts have listed
	v.upload("srv/repo")
	first := v.start(policy)
	v.ends(first, complete)
	for _, h := range v.Hosts() {
		v.runs(h, good, "1-1")
		v.says(h.Name, "debt")
	}
	v.fixed(rest, "CVE-2026-10001")

	for _, bad := range []struct{ level, symptom string }{{"1-2", "execdomains"}, {"1-3", "live patch is broken"}} {
		if bad.level == "1-3" {
			v.publish(kpatchPackage, 3, 'p')
		}
		v.stable(canary)
		v.stable(rest)
		v.drive("kpatch", bad.level, canary, rest)
		d := v.ends(v.start(policy), reverted)
		if v.Log(d.Reason); !mentions(bad.symptom).met(d) {
			v.Errorf("the revert of %s does not name %q:\n%s", bad.level, bad.symptom, reasons(d))
		}
		v.runs(canary, good, "1-1")
		v.says("level "+bad.level+" is blocked", "rollout", "start", v.policyFile(policy))
	}
	if got := v.script(rest, "cat /var/log/vendor-levels"); got != "1-1" {
		v.Errorf("the second host has installed the levels %q, want only 1-1", got)
	}
	v.reboot(canary, "systemctl reboot")
	v.runs(canary, good, "1-1")
	log, err := canary.ConsoleLog()
	if panics := strings.Count(log, "] Kernel panic - not syncing"); err != nil || panics != 1 {
		v.Errorf("the canary has panicked %d times, want once: %v", panics, err)
	}

	v.revert(first) // later rollouts have had the canary since
	for _, h := range v.Hosts() {
		v.runs(h, "", "")
	}
	v.fixed(rest)
}

// standIn is a vendor with two levels.
type standIn struct {
	name, plan      string
	levels, modules [2]string
}

func (v vendorLab) standIns() {
	h := v.Hosts()[1]
	v.script(h, "/srv/vendors/install")
	for _, vendor := range []standIn{
		{"ksplice", "also applied by autoinstall", [2]string{"6.1.0-51.el9uek", "6.1.0-52.el9uek"}, [2]string{"ksplice_aaaa0001", "ksplice_aaaa0002"}},
		{"kernelcare", "a revert is live", [2]string{"20260701.224622", "20260702.224622"}, [2]string{"kcare", "kcare"}},
		{"suse", "a revert is live", [2]string{"1-150600.2.1", "2-150600.2.1"}, [2]string{"livepatch_1_150600_2_1", "livepatch_2_150600_2_1"}},
		{"canonical", "a revert needs a reboot", [2]string{"101.1", "102.1"}, [2]string{"lkp_Ubuntu_6_1_0_47_generic_101", "lkp_Ubuntu_6_1_0_47_generic_102"}},
	} {
		v.part(vendor.name, func(v vendorLab) { v.applyAndRevert(h, vendor) })
	}
	v.script(h, "insmod /srv/vendors/kcare.ko hidden=1 cves=CVE-2026-10002\n[ ! -e /sys/kernel/livepatch/kcare ]")
	v.awaitVendor(h, "KernelCare is in the kernel", func(r api.Vendor) bool { return r.Name == "kernelcare" && r.Active && r.PackedCVEs != "" })
	v.fixed(h, "CVE-2026-10002")
}

func (v vendorLab) applyAndRevert(h *lab.Host, vendor standIn) {
	policy := fmt.Sprintf(vendorPolicy, vendor.name) + restAlone
	var ids [2]string
	for i, level := range vendor.levels {
		if v.script(h, fmt.Sprintf("echo %d >/srv/vendors/newest", i+1)); vendor.name == "suse" {
			v.publish(susePackage, i+1, 'w')
		}
		v.drive(vendor.name, level, h)
		v.says(vendor.plan, "rollout", "plan", v.policyFile(policy))
		ids[i] = v.start(policy)
		v.ends(ids[i], complete)
		v.runs(h, vendor.modules[i], level)
	}
	v.fixed(h, "CVE-2026-10001", "CVE-2026-10002")
	if vendor.name == "canonical" {
		v.script(h, "systemctl enable livepatchd\nsync") // it would load the level again at boot
	}
	if v.revert(ids[1]); vendor.name != "canonical" {
		v.runs(h, vendor.modules[0], vendor.levels[0])
		v.fixed(h, "CVE-2026-10001")
		v.revert(ids[0])
	}
	v.runs(h, "", "")
}
