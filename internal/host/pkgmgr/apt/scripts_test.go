package apt

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/host/pkgmgr"
)

// failsWithoutDisk is a postinst that fails in every version once the file "gone" exists.
const failsWithoutDisk = "DEBIAN/postinst<#!/bin/sh\n# You must correct your GRUB install devices\n[ ! -e $DPKG_ROOT/gone ] || { echo no such disk; exit 1; }"

func verdict(err error) string {
	return fmt.Sprint(pkgmgr.FailedPackages(err), pkgmgr.Unconfigured(err))
}

func TestScriptFailsInBothVersions(t *testing.T) {
	// apt configures an essential package at once, and stops there if that fails.
	for _, field := range []string{"Priority: optional", "Essential: yes"} {
		t.Run(field, func(t *testing.T) {
			h := newHost(t)
			for _, v := range []string{"1", "2"} {
				h.publish("389-boot="+v, failsWithoutDisk, field, "Depends: common (= "+v+")")
				h.publish("common=" + v)
				h.publish("user="+v, "Depends: 389-boot (= "+v+")")
			}
			h.versions("curl", "Depends: added")
			h.publish("added=2")
			h.versions("zlib")
			h.start("389-boot=1 common=1 user=1 curl=1 zlib=1")
			h.write("gone", "")
			tx := h.prepare("389-boot=2 common=2 user=2 curl=2", "added=2")
			h.must(h.Install(t.Context(), part(tx, "curl", "added")))
			h.equal(verdict(h.Install(t.Context(), tx)), "[389-boot] false")
			const all = "389-boot common curl user zlib"
			const restored = "389-boot=1:half-configured common=1:installed curl=1:installed user=1:installed zlib=1:installed"
			for range 2 { // the agent repeats it after a crash
				err := h.Undo(t.Context(), tx)
				h.fails(err, "\nno such disk\n", false)
				h.equal(verdict(err), "[389-boot] true")
				h.equal(h.states(all), restored)
				h.equal(h.read("usr/lib/"+tx.Changes[0].Arch+"/added"), "")
			}

			h.must(h.Install(t.Context(), part(tx, "curl", "added")))
			h.equal(h.states("curl"), "curl=2:installed")
			h.must(h.Undo(t.Context(), part(tx, "curl", "added")))
			list, err := h.Pending(t.Context())
			h.must(err)
			h.equal(fmt.Sprint(len(list.Updates), list.LeftOut), "6 []")
			later := h.prepare("zlib=2", "")
			h.must(h.Install(t.Context(), later))
			h.equal(h.states("zlib"), "zlib=2:installed")
			h.must(h.Undo(t.Context(), later))
			h.equal(h.states(all), restored)

			h.publish("zlib=3", failing)
			h.refresh()
			later = h.prepare("zlib=3", "")
			h.equal(verdict(h.Install(t.Context(), later)), "[zlib] false")
			h.must(h.Undo(t.Context(), later))

			h.must(os.Remove(h.Path("gone")))
			h.must(h.Install(t.Context(), tx))
			h.expect("389-boot=2 added=2 common=2 curl=2 user=2 zlib=1")
		})
	}
}

func TestUndoThatCannotUnpackIsNotUnconfigured(t *testing.T) {
	h := newHost(t)
	h.publish("7-app=1", strings.Replace(failsWithoutDisk, "postinst", "preinst", 1))
	h.publish("7-app=2")
	h.start("7-app=1")
	tx := h.prepare("7-app=2", "")
	h.must(h.Install(t.Context(), tx))
	h.write("gone", "")
	h.equal(verdict(h.Undo(t.Context(), tx)), "[7-app] false")
}

func TestGRUBWithoutItsDiskIsLeftOut(t *testing.T) {
	h := newHost(t)
	h.publish("grub-pc=1", "Source: grub2", failsWithoutDisk)
	h.publish("grub-pc=2", "Source: grub2", failsWithoutDisk)
	h.versions("grub-common", "Source: grub2")
	h.versions("curl")
	h.start("grub-pc=1 grub-common=1 curl=1")
	h.write("dev/vda", "")
	leftOut := func(devices, more string) string {
		h.write("var/cache/debconf/config.dat", "Name: grub-pc/install_devices\nValue: "+devices+"\nOwners: grub-pc\n\n"+more)
		return codes(h.prepare("grub-pc=2 grub-common=2 curl=2", "").LeftOut)
	}
	const both = "grub-common:unresolved grub-pc:unresolved"
	h.equal(leftOut("/dev/sdz", ""), "") // the host does not boot with it
	h.write("boot/grub/i386-pc/core.img", "")
	h.equal(leftOut("/dev/vda", ""), "")
	h.equal(leftOut("", "Name: grub-pc/install_devices_empty\nValue: true\n"), "")
	h.equal(leftOut("", ""), both)
	h.equal(leftOut("/dev/vda, /dev/sdz", ""), both)
	if fault := h.grubFault(); !strings.Contains(fault, "missing disk /dev/sdz ") {
		t.Errorf("got %q", fault)
	}
	h.write("run/systemd/container", "docker")
	h.equal(h.grubFault(), "")
}

// The scripts refuse to run outside the hooks, as a read-only /usr would.
func TestDpkgRunsInsideTheHostsHooks(t *testing.T) {
	h := newHost(t)
	const guard = "<#!/bin/sh\n[ -e $DPKG_ROOT/writable ]"
	h.publish("app=1", "DEBIAN/preinst"+guard, "DEBIAN/postinst"+guard, "usr/bin/tool<1")
	h.publish("app=2", "Depends: tools")
	h.publish("tools=2", "Replaces: app (<< 2)", "usr/bin/tool<2")
	h.write("etc/apt/apt.conf.d/50hooks", fmt.Sprintf(`DPkg::Pre-Invoke { "touch '%s/writable'"; }; DPkg::Post-Invoke::named "printf %%s x; rm %[1]s/writable";
DPkg::Pre-Install-Pkgs { "cat >%[1]s/files"; }; DPkg::Options { "--pre-invoke=touch %[1]s/option"; };`, h.Root))
	h.start("app=1")
	tx := h.prepare("app=2", "tools=2")
	h.must(h.Install(t.Context(), tx))
	h.must(h.Undo(t.Context(), tx))
	h.expect("app=1")
	h.equal(h.read("usr/bin/tool"), "1")

	file := h.Cache.Path(deb(parse("app=1")[0]))
	h.must(os.Remove(h.Path("option")))
	h.must(h.dpkg(t.Context(), "--unpack", file))
	h.equal(h.read("files"), file+"\n")
	h.must(os.Remove(h.Path("option")))
	h.fails(h.dpkg(t.Context(), "--configure", "absent"), "dpkg failed on absent", false)
	if _, err := os.Stat(h.Path("writable")); err == nil {
		t.Error("DPkg::Post-Invoke did not run after dpkg had failed")
	}
	h.write("etc/apt/apt.conf.d/40refuse", `DPkg::Pre-Invoke { "false"; };`)
	h.fails(h.dpkg(t.Context(), "--configure", "app"), "DPkg::Pre-Invoke failed", false)
	h.equal(h.states("app"), "app=1:unpacked")
}
