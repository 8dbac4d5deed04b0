package full

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
)

const (
	cacheHosts   = 30
	maxExtraLoad = 20 // percent
	// Each host has cacheKeys keys, and is asked for one of them every cacheEvery. So it is cold for 8 seconds.
	cacheKeys  = 32
	cacheEvery = 250 * time.Millisecond
)

// cacheClient talks to one memcached.
type cacheClient struct {
	dial    func() (net.Conn, error)
	conn    net.Conn // nil while disconnected
	replies *bufio.Reader
}

// ask sends a command, and returns its reply of one line. It returns "" if the cache is down.
func (c *cacheClient) ask(command string) string {
	if c.conn == nil {
		conn, err := c.dial()
		if err != nil {
			return ""
		}
		c.conn, c.replies = conn, bufio.NewReader(conn)
	}
	_ = c.conn.SetDeadline(time.Now().Add(30 * time.Second)) // the read reports a broken connection
	fmt.Fprintf(c.conn, "%s\r\n", command)
	reply, err := c.replies.ReadString('\n')
	if err != nil {
		c.close()
	}
	return strings.TrimSpace(reply)
}

// visit fetches a page from the origin unless the cache has it, and stores it if the origin allows that.
func (c *cacheClient) visit(o *origin, path string) error {
	if c.ask("mg "+path+" f") == "HD f0" {
		return nil
	}
	resp, err := o.Client().Get(o.URL + path)
	if err != nil {
		return err
	}
	page, err := io.ReadAll(resp.Body)
	if err == nil && resp.Header.Get("Cache-Control") != "no-store" {
		c.ask(fmt.Sprintf("set %s 0 0 %d\r\n%s", path, len(page), page))
	}
	return errors.Join(err, resp.Body.Close())
}

func (c *cacheClient) close() {
	if c.conn != nil {
		_ = c.conn.Close()
		c.conn = nil
	}
}

// origin is an HTTP server that counts its requests. All its pages but /cart may be cached.
type origin struct {
	*httptest.Server
	requests atomic.Int64
}

func (o *origin) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	o.requests.Add(1)
	if r.URL.Path == "/cart" {
		w.Header().Set("Cache-Control", "no-store")
	}
	fmt.Fprint(w, "page")
}

// extraOriginLoad fills the caches, and visits a product and the cart through each while do runs. It returns
// by how many percent the origin's requests in one round of visits exceeded those with warm caches.
func (b *balancer) extraOriginLoad(do func(highest *atomic.Int64)) int64 {
	o := &origin{}
	o.Server = httptest.NewServer(o)
	defer o.Close()
	clients := make([]cacheClient, cacheHosts)
	for i := range clients {
		clients[i].dial = func() (net.Conn, error) { return b.dial(b.host(i) + ":11211") }
		b.Cleanup(clients[i].close)
	}
	var highest atomic.Int64
	round := func(n int) (requests int64) {
		for i := range clients {
			if err := errors.Join(clients[i].visit(o, fmt.Sprint("/product/", n%cacheKeys)), clients[i].visit(o, "/cart")); err != nil {
				b.Error(err)
			}
		}
		return o.requests.Swap(0)
	}
	for n := range cacheKeys {
		round(n)
	}
	usual := round(0)
	if usual != cacheHosts {
		b.Fatalf("with warm caches the origin got %d requests, want only the %d for the cart", usual, cacheHosts)
	}
	ctx, stop := context.WithCancel(b.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() {
		for n, start := 0, time.Now(); ctx.Err() == nil; n++ {
			time.Sleep(time.Until(start.Add(time.Duration(n) * cacheEvery)))
			highest.Store(max(highest.Load(), 100*(round(n)-usual)/usual))
		}
	})
	do(&highest)
	return highest.Load()
}

// TestClassicCache counts the requests that reach the origin during a rolling restart of memcached.
// It runs alone, because its hosts keep two cores busy.
func TestClassicCache(t *testing.T) {
	f := classicFleet(t, cacheHosts)
	b := f.newBalancer(1)
	debs := f.debianFiles("memcached", "libevent-2.1-7")
	for _, h := range f.Hosts() {
		for i, deb := range debs {
			f.put(h, fmt.Sprintf("memcached/%d.deb", i), deb)
		}
	}
	f.everywhere(`for deb in /root/memcached/*; do dpkg-deb --extract $deb /opt; done
cat >/etc/systemd/system/cache.service <<END
[Service]
Environment=LD_LIBRARY_PATH=/opt/usr/lib/x86_64-linux-gnu
ExecStart=/opt/usr/bin/memcached --user=nobody --threads=1
END
LD_LIBRARY_PATH=/opt/usr/lib/x86_64-linux-gnu /opt/usr/bin/memcached --version
sed -i /^rotation:/d /etc/afloat/agent.yaml`)
	cache := func(version string) string {
		return f.deb("cache", version, "", map[string]string{"DEBIAN/postinst": "#!/bin/sh\nsystemctl restart cache.service\n"})
	}
	a := f.newArchive(cache("1.0.2"))
	a.install(cache("1.0.1"))
	f.awaitUpdate("1.0.2")
	extra := b.extraOriginLoad(func(*atomic.Int64) {
		b.untilRollout(5*time.Minute, b.rollWithin("warm", "budgets: [{unavailable: 20%, warm: 8s}]"), complete)
	})
	fmt.Printf("classic: cache with warm: the origin's extra load reached %d%%\n", extra)
	if extra == 0 || extra > maxExtraLoad {
		t.Errorf("the extra load is %d%%, want 1%% to %d%%", extra, maxExtraLoad)
	}

	a.offer("1.0.3", cache)
	extra = b.extraOriginLoad(func(highest *atomic.Int64) {
		b.untilRollout(5*time.Minute, b.rollWithin("control", "budgets: [{unavailable: 20%}]"),
			condition{"it is complete, or the load is twice the limit", func(d api.RolloutDetail) bool { return complete.met(d) || highest.Load() >= 2*maxExtraLoad }})
	})
	fmt.Printf("classic: cache, control without warm: the origin's extra load reached %d%%\n", extra)
	if extra <= maxExtraLoad {
		t.Error("the control stayed within the limit")
	}
}
