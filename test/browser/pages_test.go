package browser

import (
	"cmp"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// page is an address, with some text that it must show. {name} stands for the ID of the rollout with that name.
type page struct {
	name, path, shows string
	status            int // 0 for 200
	lacks             []string
}

var pages = []page{
	{name: "overview", path: "/", shows: "db-kernel"},
	{name: "hosts", path: "/hosts?q=db", shows: "db-7"},
	{name: "hosts-offline", path: "/hosts?status=offline&by=zone", shows: "api-31"},
	{name: "hosts-empty", path: "/hosts?q=nothing", shows: "No matching hosts"},
	{name: "host", path: "/hosts/db-7", shows: "Timeline"},
	{name: "edit-hosts", path: "/edit-hosts?select=service%3Dcache", shows: "24 hosts"},
	{name: "rollouts", path: "/rollouts", shows: "debian-kernel"},
	{name: "rollout", path: "/rollouts/{debian-kernel}", shows: "staging"},
	{name: "rollout-held", path: "/rollouts/{db-kernel}", shows: "db-7 crashed"},
	{name: "rollout-reverted", path: "/rollouts/{kernel-fixes-4}", shows: "crashed"},
	{name: "rollout-packages", path: "/rollouts/{weekly-security}", shows: "Gate", lacks: []string{"live patch", "risk score", "bundle"}},
	{name: "revert", path: "/rollouts/{db-kernel}/revert", shows: "previous kernel"},
	{name: "new", path: "/new?packages=security&schedule=weekly", shows: "Forecast"},
	{name: "policies", path: "/policies", shows: "weekly-security"},
	{name: "policy", path: "/policies/weekly-security", shows: "Soaked after", lacks: []string{"(complete)"}},
	{name: "fixes", path: "/fixes", shows: "CVE-2099-1004"},
	{name: "needs-overdue", path: "/needs?overdue=true&kind=live-patch", shows: "CVE-2099-1003"},
	{name: "needs-of-cve", path: "/needs?subject=CVE-2099-2010", shows: "postgresql"},
	{name: "fix-cve", path: "/fixes/CVE-2099-1004", shows: "Fixed by a live patch"},
	{name: "fix-done", path: "/fixes/CVE-2099-2003", shows: "Fixed by a package update"},
	{name: "fix-advisory", path: "/fixes/DEMO-2099-03", shows: "No host is known to lack it"},
	{name: "fix-package", path: "/fixes/redis", shows: "Last change on 24 hosts"},
	{name: "hosts-of-item", path: "/hosts?item=cve-exploited/CVE-2099-1004", shows: "known to be exploited"},
	{name: "rollout-subset", path: "/rollouts/{kernel-fixes-4}?only=crashed", shows: "hosts that crashed"},
	{name: "updates", path: "/updates", shows: "redis"},
	{name: "cves", path: "/cves", shows: "CVE-2099-1004"},
	{name: "debt", path: "/debt", shows: "Reboot debt"},
	{name: "reports", path: "/reports?by=service", shows: "Time to patch"},
	{name: "bundles", path: "/bundles", shows: "kernel-fixes-4"},
	{name: "audit", path: "/audit?actor=operator&since=7d", shows: "Refused"},
	{name: "tokens", path: "/settings", shows: "service=web"},
	{name: "add-hosts", path: "/settings/tokens/new", shows: "Number of hosts"},
	{name: "keys", path: "/settings/keys", shows: "operator"},
	{name: "new-key", path: "/settings/keys/new", shows: "Role"},
	{name: "server", path: "/settings/server", shows: "200 enrolled"},
	{name: "not-found", path: "/hosts/nobody", shows: "not found", status: http.StatusNotFound},
}

var (
	rolloutName = regexp.MustCompile(`\{[a-z0-9-]+\}`)
	notAName    = regexp.MustCompile(`[^a-zA-Z0-9]+`)
)

func chosenPages() []page {
	var chosen []page
	for path := range strings.FieldsSeq(os.Getenv("AFLOAT_PAGES")) {
		chosen = append(chosen, page{name: cmp.Or(strings.Trim(notAName.ReplaceAllString(path, "-"), "-"), "overview"), path: path})
	}
	if chosen == nil {
		return pages
	}
	return chosen
}

// TestPages inspects every page.
func TestPages(t *testing.T) {
	demo := shareDemo(t)
	b := demo.signIn(t)
	for _, p := range chosenPages() {
		t.Run(p.name, func(t *testing.T) {
			b := b.in(t)
			path := rolloutName.ReplaceAllStringFunc(p.path, func(name string) string { return demo.rollout(t, strings.Trim(name, "{}")) })
			if status, want := b.open(path), cmp.Or(p.status, http.StatusOK); status != want {
				t.Errorf("status %d, want %d", status, want)
			}
			b.sees("main", p.shows)
			for _, text := range p.lacks {
				if must(b, helper[bool]("shows", "main", text)) {
					t.Errorf("the page shows %q", text)
				}
			}
			b.inspect(p.name)
		})
	}
}

// inspect checks the current page at both widths, in light and dark. It ends on a light desktop.
func (b *tab) inspect(name string) {
	b.Helper()
	for _, view := range []struct {
		screen
		scheme string
		rules  string // of axe-core: colors depend on the scheme, and the structure on the width
	}{{phone, "dark", ""}, {phone, "light", "structure"}, {desktop, "dark", "colors"}, {desktop, "light", "all"}} {
		b.resize(view.screen)
		b.prefer(view.scheme)
		must(b, helper[bool]("painted"))
		problems := must(b, helper[[]string]("layoutProblems"))
		if !must(b, helper[bool]("shows", "#simulated", "simulated")) {
			problems = append(problems, "the page does not say that the fleet is simulated")
		}
		b.screenshot(name + "." + view.name + "-" + view.scheme)
		if view.rules != "" {
			problems = append(problems, b.accessibilityProblems(view.rules)...)
		}
		for _, problem := range problems {
			b.Errorf("%s, %s, %s: %s", name, view.name, view.scheme, problem)
		}
	}
}

// screenshot keeps a picture of the whole page, if AFLOAT_SCREENSHOTS names a directory.
func (b *tab) screenshot(name string) {
	b.Helper()
	if dir := os.Getenv("AFLOAT_SCREENSHOTS"); dir != "" {
		check(b.T, os.MkdirAll(dir, 0o755))
		check(b.T, os.WriteFile(filepath.Join(dir, name+".png"), must(b, chromedp.FullScreenshot(100)), 0o644))
	}
}
