package full

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/lab"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// debianUpdate is two versions of some packages in this machine's mirror.
type debianUpdate struct {
	names              []string
	oldFiles, newFiles []string
	// Sorted lists of NAME=VERSION.
	oldVersions, newVersions []string
}

// downloadUpdate downloads the update of each package that the hosts have of some source packages.
func (f *fleet) downloadUpdate(sources ...string) debianUpdate {
	f.Helper()
	var older, newer []string
	installed := f.script(f.Hosts()[0], `dpkg-query --show --showformat '${source:Package} ${Package}\n'`)
	for _, source := range sources {
		if !strings.Contains("\n"+installed, "\n"+source+" ") {
			f.Fatalf("the hosts have no package that is built from %s", source)
		}
	}
	for line := range strings.Lines(installed) {
		source, name, _ := strings.Cut(strings.TrimSpace(line), " ")
		if !slices.Contains(sources, source) {
			continue
		}
		var versions []string
		for offer := range strings.Lines(f.local("", "apt-cache", "madison", name)) {
			if fields := strings.Fields(offer); fields[len(fields)-1] == "Packages" {
				versions = append(versions, fields[2])
			}
		}
		slices.SortFunc(versions, func(a, b string) int { return packages.Deb.Compare(b, a) })
		if versions = slices.Compact(versions); len(versions) < 2 {
			f.Fatalf("this machine's apt sources offer %s only as %v; add a suite with another version, such as one from snapshot.debian.org", name, versions)
		}
		newer, older = append(newer, name+"="+versions[0]), append(older, name+"="+versions[1])
	}
	return f.download(older, newer)
}

// pendingLine matches an update from the security suite in a simulation by apt-get, and captures
// the package, its installed version and the new one.
var pendingLine = regexp.MustCompile(`(?m)^Inst (\S+) \[(\S+)\] \((\S+) .*Debian-Security`)

// downloadPending downloads all security updates that Debian has for the hosts.
func (f *fleet) downloadPending() debianUpdate {
	f.Helper()
	status := filepath.Join(f.writeFiles(map[string]string{"status": f.script(f.Hosts()[0], "cat /var/lib/dpkg/status") + "\n"}), "status")
	plan := f.local("", "apt-get", "--simulate", "-o", "Dir::State::status="+status, "-o", "Dir::Cache::pkgcache=", "upgrade")
	var older, newer []string
	for _, m := range pendingLine.FindAllStringSubmatch(plan, -1) {
		older, newer = append(older, m[1]+"="+m[2]), append(newer, m[1]+"="+m[3])
	}
	if len(newer) < 10 {
		f.Fatalf("this machine's apt sources offer only %d security updates for the hosts, too few for this test:\n%s", len(newer), plan)
	}
	return f.download(older, newer)
}

// download downloads both sides of an update, given as NAME=VERSION.
func (f *fleet) download(older, newer []string) (u debianUpdate) {
	f.Helper()
	files := func(exact []string) []string {
		dir := f.TempDir()
		f.local(dir, "apt-get", append([]string{"download"}, exact...)...)
		files, _ := filepath.Glob(filepath.Join(dir, "*.deb")) // the pattern is valid
		return files
	}
	for _, exact := range newer {
		name, _, _ := strings.Cut(exact, "=")
		u.names = append(u.names, name)
	}
	u.oldFiles, u.newFiles, u.oldVersions, u.newVersions = files(older), files(newer), slices.Sorted(slices.Values(older)), slices.Sorted(slices.Values(newer))
	return u
}

// files returns the packages of both sides, as an archive has them whose main suite still has the old versions.
func (u debianUpdate) files(more ...string) []string {
	return slices.Concat(u.oldFiles, u.newFiles, more)
}

func (f *fleet) hasVersions(u debianUpdate, want []string, hosts ...*lab.Host) {
	f.Helper()
	for _, h := range hosts {
		got := strings.Fields(f.script(h, "dpkg-query --show --showformat '${Package}=${Version} ' "+strings.Join(u.names, " ")))
		if slices.Sort(got); !slices.Equal(got, want) {
			f.Errorf("%s has %s, want %s", h.Name, got, want)
		}
	}
}

// replacedCode prints the replaced programs and libraries that any process maps. It does not use the agent.
const replacedCode = `cat /proc/[0-9]*/maps 2>/dev/null | grep -oE ' /(usr|lib)\S* \(deleted\)' | sort -u`

func (f *fleet) runsNoReplacedCode(hosts ...*lab.Host) {
	f.Helper()
	for _, h := range hosts {
		if files := f.script(h, replacedCode); files != "" {
			f.Errorf("processes on %s map replaced files:\n%s", h.Name, files)
		}
	}
}
