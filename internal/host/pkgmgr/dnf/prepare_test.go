package dnf

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/model/packages"
)

func TestOthersGoInWhenOneCannot(t *testing.T) {
	h := newHost(t, true)
	const kernel = "kernel-core\nProvides: installonlypkg(kernel)"
	h.publishEach("1", "curl", "app\nRequires: libold", "libold", "engine", "runtime", "vendor", "php", "renamed", kernel)
	h.publish("1", "main", "sibling", "sub")
	h.preinstall("curl=1 app=1 libold=1 engine=1 runtime=1 vendor=1 php=1 renamed=1 kernel-core=1 main=1 sibling=1 sub=1")
	h.publishEach("2", "curl", "app\nRequires: libnew", "libnew\nObsoletes: libold", "engine\nRequires: runtime >= 2", "runtime", "vendor",
		"successor\nObsoletes: renamed < 2", kernel)
	h.publish("2", "main\nObsoletes: sub < 2", "sibling")
	h.refresh(strings.Replace(advisory("SA-1", "security", "Important", "2"), `name="app"`, `name="successor"`, 1))
	h.equal(h.pending(), `app=2-1<1-1 app-src [] removes
curl=2-1<1-1 curl-src []
engine=2-1<1-1 engine-src []
kernel-core=2-1<1-1 kernel-core-src []
libnew=2-1<1-1 libnew-src [] removes
main=2-1<1-1 source [] removes
runtime=2-1<1-1 runtime-src []
sibling=2-1<1-1 source [] removes
successor=2-1<1-1 successor-src [] security removes
vendor=2-1<1-1 vendor-src []`)

	h.must(os.Remove(h.rpm("vendor=2")))
	h.write("boot/vmlinuz-1-1.noarch", "")
	h.must(os.Truncate(h.Path("boot/vmlinuz-1-1.noarch"), 1<<43)) // sparse; the next kernel is assumed to be as large
	tx := h.prepare("app=2 curl=2 engine=2 kernel-core=2 main=2 php=8 sibling=2 successor=2 vendor=2", "libnew=2")
	h.leftOut(tx, "app:removes engine:unresolved kernel-core:no-space main:removes php:not-offered sibling:removes successor:removes vendor:not-fetched")
	h.must(h.Install(t.Context(), tx))
	h.expect("app=1 curl=2 engine=1 kernel-core=1 libold=1 main=1 php=1 renamed=1 runtime=1 sibling=1 sub=1 vendor=1")
}

func TestRepositoryThatIsGone(t *testing.T) {
	h := newHost(t, true)
	h.publishEach("1", "curl", "tool")
	h.preinstall("curl=1 tool=1")
	h.publishEach("2", "curl", "tool")
	h.must(os.MkdirAll(h.work+"/vendor", 0o755))
	h.must(os.Rename(h.rpm("tool=2"), h.work+"/vendor/tool.rpm"))
	h.run("createrepo_c --no-database " + h.work + "/vendor")
	vendor := httptest.NewServer(http.FileServer(http.Dir(h.work + "/vendor")))
	defer vendor.Close()
	h.write("etc/yum.repos.d/a.repo", "[a-vendor]\nname=a\nproxy=\nbaseurl="+vendor.URL)
	h.refresh("")
	vendor.Close()
	h.write("etc/yum.repos.d/b.repo", "[b-never]\nname=b\nproxy=\nbaseurl="+vendor.URL+"/never")

	h.publishEach("3", "curl")
	h.run("createrepo_c --no-database " + h.work + "/repo")
	if err := h.Refresh(t.Context()); !errors.Is(err, boot.ErrForNow) || !strings.Contains(err.Error(), "a-vendor") {
		t.Errorf("got error %v, want a temporary one that names the repository", err)
	}
	h.equal(h.pending(), "curl=3-1<1-1 curl-src []\ntool=2-1<1-1 tool-src []")
	tx := h.prepare("curl=3 tool=2", "")
	h.leftOut(tx, "tool:not-fetched")
	h.must(h.Install(t.Context(), tx))
	h.expect("curl=3 tool=1")
}

func TestRepositoryPriority(t *testing.T) {
	h := newHost(t, true)
	h.publish("1", "app")
	h.publish("2", "app")
	h.preinstall("app=1")
	h.must(os.MkdirAll(h.work+"/first", 0o755))
	h.must(os.Rename(h.rpm("app=1"), h.work+"/first/app.rpm"))
	h.run("createrepo_c --no-database " + h.work + "/first")
	h.write("etc/yum.repos.d/first.repo", "[first]\nname=first\npriority=1\nbaseurl=file://"+h.work+"/first")
	h.refresh("")
	h.equal(h.pending(), "")
	h.leftOut(h.prepare("app=2", ""), "app:held")
}

func TestUnitsGoInAndOutSeparately(t *testing.T) {
	h := newHost(t, true)
	h.publishEach("1", "app\nRequires: lib", "lib", "curl\nRequires: lib", "giver\nFile: moved", "taker")
	h.preinstall("app=1 lib=1 curl=1 giver=1 taker=1")
	h.publishEach("2", "app\nRequires: lib >= 2, new", "lib", "new", "curl\nRequires: lib", "giver", "taker\nFile: moved")
	h.refresh("")
	tx := h.prepare("app=2 curl=2 giver=2 lib=2 taker=2", "new=2")
	unit := map[string]int{}
	for _, c := range tx.Changes {
		h.equal(c.Source, c.Name+"-src")
		unit[c.Name] = c.Unit
	}
	if len(tx.Units) != 4 || unit["giver"] != unit["taker"] || unit["new"] != unit["app"] ||
		!slices.Equal(tx.Units[unit["app"]].Needs, []int{unit["lib"]}) || len(tx.Units[unit["curl"]].Needs) > 0 {
		t.Fatalf("got units %v with needs %v", unit, tx.Units)
	}
	h.must(h.Install(t.Context(), tx.Part([]int{unit["curl"], unit["giver"]})))
	h.expect("app=1 curl=2 giver=2 lib=1 taker=2")
	h.must(h.Install(t.Context(), tx))
	h.must(h.Undo(t.Context(), tx.Part([]int{unit["app"], unit["giver"]})))
	h.expect("app=1 curl=2 giver=1 lib=2 taker=1")
	h.equal(h.read("opt/moved"), "1")
}

func TestNeedsFromHeaders(t *testing.T) {
	for name, c := range map[string]struct{ oldA, newA, oldB, newB, want string }{
		"a version that both have": {"", "R b >= 1", "P b = 1-1", "P b = 2-1", ""},
		"a newer version":          {"", "R b >= 2", "P b = 1-1", "P b = 2-1", "ab"},
		"an epoch":                 {"", "R b > 5", "P b = 4-1", "P b = 1:2-1", "ab"},
		"each exact version":       {"R b = 1", "R b = 2", "P b = 1-1", "P b = 2-1", "ab ba"},
		"a new symbol":             {"", "R libb.so(V2)(64bit)", "P libb.so(V1)(64bit)", "P libb.so(V2)(64bit)", "ab"},
		"a boolean dependency":     {"", "R ((b(x86-64) >= 2 with c) if d)", "P b(x86-64) = 1-1", "P b(x86-64) = 2-1", "ab"},
		"a boolean one, last":      {"", "R (c or b(x))", "", "P b(x)", "ab"},
		"a conflict with the old":  {"", "C b < 2", "P b = 1-1", "P b = 2-1", "ab"},
		"a conflict of the old":    {"C b >= 2", "", "P b = 1-1", "P b = 2-1", "ba"},
		"a required file":          {"", "R /bin/b", "", "F /bin/b", "ab"},
		"a file that moves":        {"F /bin/x", "", "", "F /bin/x", "ab ba"},
		"a shared directory":       {"F /etc/x", "F /etc/x", "", "F /etc/x", ""},
		"a capability that moves":  {"P x", "", "", "P x", "ab"},
	} {
		a, b := step{parseHeader(c.oldA), parseHeader(c.newA)}, step{parseHeader(c.oldB), parseHeader(c.newB)}
		a.dropKeptFiles()
		b.dropKeptFiles()
		pkgs := parse("a=2 b=2")
		needs := needsOf(map[packages.Package]step{pkgs[0]: a, pkgs[1]: b})
		var got []string
		for i, p := range pkgs {
			if slices.Contains(needs[p], pkgs[1-i]) {
				got = append(got, fmt.Sprint(p.Name, pkgs[1-i].Name))
			}
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestVersionOfAnotherModuleStream(t *testing.T) {
	h := newHost(t, true)
	h.publishEach("1", "curl", "php")
	h.preinstall("curl=1 php=1")
	h.publishEach("2", "curl")
	var modules string
	for _, stream := range []string{"7", "8"} {
		h.publishEach(stream, "php")
		modules += fmt.Sprintf(`---
document: modulemd
version: 2
data: {name: php, stream: "%s", version: 1, context: c, arch: %s, summary: s, description: d, license: {module: [MIT]}, artifacts: {rpms: ["php-0:%[1]s-1.noarch"]}}
...
`, stream, h.run("uname -m"))
	}
	h.put(h.work+"/modules.yaml", modules)
	h.write("etc/dnf/modules.d/php.module", "[php]\nname=php\nstream=7\nprofiles=\nstate=enabled\n")
	h.run("createrepo_c --no-database " + h.work + "/repo")
	h.run("modifyrepo_c --mdtype=modules " + h.work + "/modules.yaml " + h.work + "/repo/repodata")
	h.must(h.Refresh(t.Context()))
	h.equal(h.pending(), "curl=2-1<1-1 curl-src []\nphp=7-1<1-1 php-src [] irreversible")
	tx := h.prepare("curl=2 php=8", "")
	h.leftOut(tx, "php:not-offered")
	h.must(h.Install(t.Context(), tx))
	h.expect("curl=2 php=1")
	h.leftOut(h.prepare("php=7", ""), "")
}
