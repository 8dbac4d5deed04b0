package browser

import (
	"archive/zip"
	"encoding/json"
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
)

// TestPackageJobs asks the default demo about packages and their CVEs, each time from the overview.
func TestPackageJobs(t *testing.T) {
	t.Parallel()
	o := operator{demo: start(t, "Ctrl-C", "demo"), screen: desktop}
	o.tab = o.demo.signIn(t)
	for _, job := range []struct {
		name string
		do   func(operator)
	}{
		{"who has this package", operator.findPackage},
		{"a mistyped package", operator.mistypePackage},
		{"the CVEs of a host", operator.readHostCVEs},
		{"the CVEs of the fleet", operator.readFleetCVEs},
		{"prove it to an auditor", operator.exportCVEs},
		{"audit evidence", operator.findCVEsInEvidence},
	} {
		t.Run(job.name, func(t *testing.T) {
			o.in(t).open("/")
			if job.do(o); o.clicks > maxClicks {
				t.Errorf("%d clicks (limit: %d)", o.clicks, maxClicks)
			}
		})
	}
}

// exploitedInVPN is the exploited CVE of openvpn.
const exploitedInVPN = "CVE-2099-2012"

func (o operator) findPackage() {
	o.find("openssl")
	o.sees("#installed h2", "Installed on 200 hosts")
	o.sees("#installed", "3.0.17-1+deb12u2")
	o.sees("#installed", "batch-1")
	o.shows("3.0.17-1+deb12u2", "installed", "openssl")
	o.look("installed")
	if file := o.download("Hosts as CSV"); file != o.demo.afloat("installed", "openssl", "-o", "csv") || strings.Count(file, "\n") != 201 {
		o.Errorf("the file is not that of the command:\n%.2000s", file)
	}
}

func (o operator) mistypePackage() {
	o.find("opnevpn")
	o.sees("main", "Not found")
	o.look("installed-mistyped")
	o.follow("#nearest", "openvpn")
	if got := o.texts("#installed td a"); !slices.Equal(got, []string{"vpn-1", "vpn-2", "vpn-3"}) {
		o.Errorf("openvpn is on %q", got)
	}
	o.sees("#installed", "Not installed on 197 hosts")
}

func (o operator) readHostCVEs() {
	o.open("/hosts?q=vpn")
	o.sees("#hosts tr:has([href='/hosts/vpn-1']) [data-name=CVEs]", "Exploited")
	if got := o.texts("#hosts [data-name=CVEs] > span"); !slices.Equal(got, []string{"1", "1", "1"}) {
		o.Errorf("the VPN hosts have %q CVEs", got)
	}
	o.look("hosts-cves")
	o.follow("#hosts", "vpn-1")
	o.sees("#package-cves", exploitedInVPN)
	o.sees("#package-cves", "Update pending")
	o.shows(`"total": 1`, "host", "list", "--select", "name=vpn-1", "-o", "json")
	o.look("host-cves")
}

func (o operator) readFleetCVEs() {
	o.follow(menu, "Fixes")
	o.follow("main", "CVEs")
	for _, text := range []string{exploitedInVPN, "Exploited", "openvpn", "vpn-1"} {
		o.sees("#package-cves tbody tr:first-child", text)
	}
	o.look("package-cves")
}

var (
	openPackageCVE  = regexp.MustCompile(`(?m)^vpn-1,\w+,` + exploitedInVPN + `,20[^,]+,,exposed,,package,openvpn,critical,$`)
	fixedPackageCVE = regexp.MustCompile(`(?m)^web-1,\w+,CVE-2099-2007,20[^,]+,20[^,]+,fixed,package,package,libxml2,high,$`)
	fixedKernelCVE  = regexp.MustCompile(`(?m)^web-1,\w+,CVE-2099-1003,20[^,]+,20[^,]+,fixed,live patch,kernel,,critical,$`)
)

func (o operator) checkCVEs(file string) {
	o.Helper()
	for _, row := range []*regexp.Regexp{openPackageCVE, fixedPackageCVE, fixedKernelCVE} {
		if !row.MatchString(file) {
			o.Errorf("no row matches %s:\n%.2000s", row, file)
		}
	}
}

func (o operator) exportCVEs() {
	o.follow(menu, "Reports")
	o.look("cve-export")
	o.checkCVEs(o.download("Export CVEs"))
	o.checkCVEs(o.demo.afloat("cve", "export", "--since", "30d"))
	var records []api.CVERecord
	check(o.T, json.Unmarshal([]byte(o.download("As JSON")), &records))
	if !slices.ContainsFunc(records, func(r api.CVERecord) bool { return r.Host == "vpn-1" && r.CVE == exploitedInVPN }) {
		o.Errorf("none of the %d records in JSON is the exploited CVE", len(records))
	}
}

func (o operator) findCVEsInEvidence() {
	o.follow(menu, "Reports")
	saved := strings.NewReader(o.download("Audit evidence"))
	archive, err := zip.NewReader(saved, saved.Size())
	check(o.T, err)
	cves, err := fs.ReadFile(archive, "cves.csv")
	check(o.T, err)
	o.checkCVEs(string(cves))
	if hosts, err := fs.ReadFile(archive, "hosts.csv"); err != nil || strings.Count(string(hosts), "\n") != 201 {
		o.Errorf("hosts.csv does not have the 200 hosts (%v):\n%.2000s", err, hosts)
	}
}
