package dnf

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// host is a scratch root that the real dnf and rpm work on, with one repository on loopback.
type host struct {
	*testing.T
	manager
	work, log string
	server    *httptest.Server
	warnings  strings.Builder
	five      bool // the machine's dnf is dnf 5, as under make test-dnf5
}

// newHost skips a long test unless AFLOAT_DNF is set: each run of dnf takes about half a second.
func newHost(t *testing.T, long bool) *host {
	t.Helper()
	if long && os.Getenv("AFLOAT_DNF") == "" {
		t.Skip("make test-dnf runs it")
	}
	for _, tool := range []string{"dnf", "rpmbuild", "createrepo_c"} {
		if _, err := exec.LookPath(tool); testing.Short() || err != nil || os.Getuid() != 0 {
			t.Skip("needs dnf, rpmbuild and createrepo_c, and root for rpm")
		}
	}
	t.Parallel()
	h := &host{T: t, work: t.TempDir()}
	h.Options = pkgmgr.Options{Root: t.TempDir(), Run: h.tool, Ask: h.tool, Cache: pkgmgr.Cache{Dir: h.work + "/cache", Limit: 1 << 30}}
	h.Options.Log = slog.New(slog.NewTextHandler(&h.warnings, nil))
	h.server = httptest.NewServer(http.FileServer(http.Dir(h.work + "/repo")))
	t.Cleanup(func() {
		if h.server.Close(); t.Failed() {
			t.Log(h.log[max(0, len(h.log)-4000):])
		}
	})
	h.put(h.work+"/bin/dnf", fmt.Sprintf("#!/bin/sh\nexec /usr/bin/dnf --installroot=%[1]s --releasever=9 --config=%[1]s/etc/dnf/dnf.conf \"$@\"", h.Root))
	h.put(h.work+"/bin/rpm", fmt.Sprintf("#!/bin/sh\nexec /usr/bin/rpm --root=%s \"$@\"", h.Root))
	h.put(h.work+"/.rpmmacros", "%_dbpath /var/lib/rpm\n%__os_install_post %{nil}\n%__check_files %{nil}\n%_gpg_name test@localhost\n%__gpg /usr/bin/gpg\n")
	h.must(os.MkdirAll(h.work+"/plugins", 0o755))
	if program, _ := os.Readlink("/usr/bin/dnf"); program == "dnf5" {
		h.five = true
		h.write("usr/bin/dnf5", "")
		h.must(os.Symlink(program, h.Path("usr/bin/dnf")))
	} else {
		plugin, _ := filepath.Glob("/usr/lib/python3*/*-packages/dnf-plugins/versionlock.py")
		h.run("cp " + strings.Join(plugin, " ") + " " + h.work + "/plugins")
	}
	h.configure("")
	h.write("etc/dnf/plugins/versionlock.conf", "[main]\nenabled=1\nlocklist="+h.Path("etc/dnf/plugins/versionlock.list"))
	h.write("etc/dnf/plugins/versionlock.list", "")
	h.write("etc/yum.repos.d/test.repo", "[test]\nname=test\nproxy=\nbaseurl="+h.server.URL)
	h.write("proc/sys/kernel/osrelease", "1-1.noarch\n")
	h.must(os.MkdirAll(h.Path("usr"), 0o755))
	return h
}

// either returns the first text for dnf 4, and the second for dnf 5.
func (h *host) either(four, five string) string {
	if h.five {
		return five
	}
	return four
}

func (h *host) configure(more string) {
	paths := fmt.Sprintf("reposdir=%[1]s/etc/yum.repos.d\npluginconfpath=%[1]s/etc/dnf/plugins\npluginpath=%s/plugins", h.Root, h.work)
	h.write("etc/dnf/dnf.conf", "[main]\nretries=1\ninstallonly_limit=2\nskip_if_unavailable=True\ncolor=always\n"+h.either(paths, "plugins=False\nskip_broken=True\nskip_unavailable=True")+"\n"+more+"\n")
}

func (h *host) tool(ctx context.Context, name string, args ...string) (string, error) {
	out, err := boot.Here(ctx, "env", append([]string{"HOME=" + h.work, "PATH=" + h.work + "/bin:" + os.Getenv("PATH"), name}, args...)...)
	h.log += fmt.Sprintf("$ %s %s\n%s%s", name, strings.Join(args, " "), out, boot.Complaint(err))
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

// parse reads "name=version". The release is always 1.
func parse(specs string) (pkgs []packages.Package) {
	for spec := range strings.FieldsSeq(specs) {
		name, version, _ := strings.Cut(spec, "=")
		pkgs = append(pkgs, pkg(name, "noarch", version+"-1"))
	}
	return pkgs
}

// publish builds one version of several packages from one source. Each is a name, followed by lines
// of tags, and then by a scriptlet in Lua. The tag "File: NAME" adds /opt/NAME.
func (h *host) publish(version string, pkgs ...string) {
	h.Helper()
	h.build("source", version, pkgs...)
}

// publishEach builds each package from a source of its own, whose name ends in "-src".
func (h *host) publishEach(version string, pkgs ...string) {
	h.Helper()
	for _, p := range pkgs {
		h.build(strings.Fields(p)[0]+"-src", version, p)
	}
}

var fileTag = regexp.MustCompile(`(?m)^File: (.*)$`)

func (h *host) build(source, version string, pkgs ...string) {
	h.Helper()
	spec := "Name: " + source + "\nVersion: " + version + "\nRelease: 1\nSummary: test\nLicense: none\nBuildArch: noarch\nAutoReqProv: no\n%description\n"
	install := "%install\nmkdir -p %{buildroot}/etc %{buildroot}/opt\n"
	for _, p := range pkgs {
		head, scripts, _ := strings.Cut(p+"\n", "\n%")
		name, tags, _ := strings.Cut(head, "\n")
		files := ""
		if !strings.HasPrefix(name, "kernel") {
			files = "/opt/" + name + "\n%config(noreplace) /etc/" + name
			install += fmt.Sprintf("printf %s | tee %%{buildroot}/opt/%s >%%{buildroot}/etc/%[2]s\n", version, name)
		}
		for _, tag := range fileTag.FindAllStringSubmatch(tags, -1) {
			files += "\n/opt/" + tag[1]
			install += fmt.Sprintf("printf %s >%%{buildroot}/opt/%s\n", version, tag[1])
		}
		spec += fmt.Sprintf("%%package -n %s\nSummary: test\n%s\n%%description -n %[1]s\n%%files -n %[1]s\n%[3]s\n", name, fileTag.ReplaceAllString(tags, ""), files)
		if script, body, ok := strings.Cut(scripts, " "); ok {
			spec += fmt.Sprintf("%%%s -n %s -p <lua>\n%s\n", script, name, body)
		}
	}
	h.put(h.work+"/source.spec", spec+install)
	_, err := h.tool(h.Context(), "rpmbuild", "-bb", "--quiet", "--define", "_rpmdir "+h.work+"/repo", h.work+"/source.spec")
	h.must(err)
}

func (h *host) rpm(spec string) string {
	return h.work + "/repo/noarch/" + nevra(parse(spec)[0]) + ".rpm"
}

func (h *host) refresh(updateinfo string) {
	h.Helper()
	h.run("createrepo_c --no-database " + h.work + "/repo")
	if updateinfo != "" {
		h.put(h.work+"/updateinfo.xml", "<updates>"+updateinfo+"</updates>")
		h.run("modifyrepo_c " + h.work + "/updateinfo.xml " + h.work + "/repo/repodata")
	}
	h.must(h.Refresh(h.Context()))
}

func (h *host) prepare(wanted, dependencies string) pkgmgr.Transaction {
	h.Helper()
	t, err := h.Prepare(h.Context(), &packages.Set{Packages: parse(wanted), Dependencies: parse(dependencies)})
	h.must(err)
	return t
}

// expect checks which packages are installed, and that they have their files.
func (h *host) expect(want string) {
	h.Helper()
	got := slices.Sorted(strings.FieldsSeq(h.run(`rpm -qa --qf %{NAME}=%{VERSION}\n`)))
	got = slices.DeleteFunc(got, func(spec string) bool { return strings.HasPrefix(spec, "gpg-pubkey") })
	h.equal(strings.Join(got, " "), want)
	for _, p := range parse(want) {
		if !strings.HasPrefix(p.Name, "kernel") {
			h.equal(h.read("opt/"+p.Name)+"-1", p.Version)
		}
	}
	if h.interrupted() {
		h.Fatal("the transaction is still marked as running")
	}
}

func (h *host) pending() string {
	h.Helper()
	list, err := h.Pending(h.Context())
	h.must(cmp.Or(err, list.Validate()))
	var got []string
	for _, u := range list.Updates {
		line := fmt.Sprintf("%s<%s %s %v", u.Package, u.Installed, u.Source, u.Advisories)
		for i, set := range []bool{u.Security, u.Held, u.Irreversible} {
			if set {
				line += []string{" security", " held", " irreversible"}[i]
			}
		}
		if code := codeOf(list.LeftOut, u.Package); u.Held != (code == "held") {
			h.Errorf("%s: Held is %t, and the code %q", u.Package, u.Held, code)
		} else if code != "" && !u.Held {
			line += " " + code
		}
		got = append(got, line)
	}
	return strings.Join(got, "\n")
}

// codeOf returns why a package is left out, without the prefix of the code, or "".
func codeOf(all []packages.LeftOut, p packages.Package) (codes string) {
	for _, l := range all {
		if slices.Contains(l.Packages, p) {
			codes += strings.TrimPrefix(string(l.Code), "package-")
		}
	}
	return codes
}

// leftOut checks the reasons in a transaction, written as "name:code".
func (h *host) leftOut(t pkgmgr.Transaction, want string) {
	h.Helper()
	var got []string
	for _, l := range t.LeftOut {
		if h.Logf("%v", l); l.Detail == "" {
			h.Errorf("%v has no detail", l)
		}
		for _, p := range l.Packages {
			got = append(got, p.Name+":"+codeOf(t.LeftOut, p))
		}
	}
	slices.Sort(got)
	h.equal(strings.Join(got, " "), want)
}

// preinstall installs packages with rpm, which is faster than dnf.
func (h *host) preinstall(specs string) {
	h.Helper()
	command := "rpm -i"
	for spec := range strings.FieldsSeq(specs) {
		command += " " + h.rpm(spec)
	}
	h.run(command)
}

func advisory(id, kind, severity, version string, cves ...string) string {
	var references string
	for _, cve := range cves {
		references += fmt.Sprintf(`<reference type="cve" id=%q href="x"/>`, cve)
	}
	return fmt.Sprintf(`<update type=%q status="final"><id>%s</id><title>a: title</title><severity>%s</severity><issued date="2026-01-01 00:00:00"/><description>Also see:
CVE-1999-9999</description><references>%s</references><pkglist><collection><package name="app" epoch="0" version=%q release="1" arch="noarch"><filename>app.rpm</filename></package></collection></pkglist></update>`,
		kind, id, severity, references, version)
}

func TestInstallAndRevert(t *testing.T) {
	h := newHost(t, false)
	h.publish("1", "app\nRequires: lib", "lib")
	h.publish("2", "app\nRequires: lib >= 2, new", "lib", "new\nRequires: lib >= 2")
	h.publish("3", "app\nRequires: lib >= 3, new", "lib", "new")
	h.refresh(advisory("SA-1", "security", "Low", "1", "CVE-2026-1") + advisory("SA-2", "security", "Important", "2", "CVE-2026-2", "CVE-2026-3") + advisory("BA-3", "bugfix", "None", "3"))
	h.run("dnf install -y app-1 -x lib-2,lib-3")
	h.write("etc/app", "mine")
	h.equal(h.pending(), "app=3-1<1-1 source [{SA-2 high [CVE-2026-2 CVE-2026-3]}] security\nlib=3-1<1-1 source []\nnew=3-1< source []")
	tx := h.prepare("app=2 absent=2", "lib=2 new=2")
	h.leftOut(tx, "absent:not-needed")
	h.expect("app=1 lib=1")

	h.server.Close()
	h.must(h.Install(t.Context(), tx))
	h.expect("app=2 lib=2 new=2")
	h.equal(h.read("etc/app")+h.read("etc/app.rpmnew")+h.read("etc/lib"), "mine22")
	reasons := func() string {
		return strings.ToLower(h.run(`dnf repoquery -q -C --installed --qf %{name}:%{reason}\n`))
	}
	h.equal(reasons(), "app:user lib:dependency new:dependency")
	for range 2 {
		h.must(h.Undo(t.Context(), tx))
		h.expect("app=1 lib=1")
	}
	h.equal(h.read("etc/app")+h.read("etc/lib"), "mine1")
	h.equal(reasons(), "app:user lib:dependency")
}

func TestHoldsAndKernels(t *testing.T) {
	h := newHost(t, true)
	for _, v := range []string{"1", "2", "3"} {
		h.publish(v, "locked\nRequires: tied = "+v, "tied")
		h.publishEach(v, "excluded", "free", "kernel-core\nProvides: installonlypkg(kernel)")
	}
	h.refresh("")
	h.run("dnf install -y locked-1 tied-1 excluded-1 free-1 kernel-core-1 kernel-core-2")
	h.run("dnf versionlock add locked")
	h.configure("exclude=excl*")
	h.equal(h.pending(), "excluded=3-1<1-1 excluded-src [] held\nfree=3-1<1-1 free-src []\nkernel-core=3-1<2-1 kernel-core-src []\nlocked=3-1<1-1 source [] held\ntied=3-1<1-1 source [] held")
	tx := h.prepare("excluded=2 free=2 kernel-core=3 locked=2 tied=2", "")
	h.leftOut(tx, "excluded:held locked:held tied:held")
	const updated = "excluded=1 free=2 kernel-core=1 kernel-core=2 kernel-core=3 locked=1 tied=1"
	for range 2 {
		h.must(h.Install(t.Context(), tx))
		h.expect(updated)
	}
	h.run("dnf versionlock add free")
	h.fails(h.Undo(t.Context(), tx), "free has a version lock", false)
	h.run("dnf versionlock delete free")
	h.write("proc/sys/kernel/osrelease", "3-1.noarch\n")
	h.must(h.Undo(t.Context(), tx))
	h.expect(strings.Replace(updated, "free=2", "free=1", 1))
	h.write("proc/sys/kernel/osrelease", "2-1.noarch\n")
	h.must(h.Undo(t.Context(), tx))
	h.expect("excluded=1 free=1 kernel-core=1 kernel-core=2 locked=1 tied=1")
}

func TestRefusals(t *testing.T) {
	h := newHost(t, true)
	h.publish("1", "app", "other")
	h.publish("2", "app\nObsoletes: other", "lib")
	h.publish("3", "app\nRequires: lib")
	h.publish("4", "app\nConflicts: other")
	h.publish("5", "app")
	h.refresh("")
	h.run("dnf install -y app-1 other-1 --setopt=obsoletes=0")
	h.must(os.Remove(h.rpm("app=5")))
	for _, c := range [][3]string{
		{"app=2", "", "app:removes"},
		{"app=3", "", "app:unresolved"},
		{"app=3", "lib=1", "app:unresolved"},
		{"app=4", "", "app:unresolved"},
		{"app=5", "", "app:not-fetched"},
		{"app=6", "", "app:not-offered"},
		{"app=1", "", "app:not-needed"},
	} {
		tx := h.prepare(c[0], c[1])
		if h.leftOut(tx, c[2]); len(tx.Changes) > 0 {
			t.Errorf("%s: got changes %v", c[0], tx.Changes)
		}
	}
	tx := h.prepare("app=3", "lib=2")
	full := tx
	full.Space = 1 << 60
	h.fails(h.Install(t.Context(), full), "not enough disk space", false)

	lock, err := os.OpenFile(h.Path(locks[0]), os.O_RDWR, 0)
	h.must(err)
	h.must(unix.FcntlFlock(lock.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}))
	h.fails(h.Install(t.Context(), tx), "locked by", true)
	h.must(lock.Close())
	h.write("var/lib/dnf/rpmdb_lock.pid", fmt.Sprint(os.Getpid()))
	if h.five {
		lock, err = os.OpenFile(h.Path("var/lib/dnf/system-repo.lock"), os.O_RDWR, 0)
		h.must(err)
		h.must(unix.FcntlFlock(lock.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}))
	}
	h.fails(h.Install(t.Context(), tx), "locked by", true)
	_ = lock.Close() // dnf 4 has no second one
	h.must(os.Remove(h.Path("var/lib/dnf/rpmdb_lock.pid")))
	h.expect("app=1 other=1")

	h.server.Close()
	h.leftOut(h.prepare("app=5", ""), "app:not-fetched")
	h.fails(h.Refresh(t.Context()), "Failed to download metadata", true)
	h.must(os.RemoveAll(h.Path(h.either("var/cache/dnf", "var/cache/libdnf5"))))
	for _, skip := range []string{"True", "False"} {
		h.write("etc/yum.repos.d/test.repo", "[test]\nname=test\nskip_if_unavailable="+skip+"\nbaseurl="+h.server.URL)
		if _, err = h.Pending(t.Context()); !errors.Is(err, pkgmgr.ErrNoLists) {
			t.Errorf("skip_if_unavailable=%s: got error %v, want ErrNoLists", skip, err)
		}
	}
}

func TestSignatures(t *testing.T) {
	h := newHost(t, true)
	h.publish("1", "app", "unsigned")
	h.publish("2", "app", "unsigned")
	h.publish("3", "app")
	t.Cleanup(func() {
		_, _ = h.tool(context.Background(), "gpgconf", "--homedir", h.work+"/.gnupg", "--kill", "gpg-agent")
	})
	_, err := h.tool(t.Context(), "gpg", "--batch", "--passphrase", "", "--quick-generate-key", "test@localhost", "rsa2048")
	h.must(err)
	h.run("gpg --armor --output " + h.work + "/key --export")
	h.run("rpmsign --addsign " + h.rpm("app=1") + " " + h.rpm("app=2") + " " + h.rpm("unsigned=2"))
	h.refresh("")
	h.run("dnf install -y app-1 unsigned-1")
	h.write("etc/yum.repos.d/test.repo", h.read("etc/yum.repos.d/test.repo")+"\ngpgcheck=1\ngpgkey=file://"+h.work+"/key\n")
	for wanted, unsigned := range map[string]string{"app=3": "app=3", "unsigned=2": "unsigned=1"} {
		if h.leftOut(h.prepare(wanted, ""), parse(wanted)[0].Name+":not-fetched"); h.Cache.Has(file(parse(unsigned)[0])) {
			t.Errorf("%s is in the cache", unsigned)
		}
	}
	h.must(h.Install(t.Context(), h.prepare("app=2", "")))
	h.expect("app=2 unsigned=1")
}

func TestOldVersionLeftTheRepository(t *testing.T) {
	h := newHost(t, true)
	h.publish("1", "app")
	h.run("rpm -i " + h.rpm("app=1"))
	h.must(os.Remove(h.rpm("app=1")))
	h.publish("2", "app")
	h.refresh("")
	h.equal(h.pending(), "app=2-1<1-1 source [] irreversible")
	first := h.prepare("app=2", "")
	h.must(h.Install(t.Context(), first))
	h.fails(h.Undo(t.Context(), first), "no copy of app 1-1", false)

	h.must(os.Remove(h.rpm("app=2")))
	for i, script := range []string{"post", "pre", "posttrans"} {
		version := fmt.Sprint(3 + i)
		h.publish(version, "app\n%"+script+" error('broken')")
		h.refresh("")
		h.equal(h.pending(), "app="+version+"-1<2-1 source []")
		next := h.prepare("app="+version, "")
		err := h.Install(t.Context(), next)
		h.fails(err, "scriptlet of app failed", false)
		h.fails(err, "broken", false) // the scriptlet's own output
		h.equal(fmt.Sprint(pkgmgr.FailedPackages(err)), "[app]")
		h.must(h.Undo(t.Context(), next))
		h.expect("app=2")
	}
}

// A scriptlet kills the dnf that runs it, as a power cut would.
func TestRepairAfterKill(t *testing.T) {
	const kill = ` if os.remove("/armed") then posix.kill(posix.getprocessid("pid"), 9) end io.open("/ran", "w"):close()`
	for _, script := range []string{"post", "posttrans"} {
		for _, undo := range []bool{false, true} {
			t.Run(fmt.Sprint(script, "-", undo), func(t *testing.T) {
				h := newHost(t, true)
				h.publish("1", "app\nRequires: lib = 1", "lib")
				h.run("rpm -i " + h.rpm("app=1") + " " + h.rpm("lib=1"))
				h.publish("2", "app\nRequires: lib = 2, new\n%"+script+kill, "lib", "new")
				h.refresh("")
				h.write("etc/app", "mine")
				tx := h.prepare("app=2", "lib=2 new=2")
				h.write("armed", "")
				if err := h.Install(t.Context(), tx); err == nil || !h.interrupted() {
					t.Fatalf("dnf was not interrupted: %v", err)
				}
				if undo {
					h.must(h.Undo(t.Context(), tx))
					h.expect("app=1 lib=1")
				} else {
					h.must(h.Install(t.Context(), tx))
					h.expect("app=2 lib=2 new=2")
					h.must(os.Remove(h.Path("ran")))
				}
				h.equal(h.read("etc/app"), "mine")
			})
		}
	}
}

func TestOtherUpdaters(t *testing.T) {
	for timer, settings := range map[string]string{"dnf-automatic.timer": "automatic.conf", "dnf5-automatic.timer": "dnf5-plugins/automatic.conf"} {
		t.Run(timer, func(t *testing.T) {
			h := newHost(t, false)
			h.write("usr/lib/systemd/system/"+timer, "[Install]\nWantedBy=timers.target\n")
			h.run("systemctl --root=" + h.Root + " enable " + timer)
			h.equal(fmt.Sprint(h.OtherUpdaters(t.Context())), "[]")
			h.write("etc/dnf/"+settings, "[commands]\napply_updates = yes\n")
			h.equal(fmt.Sprint(h.OtherUpdaters(t.Context())), "[dnf-automatic]")
		})
	}
}

// dnf lists the packages that it cannot upgrade in the same table as the others.
func TestLongNamesAndBrokenUpdates(t *testing.T) {
	const long = "a-package-with-a-name-that-is-much-too-long-for-a-table-of-eighty-columns"
	h := newHost(t, true)
	h.publish("1", long+"\nEpoch: 3")
	h.publishEach("1", "broken")
	const broken = "broken=2-1<1-1 broken-src [] unresolved"
	h.run("rpm -i " + h.rpm(long+"=1") + " " + h.rpm("broken=1"))
	h.publishEach("2", "broken\nRequires: nothing")
	h.refresh("")
	h.equal(h.pending(), broken)
	h.publish("2.0123456789.0123456789.0123456789", long+"\nEpoch: 3")
	h.refresh("")
	h.equal(h.pending(), long+"=3:2.0123456789.0123456789.0123456789-1<3:1-1 source []\n"+broken)
	list, err := h.Pending(t.Context())
	h.must(err)
	h.equal(fmt.Sprint(list.Updates[0].Release(), " ", list.Updates[1].SourceVersion), "source=2.0123456789.0123456789.0123456789-1 ")
	h.leftOut(h.prepare("broken=2", ""), "broken:unresolved")
	h.must(h.Install(t.Context(), h.prepare(long+"=3:2.0123456789.0123456789.0123456789", "")))
	h.equal(h.pending(), broken)
}

func TestScriptletsOfDepartingVersions(t *testing.T) {
	for _, script := range []string{"preun", "postun"} {
		t.Run(script, func(t *testing.T) {
			h := newHost(t, true)
			broken := "\n%" + script + " error('broken')"
			h.publish("1", "app"+broken)
			h.publish("2", "app\nRequires: new"+broken, "new"+broken)
			h.preinstall("app=1")
			h.refresh("")
			tx := h.prepare("app=2", "new=2")
			h.must(h.Install(t.Context(), tx))
			h.expect("app=2 new=2")
			if !strings.Contains(h.warnings.String(), "WARN") {
				t.Error("no warning was logged")
			}
			h.must(h.Undo(t.Context(), tx))
			h.expect("app=1")
		})
	}
}

func TestTableThatDisagreesWithItsSummary(t *testing.T) {
	const rows = "Upgrading:\n app noarch 0:2-1 test 1.0 KiB\n   replacing app noarch 0:1-1 test 1.0 KiB\n"
	const summary = "\nTransaction Summary:\n Upgrading: 1 package\n Replacing: 1 package\n"
	for out, valid := range map[string]bool{rows + summary: true, rows: false, summary: false, "": false, rows + summary + " Removing: 1 package\n": false} {
		if _, err := parseTable(out, true); (err == nil) != valid {
			t.Errorf("%q: got error %v", out, err)
		}
	}
}

func TestScriptletFailsInBothVersions(t *testing.T) {
	h := newHost(t, true)
	script := fmt.Sprintf("app\n%%post if posix.access('/gone') or posix.access(%q) then error('broken') end", h.Path("gone"))
	h.publishEach("1", script, "curl", "zlib")
	h.run("rpm -i " + h.rpm("app=1") + " " + h.rpm("curl=1") + " " + h.rpm("zlib=1"))
	h.publishEach("2", script, "curl", "zlib")
	h.refresh("")
	h.must(os.WriteFile(h.Path("gone"), nil, 0o644))
	tx := h.prepare("app=2 curl=2", "")
	h.equal(fmt.Sprint(pkgmgr.FailedPackages(h.Install(t.Context(), tx))), "[app]")
	err := h.Undo(t.Context(), tx)
	h.equal(fmt.Sprint(pkgmgr.FailedPackages(err), pkgmgr.Unconfigured(err)), "[app] true")
	h.expect("app=1 curl=1 zlib=1")
	h.must(h.Install(t.Context(), h.prepare("curl=2 zlib=2", "")))
	h.expect("app=1 curl=2 zlib=2")
}
