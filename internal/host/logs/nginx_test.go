package logs

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/base/porttest"
	"github.com/afloat-project/afloat/internal/model/signals"
	"github.com/afloat-project/afloat/internal/model/software"
)

// twoSites share "/" and one log, which does not name them. Another log has a format of its own.
const twoSites = `daemon off; master_process off; pid %[1]s/pid; error_log %[1]s/error; events {}
http {
  log_format own '"$request" $status "$host"';
  access_log %[1]s/shared; access_log %[1]s/named own;
  client_body_temp_path %[1]s; proxy_temp_path %[1]s; fastcgi_temp_path %[1]s; uwsgi_temp_path %[1]s; scgi_temp_path %[1]s;
  server { listen %[2]s; server_name blog.test; return 200 "a long page of the blog"; }
  server { listen %[2]s; server_name shop.test; if (-f %[1]s/broken) { return 500; } return 200 "shop"; }
}`

func TestRealNginx(t *testing.T) {
	if testing.Short() {
		t.Skip("it needs nginx")
	}
	dir, address := t.TempDir(), porttest.Addr(t)
	config := filepath.Join(dir, "nginx.conf")
	add(t, config, fmt.Sprintf(twoSites, dir, address))
	server := exec.Command("/usr/sbin/nginx", "-e", dir+"/error", "-c", config)
	must(t, server.Start())
	defer func() { _, _ = server.Process.Kill(), server.Wait() }()
	get := func(site string) bool {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address+"/?token=secret", nil)
		must(t, err)
		request.Host = site
		response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
		return err == nil && response.Body.Close() == nil
	}
	visit := func() {
		for range 4 {
			polltest.Until(t, "nginx answers", func() bool { return get("shop.test") && get("blog.test") })
		}
		get("blog.test") // nginx has then logged the others
	}

	var sources []Source
	for _, l := range software.LogFinder()("nginx").Find(software.Running{Args: server.Args, Read: func(path string) ([]string, bool) {
		text, err := os.ReadFile(path)
		return []string{string(text)}, err == nil
	}}) {
		sources = append(sources, Source{Log: l, Unit: "nginx.service"})
	}
	visit()
	r := OfThisHost()
	tallies, unchecked := r.Baseline(t.Context(), sources)
	tallies, count := tallies.Counting(time.Now())

	add(t, dir+"/broken", "")
	must(t, os.Rename(dir+"/shared", dir+"/shared.1"))
	visit()
	must(t, server.Process.Signal(syscall.SIGUSR1))
	visit()
	var later time.Duration // stands for a slower client
	must(t, r.Follow(t.Context(), sources, tallies, func(e signals.Event) {
		later += 5 * time.Second
		e.At = e.At.Add(later)
		count(e)
	}))
	var found []string
	for _, f := range tallies.Findings() {
		found = append(found, f.Name+": "+strings.Join(strings.Fields(f.Detail)[:3], " "))
	}
	if got := strings.Join(found, "; "); got != "GET /: 8 requests failed; GET shop.test/: 8 requests failed" || len(unchecked) > 0 {
		t.Errorf("found %q; not checked: %q", got, unchecked)
	}
}
