package apt

import (
	"cmp"
	"context"
	"net/url"
	"path/filepath"
	"strings"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// archive is one package list that apt has downloaded.
type archive struct {
	uri, origin, label, suite, codename, version, component, file string
	// release is the suite as the host's sources spell it.
	release string
	// base is set if this or another list of the same suite has basePackage.
	base bool
}

// archives are the host's lists, by the description that "apt-cache policy" prints.
type archives map[string]*archive

// indexTargets returns apt's description of its package lists. It asks once for each scratch directory.
func (m manager) indexTargets(ctx context.Context) (string, error) {
	dir := pkgmgr.Scratch(ctx)
	if dir == "" {
		return m.apt(ctx, "apt-get", "indextargets", "Created-By: Packages")
	}
	file := filepath.Join(dir, "indextargets")
	if kept, err := safefile.ReadFile(file); err == nil {
		return string(kept), nil
	}
	out, err := m.apt(ctx, "apt-get", "indextargets", "Created-By: Packages")
	if err == nil && safefile.WriteFile(file, []byte(out), 0o600) != nil {
		_ = safefile.Remove(file) // a part must not pass for the whole
	}
	return out, err
}

func (m manager) archives(ctx context.Context) (archives, error) {
	out, err := m.indexTargets(ctx)
	all := archives{}
	for stanza := range strings.SplitSeq(out, "\n\n") {
		if f := fieldsOf(stanza); f["Filename"] != "" {
			all[words(f["Description"])] = &archive{uri: f["Repo-URI"], origin: f["Origin"], label: f["Label"], suite: f["Suite"], codename: f["Codename"], version: f["Version"], release: f["Release"],
				component: f["Component"], file: f["Filename"]}
		}
	}
	return all, err
}

func words(text string) string { return strings.Join(strings.Fields(text), " ") }

// basePackage tells a mirror of the distribution from a third party, because mirrors rewrite the origin.
// Some third parties have their own libc, but only a distribution has this one.
const basePackage = "base-files"

// markBase finds the suites that have basePackage.
func (all archives) markBase(of policy) {
	for _, o := range of.versions {
		for _, list := range o.lists {
			for _, a := range all {
				a.base = a.base || all[list] != nil && a.uri == all[list].uri && a.release == all[list].release
			}
		}
	}
}

// official reports whether the archive has the origin that its distribution gave it.
func (a *archive) official() bool {
	return a.origin == "Debian" || a.origin == "Raspbian" || a.extended() || strings.HasPrefix(a.origin, "Ubuntu")
}

// republished reports whether a tool such as aptly has made the suite. That may keep the origin, but writes no version.
func (a *archive) republished() bool { return !a.official() || a.version == "" }

// backports reports whether the suite has newer upstream versions, which no security team rates.
func (a *archive) backports() bool {
	return a.origin == "Debian Backports" || a.official() && strings.HasSuffix(a.suite, "-backports")
}

// extended reports whether the archive continues the support of a release that has reached its end.
func (a *archive) extended() bool {
	return a.origin == "UbuntuESM" || strings.HasPrefix(a.origin, "Freexian")
}

func (a *archive) security() bool {
	return a.extended() || a.label == "Debian-Security" || strings.Contains(a.suite+" "+a.codename+" "+a.release, "-security")
}

// thirdParty returns the zero value for an archive of the distribution, and for a mirror of one.
func (a *archive) thirdParty() packages.Origin {
	if a.backports() {
		return packages.Origin{Name: packages.Printable(strings.TrimSuffix(a.origin, " Backports") + " Backports")}
	}
	if a.official() || a.base || a.security() {
		return packages.Origin{}
	}
	site := ""
	if u, err := url.Parse(a.uri); err == nil {
		site = u.Hostname()
	}
	return packages.Origin{Name: packages.Printable(cmp.Or(a.origin, a.label, site, "local")), Site: packages.Printable(site)}
}

// originOf returns where a version is offered, and whether it is. The distribution counts before a third party.
func (all archives) originOf(o offer) (origin packages.Origin, offered bool) {
	for _, list := range o.lists {
		if a := all[list]; a != nil {
			if a.thirdParty() == (packages.Origin{}) {
				return packages.Origin{}, true
			}
			origin = cmp.Or(origin, a.thirdParty())
		}
	}
	return origin, o.archived
}

// originOfInstalled is originOf for an installed version, which its archive may have replaced by a newer
// one. The distribution's successor counts before that of a third party, so that its fixes stay in view.
func (all archives) originOfInstalled(p policy, version string) packages.Origin {
	if origin, offered := all.originOf(p.versions[version]); offered {
		return origin
	}
	for _, newer := range p.offered() {
		if origin, _ := all.originOf(p.versions[newer]); older(version, newer) && origin == (packages.Origin{}) {
			return origin
		}
	}
	origin, _ := all.originOf(p.versions[p.candidate])
	return origin
}

// lacksSecurity returns why a host gets no security updates, or "". A republished mirror
// may have merged the security suite into another, so only the advisories can show what that lacks.
func (all archives) lacksSecurity(host pkgmgr.Release) string {
	rolling := !strings.ContainsAny(host.Release, "0123456789")
	if host.OS != "debian" && host.OS != "ubuntu" || rolling {
		return ""
	}
	for _, a := range all {
		ofRelease := a.republished() || a.extended() || a.version == host.Release || strings.HasPrefix(a.version, host.Release+".")
		coversBase := a.security() && a.origin != "UbuntuESMApps" && ofRelease
		if coversBase || a.base && a.republished() && !a.backports() {
			return ""
		}
	}
	line := "deb https://security.debian.org/debian-security " + cmp.Or(host.Codename, "CODENAME") + "-security main"
	if host.OS == "ubuntu" {
		line = "deb http://archive.ubuntu.com/ubuntu " + cmp.Or(host.Codename, "CODENAME") + "-security main restricted universe"
	}
	return "apt has no source of security updates for " + host.OS + " " + host.Release + `; add "` + line + `" or its mirror to the sources, and run "apt-get update"`
}
