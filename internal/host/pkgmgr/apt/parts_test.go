package apt

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
)

const failing = "DEBIAN/postinst<#!/bin/sh\nexit 1"

// units describes each unit by its packages, followed by the first package of each unit that it needs.
func units(t pkgmgr.Transaction) string {
	members := func(unit int) (names []string) {
		for _, c := range t.Part([]int{unit}).Changes {
			names = append(names, idOf(c.Package))
		}
		return names
	}
	var words []string
	for i, u := range t.Units {
		word := strings.Join(members(i), "+")
		for _, need := range u.Needs {
			word += ">" + members(need)[0]
		}
		words = append(words, word)
	}
	slices.Sort(words)
	return strings.Join(words, " ")
}

// part returns the units that have the named packages.
func part(t pkgmgr.Transaction, names ...string) pkgmgr.Transaction {
	var indexes []int
	for _, c := range t.Changes {
		if slices.Contains(names, c.Name) {
			indexes = append(indexes, c.Unit)
		}
	}
	return t.Part(indexes)
}

// versions publishes versions 1 and 2 of a package. The parts are those of version 2.
func (h *host) versions(name string, parts ...string) {
	h.Helper()
	h.publish(name + "=1")
	h.publish(name+"=2", parts...)
}

func (h *host) states(ids string) string {
	return h.run("dpkg-query --show --showformat ${Package}=${Version}:${db:Status-Status}\\n " + ids)
}

func TestOneFaultLeavesOutOneUpdate(t *testing.T) {
	h := newHost(t)
	h.versions("curl", "security")
	h.publish("libold=1")
	h.publish("libnew=2", "Breaks: libold", "Replaces: libold")
	h.publish("app=1", "Depends: libold")
	h.publish("app=2", "Depends: libnew")
	h.versions("engine", "Depends: runtime (>= 2)")
	h.versions("runtime")
	h.versions("gone", "Depends: extra")
	h.publish("extra=2")
	h.versions("gone-doc", "Source: gone")
	h.versions("client", "Depends: gone-doc (>= 2)")
	h.versions("ssl", "Depends: nowhere", "security")
	h.versions("libssl", "Source: ssl")
	h.versions("ssh", "Depends: libssl (>= 2)")
	h.versions("linux-image-amd64", "Depends: linux-image-6.1.0-2-amd64")
	h.publish("linux-image-6.1.0-2-amd64=2")
	h.start("curl=1 app=1 engine=1 runtime=1 gone=1 gone-doc=1 client=1 ssl=1 libssl=1 ssh=1 linux-image-amd64=1")

	list, err := h.Pending(t.Context())
	h.must(err)
	h.equal(codes(list.LeftOut), "app:removes ssl:unresolved")
	if u := list.Updates[len(list.Updates)-1]; u.String() != "ssl=2" || !u.Security || u.Held || u.Installed != "1" {
		t.Errorf("the update that apt keeps back is listed as %#v", u)
	}

	h.drop("gone=2")
	h.write("boot/initrd.img-6.1.0-1-amd64", "")
	h.must(os.Truncate(h.Path("boot/initrd.img-6.1.0-1-amd64"), 1<<43)) // the next one cannot fit
	tx := h.prepare("absent=2 app=2 client=2 curl=2 engine=2 gone=2 gone-doc=2 libssl=2 linux-image-amd64=2 ssh=2 ssl=2", "libnew=2 extra=2 linux-image-6.1.0-2-amd64=2")
	h.equal(codes(tx.LeftOut), "absent:not-needed app:removes client:not-fetched engine:unresolved gone-doc:not-fetched gone:not-fetched "+
		"libssl:unresolved linux-image-amd64:no-space ssh:unresolved ssl:unresolved")
	h.equal(units(tx), "curl")
	h.must(h.Install(t.Context(), tx))
	h.expect("app=1 client=1 curl=2 engine=1 gone=1 gone-doc=1 libold=1 libssl=1 linux-image-amd64=1 runtime=1 ssh=1 ssl=1")

	h.Cache.Dir = "/proc/cache" // a file system without any room
	h.equal(codes(h.prepare("engine=2 runtime=2", "").LeftOut), "engine:no-space runtime:no-space")
}

func TestUnits(t *testing.T) {
	h := newHost(t)
	h.versions("libc", "Provides: abi (= 2)")
	h.versions("loose", "Depends: libc (>= 1), own")
	h.versions("tight", "Depends: nowhere | abi (>= 2), shared")
	h.versions("breaker", "Breaks: loose (<< 2)", "Depends: shared")
	h.publish("own=1")
	h.publish("shared=1")
	h.versions("core")
	h.publish("plugin=1", "Depends: core (= 1)")
	h.publish("plugin=2", "Depends: core (= 2)")
	h.versions("foreign:i386", "Depends: multi")
	h.publish("multi=1", "Multi-Arch: same")
	h.publish("multi:i386=1", "Multi-Arch: same")
	h.start("libc=1 loose=1 tight=1 breaker=1 core=1 plugin=1 foreign:i386=1 multi")
	h.ran = nil
	tx := h.prepare("libc=2 loose=2 tight=2 breaker=2 core=2 plugin=2 foreign:i386=2", "own=1 shared=1 multi:i386=1")
	h.equal(fmt.Sprint(slices.DeleteFunc(h.ran, func(name string) bool { return !strings.HasPrefix(name, "apt") })), "[apt-cache apt-cache apt-get]")
	h.equal(units(tx), "breaker>shared>loose core+plugin foreign:i386+multi:i386 libc loose+own shared tight>shared>libc")
	for i := range tx.Units {
		h.must(h.Install(t.Context(), tx.Part([]int{i})))
	}
	h.expect("breaker=2 core=2 foreign:i386=2 libc=2 loose=2 multi=1 multi:i386=1 own=1 plugin=2 shared=1 tight=2")
	for i := range slices.Backward(tx.Units) {
		h.must(h.Undo(t.Context(), tx.Part([]int{i})))
	}
	h.expect("breaker=1 core=1 foreign:i386=1 libc=1 loose=1 multi=1 plugin=1 tight=1")
}

func TestPartsOfAFailedInstall(t *testing.T) {
	for _, script := range []string{"preinst", "postinst"} {
		t.Run(script, func(t *testing.T) {
			h := newHost(t)
			h.publish("bad=1", "Depends: common (= 1)")
			h.publish("bad=2", "Depends: common (= 2)", strings.Replace(failing, "postinst", script, 1))
			h.versions("common")
			h.versions("curl")
			h.publish("user=1", "Depends: bad")
			h.publish("user=2", "Depends: bad")
			h.start("bad=1 common=1 curl=1 user=1")
			tx := h.prepare("bad=2 common=2 curl=2 user=2", "")
			h.fails(h.Install(t.Context(), tx), "dpkg failed on bad", false)
			h.must(h.Undo(t.Context(), part(tx, "curl", "user")))
			h.equal(h.states("curl user"), "curl=1:installed user=1:installed")
			h.must(h.Install(t.Context(), part(tx, "curl")))
			h.must(h.Undo(t.Context(), part(tx, "bad")))
			h.must(h.Install(t.Context(), part(tx, "user")))
			h.expect("bad=1 common=1 curl=2 user=2")
		})
	}
}

func TestLeftUnconfigured(t *testing.T) {
	h := newHost(t)
	h.publish("app=1")
	h.publish("stuck=1", failing)
	h.publish("stuck=2")
	h.publish("needy=1", "Depends: nowhere")
	h.publish("early=1", "Depends: curl (>= 2)")
	h.versions("curl")
	h.versions("user", "Depends: stuck")
	h.publish("watcher=1", "DEBIAN/triggers<interest /usr/lib\n", "DEBIAN/postinst<#!/bin/sh\necho $1 >$DPKG_ROOT/watched")
	h.start("curl=1 user=1 watcher")
	for _, p := range parse("app=1 stuck=1 needy=1 early=1") {
		h.run("dpkg --unpack " + h.archive + "/main/" + deb(p))
	}
	list, err := h.Pending(t.Context())
	h.must(err)
	h.equal(fmt.Sprint(len(list.Updates), list.LeftOut), "3 []")
	tx := h.prepare("curl=2 stuck=2 user=2", "")
	h.equal(h.states("app"), "app=1:unpacked")
	h.must(h.Install(t.Context(), part(tx, "curl")))
	h.equal(h.states("app curl early needy stuck watcher"), "app=1:installed curl=2:installed early=1:installed needy=1:unpacked stuck=1:half-configured watcher=1:installed")
	h.equal(h.read("watched"), "triggered\n")
	if r, ok := errors.AsType[*pkgmgr.Refusal](h.Install(t.Context(), part(tx, "user"))); !ok || r.Code != reason.PackageUnresolved {
		t.Errorf("an update that needs an unconfigured package: %v", r)
	}
	h.equal(h.states("user"), "user=1:installed")
	h.must(h.Install(t.Context(), tx))
	h.equal(h.states("stuck user"), "stuck=2:installed user=2:installed")
	h.run("dpkg --purge early") // it needs curl 2
	h.must(h.Undo(t.Context(), tx))
	h.equal(h.states("curl stuck user"), "curl=1:installed stuck=1:half-configured user=1:installed")
}

func TestUndoRestoresFiles(t *testing.T) {
	t.Parallel()
	t.Run("sound host", func(t *testing.T) { undoRestoresFiles(newHost(t), false) })
	t.Run("beside a stuck package", func(t *testing.T) { undoRestoresFiles(newHost(t), true) })
}

func undoRestoresFiles(h *host, stuck bool) {
	h.publish("stuck=1", failing)
	h.publish("engine=1", "usr/bin/tool<1", "usr/bin/runtime<1", "usr/bin/alias>tool")
	h.publish("engine=2", "Depends: engine-cli, engine-runtime")
	for name, file := range map[string]string{"engine-cli": "tool", "engine-runtime": "runtime"} {
		h.publish(name+"=2", "Source: engine", "Breaks: engine (<< 2)", "Replaces: engine (<< 2)", "usr/bin/"+file+"<2")
	}
	h.publish("from=1", "usr/bin/moved<1", "usr/bin/moved link>moved")
	h.publish("from=2")
	h.versions("to", "Replaces: from (<< 2)", "usr/bin/moved<2", "usr/bin/moved link>moved")
	h.publish("victim=1", "usr/bin/taken<1")
	h.versions("taker", "Replaces: victim", "usr/bin/taken<2")
	h.start("engine=1 from=1 to=1 victim=1 taker=1")
	if stuck {
		h.run("dpkg --unpack " + h.archive + "/main/" + deb(parse("stuck=1")[0]))
	}
	tx := h.prepare("engine=2 from=2 to=2 taker=2", "engine-cli=2 engine-runtime=2")
	h.equal(units(tx), "engine+engine-cli+engine-runtime from+to taker")
	h.Cache.Limit = 0
	h.must(h.Prune(tx))
	h.must(h.Install(h.Context(), tx))
	h.must(h.Undo(h.Context(), tx))
	h.run("dpkg --purge stuck")
	h.expect("engine=1 from=1 taker=1 to=1 victim=1")
	for _, name := range []string{"tool", "runtime", "alias", "moved", "moved link", "taken"} {
		h.equal(name+h.read("usr/bin/"+name), name+"1")
	}
}

func TestUndoVerifiesFiles(t *testing.T) {
	h := newHost(t)
	h.publish("app=1", "usr/bin/tool<1", "usr/bin/generated<", "usr/share/doc/app/README<1", "etc/edited<1",
		"DEBIAN/postinst<#!/bin/sh\ncd $DPKG_ROOT\necho more >usr/bin/generated\nif [ -e harm ]; then echo 2 >usr/bin/tool; fi")
	h.publish("app=2", "etc/edited<2")
	h.start("app=1")
	tx := h.prepare("app=2", "")
	h.must(h.Install(t.Context(), tx))
	h.write("etc/edited", "mine")
	h.write("etc/dpkg/dpkg.cfg.d/docs", "path-exclude /usr/share/doc/*\n")
	h.write("etc/apt/apt.conf.d/docs", `DPkg::Options { "--path-exclude=/usr/share/doc/*"; };`) // dpkg reads its settings outside the root
	h.must(h.Undo(t.Context(), tx))
	h.equal(h.read("usr/share/doc/app/README"), "")

	released := tx // as earlier agents stored it
	released.Units, released.Differed = nil, nil
	h.must(h.Install(t.Context(), released))
	h.must(h.Undo(t.Context(), released))

	h.must(h.Install(t.Context(), tx))
	h.write("harm", "")
	h.fails(h.Undo(t.Context(), tx), "/usr/bin/tool", false)
}

func TestSummarize(t *testing.T) {
	paths := []string{"/usr/bin/tool"}
	for i := range maxDiffered {
		paths = append(paths, fmt.Sprintf("/usr/share/locale/%d/app.mo", i))
	}
	summary := summarize(paths)
	if len(summary) != 2 || !covers(summary, "/usr/share/locale/7/app.mo") || !covers(summary, "/usr/bin/tool") || covers(summary, "/usr/bin/other") {
		t.Errorf("got %.5q", summary)
	}
}

func TestNoLists(t *testing.T) {
	h := newHost(t)
	h.publish("app=1")
	h.start("app=1")
	h.write("etc/apt/sources.list", "deb [trusted=yes] copy:"+h.archive+" main/\n")
	h.refresh()
	_, err := h.Pending(t.Context())
	h.must(err)
	h.must(os.RemoveAll(h.Path("var/lib/apt/lists")))
	if _, err := h.Pending(t.Context()); !errors.Is(err, pkgmgr.ErrNoLists) {
		t.Errorf("got %v without lists", err)
	}
}

func TestRemoveOldKernels(t *testing.T) {
	h := newHost(t)
	var all []string
	publish := func(name string, parts ...string) {
		h.publish(name+"=1", parts...)
		all = append(all, name)
	}
	// 1 runs, 2 is the fallback, 3 is manual, 4 has held headers, 5 and 6 are unused, and 7 is needed.
	for _, n := range []string{"1", "2", "3", "4", "5", "6", "7", "10"} {
		publish("linux-image-6.1.0-" + n + "-amd64")
	}
	for _, n := range []string{"2", "4", "5"} {
		publish("linux-headers-6.1.0-"+n+"-amd64", "Depends: linux-headers-6.1.0-"+n+"-common")
		publish("linux-headers-6.1.0-" + n + "-common")
	}
	publish("linux-modules-extra-6.1.0-5-amd64", "Depends: linux-image-6.1.0-5-amd64")
	publish("linux-image-generic-hwe-22.04", "Depends: linux-image-6.1.0-7-amd64")
	publish("unused")
	h.start(strings.Join(all, " "))
	h.write("etc/apt/apt.conf.d/kernels", `APT::Protect-Kernels "false";`)
	h.run("apt-mark auto " + strings.Join(all, " "))
	h.run("apt-mark manual linux-image-6.1.0-3-amd64")
	h.run("apt-mark hold linux-headers-6.1.0-4-amd64")
	for _, want := range []string{"[6.1.0-5-amd64 6.1.0-6-amd64]", "[]"} {
		removed, err := h.RemoveOldKernels(t.Context(), []string{"6.1.0-2-amd64"})
		h.must(err)
		h.equal(fmt.Sprint(removed), want)
	}
	all = slices.DeleteFunc(all, func(name string) bool { return strings.Contains(name, "-5-") || strings.Contains(name, "-6-") })
	slices.Sort(all)
	h.expect(strings.Join(all, "=1 ") + "=1")
}
