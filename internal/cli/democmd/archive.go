package democmd

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/model/advisory"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/sim"
)

// distro is a simulated distribution.
type distro struct {
	facts    wire.Facts
	format   packages.Format
	arch     string
	revision string      // format of a package's revision number
	kernels  []kernel.ID // the first is installed, the last becomes available on kernelDay
}

var (
	debian = &distro{wire.Facts{OS: "debian", Release: "12", Arch: "amd64", SecureBoot: "false"}, packages.Deb, "amd64", "-1+deb12u%d", []kernel.ID{
		{Release: "6.1.0-55-amd64", Version: "#1 SMP Debian 6.1.190-1 (simulated)", BuildID: "de55"},
		{Release: "6.1.0-56-amd64", Version: "#1 SMP Debian 6.1.195-1 (simulated)", BuildID: "de56"}}}
	ubuntu = &distro{wire.Facts{OS: "ubuntu", Release: "24.04", Arch: "amd64", SecureBoot: "false"}, packages.Deb, "amd64", "-1ubuntu0.%d", []kernel.ID{
		{Release: "6.8.0-90-generic", Version: "#91-Ubuntu SMP (simulated)", BuildID: "ab90"}}}
	rhel = &distro{wire.Facts{OS: "rhel", Release: "9.6", Arch: "amd64", SecureBoot: "false"}, packages.RPM, "x86_64", "-%d.el9", []kernel.ID{
		{Release: "5.14.0-570.el9.x86_64", Version: "#1 SMP (simulated)", BuildID: "ec57"}}}
	distros = []*distro{debian, ubuntu, rhel}
)

const kernelDay = 4

func (o *distro) libc() string {
	if o.format == packages.RPM {
		return "glibc"
	}
	return "libc6"
}

// release is a new version of a package. All identifiers carry the year 2099, so that nobody takes them for real.
type release struct {
	day            int // before today
	name, upstream string
	severity       string   // "" if it is no security update
	services       []string // that have the package, nil for all
}

// in returns the package that release n has in a distribution.
func (r release) in(o *distro, n int) packages.Package {
	if r.name == "libc6" {
		r.name = o.libc()
	}
	return packages.Package{Name: r.name, Arch: o.arch, Version: r.upstream + fmt.Sprintf(o.revision, n+2)}
}

func (r release) advisory(n int) packages.Advisory {
	return packages.Advisory{ID: fmt.Sprintf("DEMO-2099-%02d", n+1), Severity: r.severity, CVEs: []string{fmt.Sprintf("CVE-2099-%d", 2001+n)}}
}

// archive is the package archive of all distributions.
type archive struct {
	story        *story
	published    int // releases so far
	newKernel    bool
	repositories map[*distro]*sim.Repository
}

// repository returns that of a distribution.
func (a *archive) repository(o *distro) *sim.Repository {
	if a.repositories == nil {
		a.repositories = map[*distro]*sim.Repository{}
	}
	if a.repositories[o] == nil {
		a.repositories[o] = &sim.Repository{Platform: o.facts.Platform(), Format: o.format, Kernel: o.kernels[0].Release}
	}
	return a.repositories[o]
}

// publish makes the first n releases available.
func (a *archive) publish(n int, now time.Time) {
	for ; a.published < n; a.published++ {
		r := a.story.releases[a.published]
		for _, of := range a.story.roles {
			if r.services != nil && !slices.Contains(r.services, of.name) {
				continue
			}
			o := of.distro
			u := sim.Release{Package: r.in(o, a.published), Base: r.in(o, -1).Version, Security: r.severity != "", Hosts: of.name + "-*", At: now}
			if u.Security && o.format == packages.RPM { // apt has no advisories: see advisories
				u.Advisories = []packages.Advisory{r.advisory(a.published)}
			}
			a.repository(o).Publish(u)
		}
	}
}

// publishKernels makes the last kernel of each distribution available.
func (a *archive) publishKernels() {
	a.newKernel = true
	for _, o := range distros {
		a.repository(o).Kernel = o.kernels[len(o.kernels)-1].Release
	}
}

// advisories returns the feeds of Debian and Ubuntu.
func (a *archive) advisories(now time.Time) (*advisory.Data, error) {
	var file bytes.Buffer
	w := gzip.NewWriter(&file)
	fmt.Fprintln(w, "afloat-advisories 1")
	for _, o := range []*distro{debian, ubuntu} {
		fmt.Fprintln(w, "feed", o.facts.OS, o.facts.Release, "demo", now.Format(time.RFC3339))
		count := 0
		for n, r := range a.story.releases[:a.published] {
			if adv, p := r.advisory(n), r.in(o, n); r.severity != "" {
				fmt.Fprintf(w, "advisory %s %s %s\nfix %s %s %d\n", adv.ID, adv.Severity, adv.CVEs[0], p.Name, p.Version, count)
				count++
			}
		}
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	return advisory.Decode(&file)
}
