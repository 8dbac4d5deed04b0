package attack

import (
	"crypto/tls"
	"encoding/json"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/store/natstest"
)

// TestGateway: the hosts of a site get their patch by its gateway, and no others go there.
func TestGateway(t *testing.T) {
	if testing.Short() {
		t.Skip("runs six servers")
	}
	c := newCluster(t)
	site := fleet.Labels{"site": "oslo"}
	gateway := c.add("--gateway-for", site.String())
	c.a.says("gateway for site=oslo", "status")
	near := c.a.AgentAt("near", site)
	c.a.Bundle("fix", agenttest.Module{})
	c.a.Policy("fix", "waves: [{size: 100%, soak: 0s}]")
	polltest.Until(c.a.t, "the patch", func() bool { return near.Runs(t) == "fix" })
	c.a.says("1 host connected, gateway", "status")
	if other := c.a.Thief(api.CreateTokenRequest{}); slices.Contains(other.Reply.NATS, "tls://"+gateway.flag("--listen-nats")) {
		t.Errorf("a host of no site is sent to %v", other.Reply.NATS)
	}

	spoiler, before := c.a.Thief(api.CreateTokenRequest{Labels: site}), c.a.beats()
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	polltest.Until(c.a.t, "heartbeats to come through beside false ones", func() bool {
		<-tick.C
		check(t, spoiler.NC.Publish(wire.BeatSubject(spoiler.ID), json.RawMessage("[]")))
		return c.a.beats() > before+2
	})

	gateway.Kill()
	c.a.says("are cut off", "status", "-o", "wide")
	polltest.Until(c.a.t, "the host to find another server", func() bool {
		var s api.Status
		return c.a.Get(api.PathStatus, nil, &s) == nil && s.Connected == 2 // with the host of no site
	})
}

func trusting() *http.Transport {
	return &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
}

// TestBundleCache: a host takes a bundle from a cache, and from the server where the cache lies.
func TestBundleCache(t *testing.T) {
	w := newWorld(t)
	var lies atomic.Bool
	var asked atomic.Int32
	through := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "https", Host: w.flag("--listen")})
	through.Transport = trusting()
	cache := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		if asked.Add(1); !lies.Load() {
			through.ServeHTTP(out, r)
		}
	}))
	defer cache.Close()
	a := w.Agent("a")
	a.Stop()
	a.change = func(o *agent.Options) { o.BundleCache = cache.URL }
	w.Run(a)
	for _, name := range []string{"first", "second"} {
		w.Bundle(name, agenttest.Module{})
		w.Policy(name, "waves: [{size: 100%, soak: 0s}]")
		polltest.Until(w.t, name, func() bool { return a.Runs(t) == name && w.phase(name) == "complete" })
		if asked.Swap(0) == 0 {
			t.Errorf("the cache was not asked for %s", name)
		}
		lies.Store(true)
	}
}

// TestSessionsOutlastTheLeader, but not an admin's word.
func TestSessionsOutlastTheLeader(t *testing.T) {
	if testing.Short() {
		t.Skip("runs four servers")
	}
	w := newWorldOn(t, func(string) {}, "--nats", strings.Join(natstest.StartNodes(t, 3).URLs(), ","))
	var link api.SignInLink
	w.check(w.Post(api.PathSignIn, nil, &link))
	jar, _ := cookiejar.New(nil)
	browser, page := &http.Client{Jar: jar, Transport: trusting()}, "https://"+w.flag("--listen")
	w.check(w.exchange(browser, http.MethodPost, link.URL, nil, nil))
	w.Kill()
	w.Start()
	w.check(w.exchange(browser, http.MethodGet, page, nil, nil))
	_, person, _ := strings.Cut(w.Afloat("access", "sign-out", "nobody-at-all"), "signed in now: ")
	w.says("is signed out", "access", "sign-out", strings.TrimSpace(person))
	w.Kill()
	w.Start()
	if err := w.exchange(browser, http.MethodGet, page, nil, nil); err == nil || !strings.HasPrefix(err.Error(), "401") {
		t.Errorf("after being signed out: %v", err)
	}
}
