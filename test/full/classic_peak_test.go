package full

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/porttest"
	"github.com/afloat-project/afloat/internal/lab"
)

// hostCapacity is how many requests per second a host serves. nginx refuses the rest.
const hostCapacity = 20

func (f *fleet) limitedShop(version string) string {
	return f.deb("shop", version, "", map[string]string{
		"DEBIAN/postinst": "#!/bin/sh -e\nln -sf /usr/share/shop/site.conf /etc/nginx/sites-enabled/default\nsystemctl restart nginx\n",
		"usr/share/shop/site.conf": fmt.Sprintf(`limit_req_zone $server_port zone=all:1m rate=%dr/s;
server {
  listen 8000 default_server; access_log off;
  location /healthz { return 200; }
  location / { limit_req zone=all burst=%[1]d nodelay; empty_gif; }
}
`, hostCapacity)})
}

// freeAddress returns a loopback address that stays free until the test listens on it.
func (f *fleet) freeAddress() string { return porttest.Addr(f) }

// demand sends as many requests as a number of hosts can serve, until stop is called.
func (f *fleet) demand(url string, hosts float64) (stop func() lab.Load) {
	ctx, cancel := context.WithCancel(f.Context())
	var running sync.WaitGroup
	var load lab.Load
	var err error
	running.Go(func() { load, err = (&lab.Meter{URL: url, Rate: hosts * hostCapacity}).Run(ctx, 0) })
	return func() lab.Load {
		cancel()
		running.Wait()
		f.must(err)
		return load
	}
}

// TestClassicPeak updates four hosts whose load rises from 25% to 90% and falls again. Prometheus
// reads the load from an HAProxy in front of the lab's own.
func TestClassicPeak(t *testing.T) {
	t.Parallel()
	f := classicFleet(t, 4, "--label=proxy=shop", "--agent-flag=--settle-for=3s")
	edge, exporter, prometheus := f.freeAddress(), f.freeAddress(), f.freeAddress()
	dir := f.writeFiles(map[string]string{
		"haproxy.cfg": fmt.Sprintf(`global
  maxconn 1000
defaults
  mode http
  retries 0
  option http-server-close
listen shop
  bind %s
  server lab %s
frontend metrics
  bind %s
  http-request use-service prometheus-exporter
`, edge, strings.Trim(strings.TrimPrefix(f.Proxy().URL(), "http:"), "/"), exporter),
		"prometheus.yml": fmt.Sprintf("scrape_configs: [{job_name: lb, scrape_interval: 1s, static_configs: [{targets: [%q]}]}]\n", exporter),
	})
	f.background("haproxy", "-db", "-f", dir+"/haproxy.cfg")
	program, err := filepath.Abs("../../bin/afloat")
	f.must(err)
	f.must(f.KillServer(t.Context()))
	f.must(f.StartServer(program, "--prometheus=http://"+prometheus))
	a := f.newArchive()
	a.install(f.limitedShop("1.0.1"))
	f.await("the server answers again", func() bool { _, err := f.try("host", "list"); return err == nil })
	a.offer("1.0.2", f.limitedShop)
	f.must(f.Proxy().WaitAllUp(t.Context()))

	// Unlike rate, this difference has no value until Prometheus has a whole period of samples.
	const requests = "haproxy_frontend_http_requests_total"
	query := fmt.Sprintf(`sum by (proxy) (%s - %[1]s offset 5s) / 5 / %d unless on () (up{job="lb"} == 0)`, requests, hostCapacity)
	url := "http://" + edge
	stopBase := f.demand(url, 1)
	id := f.rollWithin("headroom", fmt.Sprintf("budgets: [{name: peak, groupBy: proxy, headroom: 80%%, loadQuery: %q}]", query))
	f.untilRollout(time.Minute, id, mentions("the load is unknown"))
	stopPeak := f.demand(url, 2.6)
	f.background("prometheus", "--config.file="+dir+"/prometheus.yml", "--storage.tsdb.path="+dir+"/data", "--web.listen-address="+prometheus)
	f.untilRollout(time.Minute, id, mentions("the remaining 3 hosts would run at"))
	time.Sleep(10 * time.Second) // the peak lasts for another measurement
	if changed := f.everUnpacked("1.0.2"); len(changed) > 0 {
		t.Errorf("%v were updated at the peak", changed)
	}
	peak := stopPeak()
	f.untilRollout(2*time.Minute, id, complete)
	base := stopBase()
	fmt.Printf("classic: peak load with headroom: %d of %d requests failed\n", base.Failed+peak.Failed, base.Requests+peak.Requests)
	if updated := f.everUnpacked("1.0.2"); base.Failed+peak.Failed > 0 || len(updated) != 4 {
		t.Errorf("updated hosts: %v; failed requests: %s %s", updated, base.Kinds(), peak.Kinds())
	}

	a.offer("1.0.3", f.limitedShop)
	stopPeak = f.demand(url, 3.6)
	f.untilRollout(2*time.Minute, f.rollWithin("control", "unavailable: 1"), complete)
	peak = stopPeak()
	fmt.Printf("classic: peak load, control with one host at a time: %d of %d requests failed\n", peak.Failed, peak.Requests)
	if peak.Failures["status 503"] == 0 {
		t.Error("the control overloaded no host")
	}
}
