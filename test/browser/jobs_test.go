package browser

import (
	"archive/zip"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/afloat-project/afloat/api"
)

const (
	menu      = "nav[aria-label=Pages]"
	maxClicks = 3
)

// TestNineJobs does the jobs of a week, each from the overview, and checks each result with the API or the CLI.
// A click into a field counts too.
func TestNineJobs(t *testing.T) {
	t.Parallel()
	o := operator{demo: startDemo(t), screen: desktop}
	o.tab = o.demo.signIn(t)
	for _, job := range []struct {
		name string
		do   func(operator)
	}{
		{"is it patched", operator.readStandings},
		{"what needs me", operator.readItems},
		{"why is a host unpatched", operator.explainHost},
		{"next Tuesday", operator.readForecast},
		{"last night on a host", operator.readTimeline},
		{"audit evidence", operator.exportEvidence},
		{"undo one package", operator.undoPackage},
		{"check and fix a CVE", operator.fixCVE},
		{"staging and production", operator.setUpStaging},
	} {
		t.Run(job.name, func(t *testing.T) {
			o.in(t).open("/")
			job.do(o)
			t.Logf("%d clicks", o.clicks)
			if o.clicks > maxClicks {
				t.Errorf("the limit is %d", maxClicks)
			}
		})
	}
	t.Run("undo on one host", func(t *testing.T) { o.in(t); o.undoOnHost() })
	t.Run("fix within a time limit", func(t *testing.T) { o.in(t); o.fixWithin() })
	t.Run("hosts have undone the package", func(t *testing.T) { o.in(t); o.checkUndone() })
	t.Run("unblock", func(t *testing.T) { o.in(t); o.unblockPackage() })
}

func (o operator) find(name string) {
	o.Helper()
	o.click("#find", "Host, CVE")
	o.do(chromedp.KeyEvent(name))
	o.follow("#find", "Find")
}

// agrees waits until the texts of some elements are what the API says. Running rollouts change both.
func (o operator) agrees(selector string, want func(api.Overview) []string) {
	o.Helper()
	var got, wanted []string
	if !eventually(func() bool {
		now, err := o.demo.Overview(o.Context())
		check(o.T, err)
		got, wanted = o.texts(selector), want(now)
		return slices.Equal(got, wanted)
	}) {
		o.Errorf("%s shows %q, want %q", selector, got, wanted)
	}
}

func (o operator) readStandings() {
	o.agrees("#figures :is(.label, .value)", func(now api.Overview) []string {
		p, n := now.Patching, strconv.Itoa
		return []string{"Hosts", n(p.Fine + p.Scheduled + p.NeedsYou + p.Unknown), "Fine", n(p.Fine), "Scheduled", n(p.Scheduled), "Needs you", n(p.NeedsYou), "Unknown", "3"}
	})
}

func (o operator) readItems() {
	o.agrees("#attention h2 a", func(now api.Overview) []string { return []string{strconv.Itoa(len(now.Items)) + " items"} })
	for _, cause := range []string{"api-40 ", "db-kernel", "kernel-fixes-4", "are offline", "CVE-2099-1004"} {
		items := slices.DeleteFunc(o.texts("#items > li strong"), func(text string) bool { return !strings.Contains(text, cause) })
		if len(items) != 1 {
			o.Errorf("%q has the items %q", cause, items)
		}
	}
}

func (o operator) explainHost() {
	o.find("api-40")
	o.sees("#needs tr:has([href='/fixes/CVE-2099-1003'])", "quarantined")
	o.sees("#head", "Release from quarantine")
}

func (o operator) readForecast() {
	o.follow("#work", "weekly-security")
	for _, text := range []string{"redis=", "postgresql=", ".service"} {
		o.sees("#forecast", text)
		o.shows(strings.TrimSuffix(text, "="), "rollout", "plan", "weekly-security")
	}
	o.sees("#forecast", "ends about")
}

func (o operator) readTimeline() {
	o.find("staging-1")
	for _, text := range []string{"2.9.14-1+deb12u1 → 2.9.14-1+deb12u9", "Requested by", "Restarted"} {
		o.sees("#timeline .timeline > li:has([href='/fixes/libxml2'])", text)
	}
	o.sees("#timeline", "Rebooted")
	if file := o.download("History as CSV"); !strings.Contains(file, "2.9.14-1+deb12u9") || strings.Contains(file, "staging-2") {
		o.Errorf("the file is not the history of staging-1:\n%.2000s", file)
	}
}

func (o operator) exportEvidence() {
	o.follow(menu, "Reports")
	o.follow("main", "7 days")
	saved := strings.NewReader(o.download("Audit evidence"))
	archive, err := zip.NewReader(saved, saved.Size())
	check(o.T, err)
	for _, want := range []struct{ file, has, lacks string }{
		{"report.html", "Time to patch", "<no value>"}, {"history.csv", "libxml2", "openssl"}, {"audit.csv", "rollout.start", "host.join"},
	} {
		text, err := fs.ReadFile(archive, want.file)
		if err != nil || !strings.Contains(string(text), want.has) || strings.Contains(string(text), want.lacks) {
			o.Errorf("%s is not of the last week (%v):\n%.2000s", want.file, err, text)
		}
	}
}

func (o operator) undoPackage() {
	o.follow(menu, "Fixes")
	o.sees("#recent tr:has([href='/fixes/sudo'])", "deb12u8") // not only the version that a later run has repeated
	o.follow("#recent", "Undo: sudo")
	o.sees("#effects", "Undo sudo=")
	o.look("undo")
	o.follow("main form", "Undo")
	o.sees("#progress", "reverted")
	o.sees("#blocks", "sudo=")
	o.look("undo-progress")
}

// checkUndone runs after the other jobs, because a simulated host needs half a minute.
func (o operator) checkUndone() {
	o.shows("reverted", "host", "history", "--package", "sudo", "--since", "1h")
	if other := o.demo.afloat("host", "history", "--package", "openssh-server", "--since", "1h"); strings.Contains(other, "reverted") {
		o.Errorf("the other package of that rollout was reverted too:\n%s", other)
	}
}

func (o operator) fixCVE() {
	o.follow("#attention", "View CVE")
	o.sees("#needs", "Not covered")
	o.sees("#hosts", "Fixed by a live patch")
	o.follow("#head", "Fix now")
	o.sees("#effects", "live patch")
	o.look("fix-now")
	o.follow("main form", "Fix now")
	o.sees("#progress", "running")
	o.sees("#needs", "In progress")
	o.shows("kernel-fixes-3", "host", "history", "--since", "10m")
}

func (o operator) setUpStaging() {
	o.follow(menu, "Policies")
	o.follow("main", "Set up staging and production")
	o.sees("[aria-label=Staging]", "12 hosts")
	o.look("staging")
	o.follow("main", "Apply both policies")
	o.sees("#applied .notice", "rhel") // staging has no such host
	o.look("staging-applied")
	o.shows("env=staging", "policy", "show", "staging")
	o.shows("from: staging", "policy", "show", "production")
}

// blocks returns the selectors of a package's blocks.
func (o operator) blocks(name string) (selectors []string) {
	all, err := o.demo.Blocks(o.Context())
	check(o.T, err)
	for _, b := range all {
		if b.Package == name {
			selectors = append(selectors, b.Select)
		}
	}
	return selectors
}

func (o operator) unblockPackage() {
	before := len(o.blocks("sudo"))
	o.open("/fixes/sudo")
	o.follow("#blocks", "Unblock")
	o.look("unblock")
	o.follow("main form", "Unblock")
	if after := len(o.blocks("sudo")); after != before-1 {
		o.Errorf("%d of %d blocks are left", after, before)
	}
}

func (o operator) undoOnHost() {
	o.open("/hosts/api-5")
	o.follow("#timeline", "Undo: libxml2")
	if hosts := o.texts("#effects .figure"); !slices.Equal(hosts, []string{"1"}) {
		o.Errorf("the plan counts %q hosts", hosts)
	}
	o.follow("main form", "Undo")
	if got := o.blocks("libxml2"); len(got) != 1 || !strings.HasPrefix(got[0], "host=") {
		o.Errorf("the version is blocked on %q", got)
	}
}

func (o operator) fixWithin() {
	o.open("/fixes/CVE-2099-2013")
	o.follow("#head", "Fix now")
	o.fill("#within", "30m")
	o.follow("main form", "Fix now")
	o.sees("main .notice", "Nothing was changed yet")
	o.sees("#costs", "at the default pace")
	o.follow("main form", "Fix now")
	o.sees("#progress", "of 32")
}
