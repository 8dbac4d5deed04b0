package browser

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	cdpbrowser "github.com/chromedp/cdproto/browser"
	"github.com/chromedp/chromedp"
)

// TestTasksTakeThreeClicks does the everyday tasks from the overview.
func TestTasksTakeThreeClicks(t *testing.T) {
	t.Parallel()
	demo := startDemo(t)
	b := demo.signIn(t)
	held := "#need-" + demo.rollout(t, "db-kernel")
	for _, task := range []struct {
		name string
		do   func(*testing.T)
	}{
		{"find the offline hosts", func(t *testing.T) {
			b.follow("main", "View offline hosts")
			if got := b.texts("#hosts a.name"); !slices.Equal(got, []string{"api-8", "api-23", "api-31"}) {
				t.Errorf("the offline hosts are %q", got)
			}
		}},
		{"export them", func(t *testing.T) {
			b.follow("#attention", "3 hosts")
			if file := b.download("Export CSV"); strings.Count(file, "\n") != 4 || !strings.Contains(file, "api-23") {
				t.Errorf("the file is not the three offline hosts:\n%.2000s", file)
			}
		}},
		{"export the CVEs", func(t *testing.T) {
			b.follow(menu, "Fixes")
			b.follow("main", "CVEs")
			if file := b.download("JSON"); !json.Valid([]byte(file)) || !strings.Contains(file, "CVE-2099-1004") {
				t.Errorf("the file is not the CVEs:\n%.2000s", file)
			}
		}},
		{"export the audit log", func(t *testing.T) {
			b.follow("nav[aria-label=Pages]", "Audit")
			if file := b.download("Export CSV"); !strings.Contains(file, "rollout.start") {
				t.Errorf("the file is not the audit log:\n%.2000s", file)
			}
		}},
		{"forecast a live patch that was not reverted", func(t *testing.T) {
			b.follow("main", "New rollout")
			b.holds("#policy", "kernel-fixes-3")
			b.sees(".outcomes", "Skipped")
			skipped := 0
			for _, row := range b.texts(".outcomes tbody tr") {
				if words := strings.Fields(row); words[0] == "Skipped:" {
					n, err := strconv.Atoi(words[len(words)-1])
					check(t, err)
					skipped += n
				}
			}
			b.sees("#plan .notice", "of "+strconv.Itoa(skipped)+" that are skipped")
		}},
		{"see why a rollout is held", func(*testing.T) {
			b.follow(held, "View rollout")
			b.sees("#rollout-reason", "db-7 crashed")
		}},
		{"revert it", func(t *testing.T) {
			b.follow(held, "Revert")
			b.do(chromedp.KeyEvent("the kernel panics")) // the reason has the focus
			b.follow("main", "Revert")
			demo.shows(t, "reverting", "rollout", "status", "db-kernel")
		}},
		{"patch one CVE", func(t *testing.T) {
			b.follow(menu, "Fixes")
			b.follow("#needs", "Fix now: CVE-2099-1004")
			b.follow("main form", "Fix now")
			demo.shows(t, "CVE-2099-1004", "rollout", "list")
		}},
		{"schedule weekly updates", func(t *testing.T) {
			before := strings.Count(demo.afloat("policy", "list"), "packages security")
			b.follow("main", "Schedule weekly updates")
			b.follow("main", "Apply policy")
			if list := demo.afloat("policy", "list"); strings.Count(list, "packages security") != before+1 {
				t.Errorf("there is no new policy:\n%s", list)
			}
		}},
		{"export last month's report", func(t *testing.T) {
			b.follow("nav[aria-label=Pages]", "Reports")
			b.follow("main", "Last month")
			now := time.Now().UTC()
			first := time.Date(now.Year(), now.Month()-1, 1, 0, 0, 0, 0, time.UTC).Format(time.DateOnly)
			if file := b.download("Export HTML"); !strings.Contains(file, first) || !strings.Contains(file, "Time to patch") {
				t.Errorf("the file is not a report since %s:\n%.2000s", first, file)
			}
		}},
	} {
		t.Run(task.name, func(t *testing.T) {
			b.in(t).open("/")
			task.do(t)
			if t.Logf("%d clicks", b.clicks); b.clicks > 3 {
				t.Error("the limit is 3")
			}
		})
	}
}

// download clicks a link, and returns the file that the browser saves.
func (b *tab) download(label string) string {
	b.Helper()
	dir := b.TempDir()
	_, err := chromedp.CallBrowser(b.ctx, cdpbrowser.SetDownloadBehavior, cdpbrowser.SetDownloadBehaviorParams{
		Behavior: "allow", DownloadPath: dir, BrowserContextID: chromedp.FromContext(b.ctx).BrowserContextID})
	check(b.T, err)
	b.click("main", label)
	var file []byte
	if !eventually(func() bool {
		saved, _ := filepath.Glob(filepath.Join(dir, "afloat*")) // the pattern is valid
		if len(saved) != 1 || strings.HasSuffix(saved[0], ".crdownload") {
			return false
		}
		file, err = os.ReadFile(saved[0])
		return err == nil && len(file) > 0
	}) {
		b.giveUp("the download of "+label, err)
	}
	return string(file)
}
