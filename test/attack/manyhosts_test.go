package attack

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

// opened is what the browser says of how a page came.
type opened struct {
	FirstByte float64 `json:"firstByte"` // ms from the request to the first byte
	Usable    float64 `json:"usable"`    // ms from the click until the page is whole
}

// TestManyHosts opens each page of a server with many hosts, and prints the slowest.
func TestManyHosts(t *testing.T) {
	hosts := os.Getenv("AFLOAT_HOSTS")
	if hosts == "" {
		t.Skip("make bench-web runs it")
	}
	w := newWorldOn(t, func(dir string) {
		fleet := exec.Command("go", "test", "-count=1", "-timeout=20m", "-run=^TestLeaveFleet$", "github.com/afloat-project/afloat/internal/server")
		fleet.Env = append(os.Environ(), "AFLOAT_FLEET="+dir)
		if out, err := fleet.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	})
	b := w.browser(t)
	var slowest opened
	for _, page := range []string{"/", "/hosts", "/hosts?by=rack", "/hosts?q=service%3Ds7", "/hosts/host-7", "/rollouts", "/rollouts/r1", "/debt", "/audit", "/new"} {
		b.open(page) // once cold
		b.open(page)
		is := value[opened](b, `(n => ({firstByte: n.responseStart - n.requestStart, usable: n.loadEventEnd - n.startTime}))(performance.getEntriesByType("navigation")[0])`)
		t.Logf("%s: first byte %.0f ms, usable %.0f ms", page, is.FirstByte, is.Usable)
		slowest = opened{max(slowest.FirstByte, is.FirstByte), max(slowest.Usable, is.Usable)}
	}
	b.run(chromedp.Sleep(time.Second))
	fmt.Printf("bench web_hosts %s hosts\nbench web_first_byte %.0f ms\nbench web_usable %.0f ms\nbench web_tab %.0f MB\n", hosts, slowest.FirstByte, slowest.Usable, tabMB(t))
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
