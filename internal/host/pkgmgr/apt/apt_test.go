package apt

import (
	"cmp"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// host is a scratch root that the real apt and dpkg work on, with an archive of two suites.
type host struct {
	*testing.T
	manager
	archive string
	index   map[string]string // stanzas by "suite/file"
	mu      sync.Mutex        // guards ran and log
	ran     []string
	log     string
}

func newHost(t *testing.T) *host {
	t.Helper()
	if _, err := exec.LookPath("apt-get"); testing.Short() || err != nil || os.Getuid() != 0 {
		t.Skip("needs apt, and root for dpkg")
	}
	t.Parallel()
	h := &host{T: t, archive: t.TempDir(), index: map[string]string{}}
	h.Options = pkgmgr.Options{Root: t.TempDir(), Run: h.tool, Ask: h.tool, Cache: pkgmgr.Cache{Dir: filepath.Join(t.TempDir(), "cache"), Limit: 1 << 30}}
	for _, dir := range []string{"etc/apt/apt.conf.d", "etc/apt/preferences.d", "var/lib/dpkg/info", "var/lib/dpkg/updates", "var/lib/apt/lists/partial", "var/cache/apt/archives/partial", "var/log/apt"} {
		h.must(os.MkdirAll(h.Path(dir), 0o755))
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(h.log)
		}
	})
	h.write("var/lib/dpkg/status", "")
	h.write("var/lib/dpkg/arch", runtime.GOARCH+"\ni386\n")
	h.write("proc/sys/kernel/osrelease", "6.1.0-1-amd64\n")
	h.write("etc/machine-id", "0123456789abcdef0123456789abcdef\n")
	h.sources("[trusted=yes] file:" + h.archive)
	h.write("apt.conf", fmt.Sprintf(`Dir %q; Dir::State::status "%[1]s/var/lib/dpkg/status"; APT::Architectures { %q; "i386"; }; APT::Sandbox::User "root";
Acquire::Languages "none"; Acquire::Retries "0"; Acquire::http::Proxy "DIRECT"; Dir::Bin::Methods "/usr/lib/apt/methods"; Dir::Bin::dpkg "/usr/bin/dpkg";
DPkg::Options { "--root=%[1]s"; "--log=/dev/null"; };`, h.Root, runtime.GOARCH))
	return h
}

func (h *host) sources(address string) {
	h.write("etc/apt/sources.list", fmt.Sprintf("deb %s main/\ndeb %[1]s stable-security/\n", address))
}

func (h *host) tool(ctx context.Context, name string, args ...string) (string, error) {
	if name == "dpkg" {
		args = append([]string{"--root=" + h.Root, "--log=/dev/null"}, args...)
	}
	env := []string{"APT_CONFIG=" + h.Path("apt.conf"), "DPKG_ADMINDIR=" + h.Path("var/lib/dpkg"), "DPKG_FORCE=script-chrootless,unsafe-io,downgrade", name}
	out, err := boot.Here(ctx, "env", append(env, args...)...)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ran = append(h.ran, name)
	if name == "apt-get" || name == "dpkg" {
		h.log += fmt.Sprintf("$ %s %s\n%s%s", name, strings.Join(slices.DeleteFunc(slices.Clone(args), func(a string) bool { return a == "-o" || strings.Contains(a, "::") }), " "), out, boot.Complaint(err))
	}
	return out, err
}

func (h *host) must(err error) {
	h.Helper()
	if err != nil {
		h.Fatal(err)
	}
}

func (h *host) fails(err error, want string, forNow bool) {
	h.Helper()
	if err == nil || !strings.Contains(err.Error(), want) || errors.Is(err, boot.ErrForNow) != forNow {
		h.Fatalf("got error %v, want %q (temporary: %t)", err, want, forNow)
	}
}

func (h *host) equal(got, want string) {
	h.Helper()
	if got != want {
		h.Fatalf("got  %q\nwant %q", got, want)
	}
}

func (h *host) run(command string) string {
	h.Helper()
	f := strings.Fields(command)
	out, err := h.tool(h.Context(), f[0], f[1:]...)
	h.must(err)
	return strings.Join(strings.Fields(out), " ")
}

func (h *host) put(path, text string) {
	h.Helper()
	h.must(os.MkdirAll(filepath.Dir(path), 0o755))
	h.must(os.WriteFile(path, []byte(text), 0o755))
}

func (h *host) write(name, text string) { h.put(h.Path(name), text) }

func (h *host) read(name string) string {
	data, _ := os.ReadFile(h.Path(name))
	return string(data)
}

// parse reads "name=version" or "name:arch=version".
func parse(specs string) (pkgs []packages.Package) {
	for spec := range strings.FieldsSeq(specs) {
		id, version, _ := strings.Cut(spec, "=")
		name, arch, _ := strings.Cut(id, ":")
		pkgs = append(pkgs, packages.Package{Name: name, Arch: cmp.Or(arch, runtime.GOARCH), Version: version})
	}
	return pkgs
}

// publish builds a package. A part is a control field, "path<content", "path>link target", or "security".
func (h *host) publish(spec string, parts ...string) {
	h.Helper()
	p, tree, suite := parse(spec)[0], h.TempDir(), "main"
	control := fmt.Sprintf("Package: %s\nVersion: %s\nArchitecture: %s\nMaintainer: nobody <nobody@localhost>\n", p.Name, p.Version, p.Arch)
	own := "usr/lib/" + p.Arch + "/" + p.Name
	var conffiles, sums string
	for _, part := range append(parts, own+"<"+p.Version) {
		path, text, isFile := strings.Cut(part, "<")
		link, target, isLink := strings.Cut(part, ">")
		switch {
		case part == "security":
			suite = "stable-security"
		case strings.Contains(path, ": "):
			control += part + "\n"
		case isFile:
			if h.put(filepath.Join(tree, path), text); strings.HasPrefix(path, "etc/") {
				conffiles += "/" + path + "\n"
			} else if !strings.HasPrefix(path, "DEBIAN/") {
				sums += fmt.Sprintf("%x  %s\n", md5.Sum([]byte(text)), path)
			}
		case isLink:
			h.must(os.Symlink(target, filepath.Join(tree, link)))
		}
	}
	control += "Description: a test\n"
	h.put(filepath.Join(tree, "DEBIAN/control"), control)
	h.put(filepath.Join(tree, "DEBIAN/conffiles"), conffiles)
	h.put(filepath.Join(tree, "DEBIAN/md5sums"), sums)
	file := suite + "/" + strings.ReplaceAll(deb(p), "%3a", "-")
	h.must(os.MkdirAll(filepath.Join(h.archive, suite), 0o755))
	h.run("dpkg-deb --build -Znone " + tree + " " + filepath.Join(h.archive, file))
	data, err := os.ReadFile(filepath.Join(h.archive, file))
	h.must(err)
	h.index[file] = fmt.Sprintf("%sFilename: %s\nSize: %d\nSHA256: %x\n\n", control, file, len(data), sha256.Sum256(data))
}

// drop deletes versions from the archive.
func (h *host) drop(specs string) {
	for _, p := range parse(specs) {
		h.must(os.Remove(filepath.Join(h.archive, "main", deb(p))))
		delete(h.index, "main/"+deb(p))
	}
}

func (h *host) refresh() {
	h.Helper()
	for _, suite := range []string{"main", "stable-security"} {
		var index string
		for _, file := range slices.Sorted(maps.Keys(h.index)) {
			if filepath.Dir(file) == suite {
				index += h.index[file]
			}
		}
		h.put(filepath.Join(h.archive, suite, "Packages"), index)
		h.put(filepath.Join(h.archive, suite, "Release"), fmt.Sprintf("Suite: %s\nDate: Thu, 01 Jan 2026 00:00:00 UTC\nSHA256:\n %x %d Packages\n", suite, sha256.Sum256([]byte(index)), len(index)))
	}
	h.must(os.RemoveAll(h.Path("var/lib/apt/lists"))) // apt compares file times in whole seconds
	h.must(os.RemoveAll(h.Path("var/cache/apt/pkgcache.bin")))
	h.must(os.RemoveAll(h.Path("var/cache/apt/srcpkgcache.bin")))
	h.must(os.MkdirAll(h.Path("var/lib/apt/lists/partial"), 0o755))
	h.must(h.Refresh(h.Context()))
}

// start refreshes the lists and installs packages as an administrator would.
func (h *host) start(specs string) {
	h.Helper()
	h.refresh()
	h.run("apt-get install -y " + specs)
}

func (h *host) try(wanted, dependencies string) (pkgmgr.Transaction, error) {
	return h.Prepare(h.Context(), &packages.Set{Packages: parse(wanted), Dependencies: parse(dependencies)})
}

func (h *host) prepare(wanted, dependencies string) pkgmgr.Transaction {
	h.Helper()
	t, err := h.try(wanted, dependencies)
	h.must(err)
	return t
}

// codes describes the groups that are left out, in a fixed order.
func codes(left []packages.LeftOut) string {
	var words []string
	for _, l := range left {
		for _, p := range l.Packages {
			words = append(words, p.Name+":"+strings.TrimPrefix(string(l.Code), "package-"))
		}
	}
	slices.Sort(words)
	return strings.Join(words, " ")
}

// expect checks which packages are installed, that they have their files, and that dpkg has finished.
func (h *host) expect(want string) {
	h.Helper()
	db, err := h.installed(h.Context())
	h.must(err)
	var got []string
	for _, id := range db.where(func(id string, _ status) bool { return db.has(id) }) {
		got = append(got, exact(db[id].Package))
		h.equal(h.read("usr/lib/"+db[id].Arch+"/"+db[id].Name), db[id].Version)
	}
	if h.equal(strings.Join(got, " "), want); len(db.unfinished()) > 0 || h.journaled() {
		h.Fatalf("dpkg has not finished: %v", db)
	}
}

func TestInstallAndUndo(t *testing.T) {
	h := newHost(t)
	for _, v := range []string{"1", "2", "3"} {
		h.publish("lib++="+v, "Multi-Arch: same", "Source: lib")
		h.publish("lib++:i386="+v, "Multi-Arch: same", "Source: lib")
		h.publish("sibling="+v, "Source: lib")
		h.publish("new:all=1:" + v)
	}
	h.publish("app=1", "Depends: lib++", "etc/edited<1", "etc/plain<1")
	h.publish("app=2", "Pre-Depends: lib++ (>= 2)", "Depends: new", "Recommends: absent", "etc/edited<2", "etc/plain<2")
	h.publish("absent=2")
	h.start("app=1 lib++=1 lib++:i386=1 sibling=1")
	h.run("apt-mark auto lib++")
	h.write("etc/edited", "mine")
	tx := h.prepare("app=2 absent=2", "lib++=2 new:all=1:2 sibling=2")
	h.expect("app=1 lib++=1 lib++:i386=1 sibling=1")

	h.must(os.RemoveAll(h.archive))
	h.ran = nil
	h.must(h.Install(t.Context(), tx))
	h.equal(strings.Join(h.ran, " "), "dpkg-query apt-config apt-get dpkg-query")
	h.must(h.Install(t.Context(), tx))
	h.expect("app=2 lib++=2 lib++:i386=2 new=1:2 sibling=1")
	h.equal(h.read("etc/edited")+h.read("etc/plain"), "mine2")
	h.equal(h.run("apt-mark showauto"), "lib++ new")
	if again := h.prepare("app=2", ""); len(again.Changes) > 0 {
		t.Errorf("a second run would change %v", again.Changes)
	}
	for range 2 {
		h.must(h.Undo(t.Context(), tx))
		h.expect("app=1 lib++=1 lib++:i386=1 sibling=1")
	}
	h.equal(h.read("etc/edited")+h.read("etc/plain"), "mine1")
	h.equal(h.run("apt-mark showauto"), "lib++")
}

func TestPendingAndHolds(t *testing.T) {
	h := newHost(t)
	for _, v := range []string{"1", "2"} {
		h.publish("held="+v, "Depends: tied (= "+v+")")
		h.publish("tied=" + v)
		h.publish("pinned=" + v)
		h.publish("user="+v, "Depends: pinned (>= "+v+")")
		h.publish("phased="+v, "Phased-Update-Percentage: 99")
		h.publish("rebuilt="+v+"+b1", "Source: origin ("+v+")")
	}
	h.publish("curl=1")
	h.publish("curl=2", "security")
	h.publish("curl=3", "Depends: new")
	h.publish("new=1", "security")
	h.publish("banned=1")
	h.publish("needy=1")
	h.publish("needy=2", "Depends: banned")
	h.start("held=1 tied=1 pinned=1 user=1 phased=1 rebuilt=1+b1 curl=1 needy=1")
	h.run("apt-mark hold held banned")
	h.write("etc/apt/preferences.d/pin", "Package: pinned\nPin: version 1\nPin-Priority: 600\n")
	list, err := h.Pending(t.Context())
	h.must(cmp.Or(err, list.Validate()))
	var got []string
	for _, u := range list.Updates {
		got = append(got, fmt.Sprintf("%s<%s %s(%s<%s) security=%t held=%t", u.Package, u.Installed, u.Source, u.SourceVersion, u.SourceInstalled, u.Security, u.Held))
	}
	h.equal(strings.Join(got, "\n"), `banned=1< banned(<) security=false held=true
curl=3<1 curl(<) security=true held=false
held=2<1 held(<) security=false held=true
needy=2<1 needy(<) security=false held=true
new=1< new(<) security=true held=false
rebuilt=2+b1<1+b1 origin(2<1) security=false held=false
tied=2<1 tied(<) security=false held=true
user=2<1 user(<) security=false held=false`)
	h.equal(codes(list.LeftOut), "held:held needy:unresolved tied:unresolved user:unresolved")

	tx := h.prepare("held=2 tied=2 pinned=2 user=2 phased=2 curl=2 needy=2", "banned=1")
	h.equal(codes(tx.LeftOut), "held:held needy:unresolved pinned:held tied:unresolved user:unresolved")
	h.run("apt-mark hold curl")
	h.fails(h.Install(t.Context(), tx), "curl is excluded by the host (apt-mark hold)", false)
	h.must(h.Undo(t.Context(), tx))
	h.run("apt-mark unhold curl")
	h.must(h.Install(t.Context(), tx))
	h.expect("curl=2 held=1 needy=1 phased=2 pinned=1 rebuilt=1+b1 tied=1 user=1")
	h.equal(h.run("apt-mark showhold"), "banned held")
}

func TestRefusals(t *testing.T) {
	h := newHost(t)
	h.publish("app=1")
	h.publish("other=1")
	h.publish("lib=2")
	h.publish("app=2", "Conflicts: other")
	h.publish("app=3", "Depends: lib")
	h.publish("app=4", "Installed-Size: 900000000000")
	h.publish("app=5", "Depends: nowhere")
	h.publish("app=6")
	h.publish("app=7")
	h.publish("app=9", "Conflicts: other (<< 2)")
	h.publish("other=2", "Conflicts: app (<< 9)")
	h.start("app=1 other=1")
	h.drop("app=6")
	h.put(filepath.Join(h.archive, "main", deb(parse("app=7")[0])), "tampered")
	for _, c := range [][3]string{
		{"app=2", "", "removes"},
		{"app=3", "", "unresolved"},
		{"app=3", "lib=1", "not-offered"},
		{"app=4", "", "no-space"},
		{"app=5", "", "unresolved"},
		{"app=6", "", "not-fetched"},
		{"app=7", "", "not-fetched"},
		{"app=8", "", "not-offered"},
		{"app=1", "", "not-needed"},
	} {
		tx := h.prepare(c[0], c[1])
		h.equal(fmt.Sprint(codes(tx.LeftOut), tx.Changes), "app:"+c[2]+"[]")
	}
	h.equal(units(h.prepare("app=9", "other=2")), "app+other")
	_, err := h.try("-oDebug=1", "")
	h.fails(err, "invalid package name", false)
	tx := h.prepare("app=3", "lib=2")
	full := tx
	full.Space = 1 << 60
	h.fails(h.Install(t.Context(), full), "not enough disk space", false)

	lock, err := os.OpenFile(h.Path(locks[0]), os.O_RDWR, 0)
	h.must(err)
	h.must(unix.FcntlFlock(lock.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}))
	_, err = h.try("app=3", "lib=2")
	h.fails(err, "locked by", true)
	h.fails(h.Install(t.Context(), tx), "locked by", true)
	_, err = h.apt(t.Context(), "apt-get", "install", "app")
	h.fails(err, "lock", true)
	h.must(lock.Close())

	h.must(os.Remove(h.Cache.Path(tx.Changes[0].File)))
	h.fails(h.Install(t.Context(), tx), "no copy of app 3", false)
	h.expect("app=1 other=1")
}

func TestArchiveMustBeTrustedAndReachable(t *testing.T) {
	h := newHost(t)
	var stall atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if stall.Load() && strings.Contains(r.URL.Path, "app_2") {
			<-r.Context().Done()
			return
		}
		http.FileServer(http.Dir(h.archive)).ServeHTTP(w, r)
	}))
	defer server.Close()
	sources := func(option string) {
		h.write("etc/apt/sources.list", fmt.Sprintf("deb [%s=yes] %s main/\ndeb [trusted=yes] copy:%s stable-security/\n", option, server.URL, h.archive))
	}
	sources("trusted")
	for _, spec := range []string{"app=1", "app=2", "app=3", "curl=1"} {
		h.publish(spec)
	}
	h.publish("curl=2", "security")
	h.start("app=1 curl=1")
	onlyCurl := func(ctx context.Context, app string) {
		t.Helper()
		h.must(os.RemoveAll(h.Cache.Dir))
		tx, err := h.Prepare(ctx, &packages.Set{Packages: parse(app + " curl=2")})
		h.must(err)
		h.equal(units(tx)+" "+codes(tx.LeftOut), "curl app:not-fetched")
	}
	h.drop("app=3")
	onlyCurl(t.Context(), "app=3")

	sources("allow-insecure")
	h.write("etc/apt/apt.conf.d/lax", `APT::Get::AllowUnauthenticated "true";`)
	onlyCurl(t.Context(), "app=2")

	sources("trusted")
	stall.Store(true)
	ctx, cancel := context.WithTimeout(t.Context(), 16*time.Second)
	defer cancel()
	onlyCurl(ctx, "app=2")

	server.Close()
	onlyCurl(t.Context(), "app=2")
	h.fails(h.Refresh(t.Context()), "Failed to fetch", true)
}

func TestOldVersionLeftTheArchive(t *testing.T) {
	h := newHost(t)
	h.must(os.MkdirAll(h.Path("usr/lib"), 0o755))
	h.must(os.Symlink("usr/lib", h.Path("lib")))
	for _, v := range []string{"1", "2", "3"} {
		h.publish("app="+v, "etc/edited<"+v, "etc/plain<"+v, "etc/deleted<"+v, "lib/merged<"+v, "lib/link>merged", "usr/diverted<"+v, "usr/"+strings.Repeat("long", 40)+"<"+v,
			"DEBIAN/postinst<#!/bin/sh\necho "+v+" >$DPKG_ROOT/configured")
		h.publish("kept=" + v)
		h.publish("forged=" + v)
	}
	h.run("dpkg-divert --root " + h.Root + " --local --no-rename --divert /usr/elsewhere /usr/diverted")
	h.start("app=1 kept=1 forged=1")
	h.write("etc/edited", "mine")
	h.write("usr/diverted", "mine")
	h.must(os.Remove(h.Path("etc/deleted")))
	for from, to := range map[string]string{"kept=1": "kept=1", "forged=3": "forged=1"} {
		h.run("cp " + filepath.Join(h.archive, "main", deb(parse(from)[0])) + " " + h.Path("var/cache/apt/archives/"+deb(parse(to)[0])))
	}
	h.drop("app=1 kept=1 forged=1")
	h.refresh()
	files := func(v string) {
		t.Helper()
		link, _ := os.Readlink(h.Path("usr/lib/link"))
		_, err := os.Stat(h.Path("etc/deleted"))
		h.equal(fmt.Sprint(h.read("etc/edited"), h.read("usr/diverted"), link, err != nil), "mineminemergedtrue")
		h.equal(h.read("etc/plain")+h.read("lib/merged")+h.read("usr/elsewhere")+h.read("configured"), strings.Repeat(v, 4)+"\n")
	}
	tx := h.prepare("app=2 kept=2 forged=2", "")
	for _, c := range tx.Changes {
		if strings.Contains(c.OldFile, "repacked") == (c.Name == "kept") {
			t.Errorf("the old version of %s is %s", c.Name, c.OldFile)
		}
	}
	h.must(h.Install(t.Context(), tx))
	h.must(h.Undo(t.Context(), tx))
	h.expect("app=1 forged=1 kept=1")
	files("1")
	h.must(h.Install(t.Context(), tx))
	files("2")

	h.drop("app=2")
	h.refresh()
	next := h.prepare("app=3", "")
	h.equal(next.Changes[0].OldFile, tx.Changes[0].File)
	h.must(h.Install(t.Context(), next))
	h.must(h.Undo(t.Context(), tx))
	h.expect("app=3 forged=1 kept=1")
}

func TestFailingScript(t *testing.T) {
	for script, want := range map[string]string{"preinst": "pre-installation", "postinst": "post-installation"} {
		t.Run(script, func(t *testing.T) {
			h := newHost(t)
			h.publish("app=1", "Depends: common (= 1)")
			h.publish("common=1")
			h.publish("common=2")
			h.publish("new=1", "Depends: common (= 2)")
			h.publish("app=2", "Depends: common (= 2), new", "DEBIAN/"+script+"<#!/bin/sh\necho the reason\nexit 3")
			h.start("app=1 common=1")
			tx := h.prepare("app=2", "common=2 new=1")
			err := h.Install(t.Context(), tx)
			h.fails(err, "dpkg failed on app: ", false)
			h.fails(err, want, false)
			h.fails(err, "\nthe reason\n", false)
			h.must(h.Undo(t.Context(), tx))
			h.expect("app=1 common=1")
		})
	}
}

// A maintainer script kills the dpkg that runs it and that dpkg's apt-get, as a power cut would.
func TestRepairAfterKill(t *testing.T) {
	const kill = "<#!/bin/sh\nrm $DPKG_ROOT/armed 2>/dev/null || exit 0\nkill -9 $(cut -d' ' -f4 /proc/$PPID/stat) $PPID"
	for _, at := range []string{"app/preinst", "app/postinst", "new/preinst"} {
		for _, undo := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/undo=%t", at, undo), func(t *testing.T) {
				h := newHost(t)
				name, script, _ := strings.Cut(at, "/")
				parts := map[string][]string{name: {"DEBIAN/" + script + kill}}
				h.publish("app=1", "Depends: common (= 1)", "etc/edited<1")
				h.publish("common=1")
				h.publish("common=2")
				h.publish("new=1", parts["new"]...)
				h.publish("app=2", append(parts["app"], "Depends: common (= 2), new", "etc/edited<2")...)
				h.start("app=1 common=1")
				h.write("etc/edited", "mine")
				tx := h.prepare("app=2", "common=2 new=1")
				h.write("armed", "")
				if err := h.Install(t.Context(), tx); err == nil || !h.journaled() {
					t.Fatalf("dpkg was not interrupted: %v", err)
				}
				h.LockWait = 10 * time.Second
				if undo {
					h.must(h.Undo(t.Context(), tx))
					h.expect("app=1 common=1")
				} else {
					h.must(h.Install(t.Context(), tx))
					h.expect("app=2 common=2 new=1")
					h.equal(h.run("apt-mark showauto"), "new")
				}
				h.equal(h.read("etc/edited"), "mine")
			})
		}
	}
}

func TestUndoKeepsWhatIsInUse(t *testing.T) {
	h := newHost(t)
	const image = "linux-image-6.1.0-2-amd64"
	h.publish("meta=1")
	h.publish("meta=2", "Depends: lib, "+image)
	h.publish(image + "=2")
	h.publish("lib=1")
	h.publish("user=1", "Depends: lib")
	h.publish("strict=1", "Depends: meta (>= 2)")
	h.start("meta=1")
	tx := h.prepare("meta=2", "lib=1 "+image+"=2")
	h.must(h.Install(t.Context(), tx))
	h.run("apt-get install -y user strict")
	h.fails(h.Undo(t.Context(), tx), "the revert would remove strict", false)
	h.run("dpkg --remove strict")
	h.must(h.Undo(t.Context(), tx))
	h.expect("lib=1 " + image + "=2 meta=1 user=1")

	h.run("dpkg --remove user")
	h.write("proc/sys/kernel/osrelease", "6.1.0-2-amd64\n")
	h.must(h.Undo(t.Context(), tx))
	h.expect(image + "=2 meta=1")
}

func TestOtherUpdaters(t *testing.T) {
	h := newHost(t)
	h.write("usr/bin/unattended-upgrade", "")
	h.write("usr/lib/systemd/system/apt-daily-upgrade.timer", "[Install]\nWantedBy=timers.target\n")
	h.write("etc/apt/apt.conf.d/20auto", `APT::Periodic::Unattended-Upgrade "1";`)
	h.equal(fmt.Sprint(h.OtherUpdaters(t.Context())), "[]")
	h.run("systemctl --root=" + h.Root + " enable apt-daily-upgrade.timer")
	h.equal(fmt.Sprint(h.OtherUpdaters(t.Context())), "[unattended-upgrades]")
	h.write("etc/apt/apt.conf.d/20auto", `APT::Periodic::Unattended-Upgrade "0";`)
	h.equal(fmt.Sprint(h.OtherUpdaters(t.Context())), "[]")
}

// A system that excludes documentation has none of a metapackage's files.
func TestRepackedMetapackageSurvivesARevert(t *testing.T) {
	h := newHost(t)
	for _, v := range []string{"1", "2"} {
		h.publish("meta="+v, "usr/share/doc/meta/copyright<", "Depends: web (= "+v+")")
		h.publish("web="+v, "usr/share/doc/web/copyright<")
	}
	h.start("meta=1 web=1")
	h.must(os.RemoveAll(h.Path("usr/share/doc")))
	h.must(os.Remove(h.Path("usr/lib/" + runtime.GOARCH + "/meta")))
	h.drop("meta=1 web=1")
	h.refresh()
	tx := h.prepare("meta=2 web=2", "")
	h.must(h.Install(t.Context(), tx))
	h.must(h.Undo(t.Context(), tx))
	h.equal(h.run("dpkg-query --show meta web"), "meta 1 web 1")
}
