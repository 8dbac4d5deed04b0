package browser

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	cdppage "github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
)

// timing is how long a page took to open, in milliseconds.
type timing struct {
	FirstByte float64 `json:"firstByte"` // from the request
	Usable    float64 `json:"usable"`    // from the click until the page has its data, scripts and charts
	Deferred  bool    `json:"deferred"`  // the page opened as a placeholder
}

// warmUp is how long a server runs before it no longer counts as just started.
const warmUp = 30 * time.Second

var largePages = []string{
	"/hosts", "/hosts?q=host-77", "/hosts?select=service%3Ds7", "/hosts?status=offline", "/hosts?sort=-updates", "/hosts?sort=-status&page=20", "/hosts?by=rack", "/hosts/host-7",
	"/hosts?live=none", "/hosts?item=host-offline", "/rollouts/r1?only=have",
	"/rollouts", "/rollouts/r1", "/rollouts/r1/revert", "/new", "/new?packages=security", "/policies", "/fixes", "/fixes?state=blocked", "/fixes/reboot", "/fixes/package-003", "/updates", "/cves", "/debt",
	"/reports", "/reports?by=service", "/bundles", "/audit", "/audit?q=host-7", "/settings", "/settings/keys",
}

// TestManyHosts measures the first opening of each page, with AFLOAT_HOSTS hosts: right after
// the server's start, and on a server that has been running.
func TestManyHosts(t *testing.T) {
	hosts := os.Getenv("AFLOAT_HOSTS")
	if hosts == "" {
		t.Skip("make bench-web runs it")
	}
	dir := os.Getenv("AFLOAT_FLEET") // from an earlier run of TestLeaveFleet
	if dir == "" {
		dir = leaveFleet(t)
	}
	fmt.Printf("bench web_hosts %s hosts\n", hosts)
	for _, c := range []struct {
		name, suffix string
		wait         time.Duration
	}{{"just started", "_after_start", 0}, {"running", "", warmUp}} {
		t.Run(c.name, func(t *testing.T) {
			s := start(t, "socket: ", "server", "--state", dir, "--advertise", "127.0.0.1", "--listen", "127.0.0.1:0", "--listen-nats", "127.0.0.1:0")
			time.Sleep(c.wait)
			if c.wait > 0 {
				fmt.Printf("bench status %d ms\n", slowestStatus(t, s, hosts).Milliseconds())
			}
			b := s.signIn(t, notePlaceholders())
			slowest := openEach(b)
			fmt.Printf("bench web_first_byte%[1]s %.0[2]f ms\nbench web_usable%[1]s %.0[3]f ms\nbench web_tab%[1]s %.0[4]f MB\n", c.suffix, slowest.FirstByte, slowest.Usable, tabMB(t))
			fmt.Printf("bench web_forecast%s %d ms\n", c.suffix, slowestForecast(b).Milliseconds())
		})
	}
}

// leaveFleet returns the state directory of a server with AFLOAT_HOSTS hosts.
func leaveFleet(t *testing.T) string {
	dir := t.TempDir()
	fleet := exec.Command("go", "test", "-count=1", "-vet=off", "-timeout=20m", "-run=^TestLeaveFleet$", "../../internal/server")
	fleet.Env = append(os.Environ(), "AFLOAT_FLEET="+dir)
	if out, err := fleet.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return dir
}

// slowestStatus returns the longest of five runs of afloat status, at the pace of watch(1).
func slowestStatus(t *testing.T, s *server, hosts string) (slowest time.Duration) {
	t.Helper()
	for range 5 {
		begun := time.Now()
		if out := s.afloat("status"); !strings.Contains(out, "\n"+hosts+" hosts\n") {
			t.Errorf("afloat status does not count %s hosts: %s", hosts, out)
		}
		slowest = max(slowest, time.Since(begun))
		time.Sleep(2 * time.Second)
	}
	return slowest
}

// openEach prints the timing of the current page, which is the overview, and of each large page. It returns the worst.
func openEach(b *tab) (slowest timing) {
	for i, path := range append([]string{"/"}, largePages...) {
		if i > 0 {
			if status := b.open(path); status != http.StatusOK {
				b.Errorf("%s: status %d", path, status)
			}
		}
		took := must(b, helper[timing]("timing"))
		remarks := ""
		if took.Deferred {
			remarks += ", deferred"
		}
		if took.FirstByte > 300 || took.Usable > 1000 {
			remarks += ", OVER the limit"
		}
		fmt.Printf("  %-30s first byte %4.0f ms, usable %4.0f ms%s\n", path, took.FirstByte, took.Usable, remarks)
		slowest.FirstByte, slowest.Usable = max(slowest.FirstByte, took.FirstByte), max(slowest.Usable, took.Usable)
	}
	return slowest
}

// slowestForecast returns the longest time from opening a form until it shows its forecast. openEach
// leaves each form at once, so that the following pages open while a forecast is being calculated.
func slowestForecast(b *tab) (slowest time.Duration) {
	for _, path := range []string{"/new", "/new?packages=security"} {
		begun := time.Now()
		b.open(path)
		b.sees("#plan:not([aria-busy])", "Hosts")
		slowest = max(slowest, time.Since(begun))
	}
	return slowest
}

// notePlaceholders makes each page remember that it opened without its data, which may arrive before the test looks.
func notePlaceholders() chromedp.Action[chromedp.Void] {
	return chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
		_, err := cdp.Call(ctx, t, cdppage.AddScriptToEvaluateOnNewDocument, cdppage.AddScriptToEvaluateOnNewDocumentParams{
			Source: `addEventListener("DOMContentLoaded", () => { window.openedAsPlaceholder = !!document.querySelector("#loading") })`})
		return err
	})
}

// tabMB is the resident memory of the largest process that shows a page.
func tabMB(t *testing.T) (most float64) {
	all, err := filepath.Glob("/proc/[0-9]*/cmdline")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range all {
		line, _ := os.ReadFile(file) // it may have ended
		status, err := os.ReadFile(filepath.Join(filepath.Dir(file), "status"))
		if err != nil || !strings.Contains(string(line), "--type=renderer") {
			continue
		}
		_, size, _ := strings.Cut(string(status), "VmRSS:")
		if f := strings.Fields(size); len(f) > 0 {
			kb, _ := strconv.ParseFloat(f[0], 64)
			most = max(most, kb/1024)
		}
	}
	return most
}
