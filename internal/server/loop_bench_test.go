package server_test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/cookiejar"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/server"
)

const (
	pauseTarget = 50 * time.Millisecond
	weekly      = "name: %s\ntarget: {packages: security}\nselect: %s\nschedule: Tue 02:00\nunavailable: 10%%\nbudgets: [{name: racks, groupBy: rack, unavailable: 4}]\n"
	openCVE     = "CVE-2099-10000"
)

// BenchmarkLoopPause prints the longest event of the server's loop for each kind of work, in the processor time of the
// loop's thread. The AFLOAT_HOSTS hosts have pending updates, two stored policies, a complete rollout and a running one.
// AFLOAT_FLEET may name a directory from TestLeaveFleet, which the benchmark then changes.
func BenchmarkLoopPause(b *testing.B) {
	hosts, err := strconv.Atoi(cmp.Or(os.Getenv("AFLOAT_HOSTS"), "100000"))
	check(b, err)
	for b.Loop() {
		dir := os.Getenv("AFLOAT_FLEET")
		if dir == "" {
			dir = b.TempDir()
			server.LeaveFleet(b, dir, hosts)
		}
		s, socket := serveIn(b, dir)
		s.Reconnect(b)
		x := &loopBench{b: b, server: s, admin: overSocket(b, socket), longest: s.WatchPauses(b)}
		x.measure("rollout_start", x.startRollout)
		x.measure("idle", func() { x.wait("heartbeats") })
		x.measure("joins", x.join)
		x.measure("queries", x.query)
		x.measure("pages", x.openPages)
		x.measure("previews", x.preview)
		x.measure("revocation", func() {
			x.admin.post(api.PathHostRevoke, api.RevokeHostRequest{ID: "host-9"})
			x.wait("a revocation")
		})
		x.measure("manual_start", func() {
			x.admin.post(api.PathRollouts, api.StartRolloutRequest{Policy: "name: by-hand\ntarget: {packages: security}\nselect: service=s0\nunavailable: 10%\n"})
			x.wait("an operator's start")
		})
		x.measure("fix_all", x.fixAll)
	}
}

type loopBench struct {
	b       *testing.B
	server  *server.Server
	admin   caller
	longest func() server.Pause
	pauses  []namedPause
}

type namedPause struct {
	server.Pause
	during string
}

// measure prints the longest pause of some work, and all that exceed the target.
func (x *loopBench) measure(name string, work func()) {
	x.pauses = nil
	work()
	slices.SortFunc(x.pauses, func(a, b namedPause) int { return cmp.Compare(b.Took, a.Took) })
	fmt.Printf("bench loop_pause_%s %d ms\n", name, x.pauses[0].Took.Milliseconds())
	for i, p := range x.pauses {
		if i < 3 || p.Took > pauseTarget {
			kind := map[bool]string{true: "decision", false: "request"}[p.Decides]
			fmt.Printf("  %4d ms: %s %s, during %s\n", p.Took.Milliseconds(), kind, p.Event, p.during)
		}
	}
}

func (x *loopBench) note(during string) { x.pauses = append(x.pauses, namedPause{x.longest(), during}) }

// wait includes the turns that follow some work.
func (x *loopBench) wait(during string) {
	time.Sleep(2 * time.Second)
	x.note(during)
}

func (x *loopBench) startRollout() {
	x.admin.post(api.PathPolicies, api.ApplyPolicyRequest{Policy: fmt.Sprintf(weekly, "first", "service!=s0")})
	x.admin.post(api.PathPolicies, api.ApplyPolicyRequest{Policy: fmt.Sprintf(weekly, "second", "service=s0") + "packages: {from: first}\n"})
	x.note("storing two policies")
	x.admin.post(api.PathPolicies+"/first/run", api.ActionRequest{})
	polltest.Until(x.b, "the run to start", func() bool {
		id, err := x.server.FindRollout(x.b.Context(), "first")
		return err == nil && id == "r2"
	})
	x.wait("the start of a run")
	if r := decode[api.Rollout](x.b, x.admin.get(api.PathRollouts+"/r2")); r.State != "running" {
		x.b.Fatalf("the rollout is %s", r.State)
	}
	x.note("its first status")
}

func (x *loopBench) join() {
	for _, hosts := range []int{1, 20, 50} {
		check(x.b, x.server.JoinAtOnce(x.b.Context(), fmt.Sprint("late-", hosts, "-"), hosts))
		x.wait(fmt.Sprint(hosts, " joins at once"))
	}
}

// query calls every GET route of the OpenAPI document, and some with a key for a part of the fleet.
func (x *loopBench) query() {
	document := decode[struct {
		Paths map[string]map[string]json.RawMessage
	}](x.b, x.admin.get(api.PathOpenAPI))
	names := map[string]string{"hosts": "host-7", "rollouts": "r2", "policies": "first", "cves": openCVE}
	queries := map[string]string{api.PathAudit: "?limit=100", api.PathExplain: "?id=host-7", api.PathRollout: "?id=r2", api.PathEvidence: "?id=r2", api.PathExposure: "?cve=" + openCVE,
		api.PathInstalled: "?package=package-003"}
	for _, route := range slices.Sorted(maps.Keys(document.Paths)) {
		onlyHTTPS := route == "/healthz" || route == "/metrics" || route == "/v1/nonce"
		if document.Paths[route]["get"] == nil || onlyHTTPS {
			continue
		}
		parts := strings.Split(route, "/")
		if at := slices.IndexFunc(parts, func(part string) bool { return strings.HasPrefix(part, "{") }); at > 0 {
			parts[at] = names[parts[at-1]]
			if parts[at] == "" { // a single bundle, feed, token or key
				continue
			}
		}
		x.getEach(x.admin, strings.Join(parts, "/")+queries[route])
	}
	x.getEach(x.admin, api.PathHosts+"?limit=100&select=rack%3Dnone")
	scoped := overHTTPS(x.b, x.server, "a scoped key")
	scoped.key = decode[api.CreatedKey](x.b, x.admin.post(api.PathAccess, api.CreateKeyRequest{Name: "team", Role: "viewer", Select: "service=s7"})).Key
	x.getEach(scoped, api.PathNow, api.PathHosts+"/host-7/explanation", api.PathAudit+"?limit=100")
}

func (x *loopBench) openPages() {
	browser := overHTTPS(x.b, x.server, "a browser")
	link := decode[api.SignInLink](x.b, x.admin.post(api.PathSignIn, struct{}{}))
	browser.call(http.MethodPost, strings.TrimPrefix(link.URL, browser.base), nil)
	x.getEach(browser, "/healthz", "/metrics", "/live/", "/live/hosts", "/hosts/host-7", "/live/rollouts", "/live/rollouts/r1", "/live/rollouts/r2", "/live/fixes",
		"/live/fixes/package-003", "/live/cves", "/live/debt", "/policies", "/rollouts/r2/abort")
}

func (x *loopBench) getEach(c caller, paths ...string) {
	for _, path := range paths {
		c.get(path)
		x.note("GET " + path + " by " + c.name)
	}
}

func (x *loopBench) preview() {
	post := func(path string, body any) {
		x.admin.post(path, body)
		x.note("POST " + path)
	}
	post(api.PathCheck, api.StartRolloutRequest{Policy: "name: reboot\ntarget: {kernel: 6.1.900}\n"})
	post(api.PathPolicies, api.ApplyPolicyRequest{Policy: fmt.Sprintf(weekly, "third", "rack=r1"), DryRun: true})
	post(api.PathFixPlan, api.FixRequest{Subject: "package-003"})
	post(api.PathUndoPlan, api.UndoRequest{Package: "package-003"})
	post(api.PathRollouts+"/r1/revert-preview", struct{}{})
	post(api.PathRollouts+"/r2/revert-preview", struct{}{})
	post(api.PathHostRevoke, api.RevokeHostRequest{Select: "env=prod", DryRun: true})
}

// fixAll plans and starts "afloat fix all", and prints how long an operator waits for each.
func (x *loopBench) fixAll() {
	for _, step := range []struct{ name, path string }{{"plan", api.PathFixPlan}, {"start", api.PathFix}} {
		began := time.Now()
		x.admin.post(step.path, api.FixRequest{Subject: "all"})
		fmt.Printf("bench loop_fix_all_%s %.2f s\n", step.name, time.Since(began).Seconds())
		x.wait("POST " + step.path)
	}
}

// caller sends requests. One that is refused fails the benchmark, because it would measure nothing.
type caller struct {
	b               *testing.B
	client          *http.Client
	name, base, key string
}

func overSocket(b *testing.B, socket string) caller {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}
	return caller{b: b, client: &http.Client{Transport: &http.Transport{DialContext: dial}}, name: "an admin", base: "http://localhost"}
}

func overHTTPS(b *testing.B, s *server.Server, name string) caller {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(s.CertificateAuthority())
	jar, err := cookiejar.New(nil)
	check(b, err)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS13}}
	return caller{b: b, client: &http.Client{Transport: transport, Jar: jar}, name: name, base: s.PublicURL()}
}

func (c caller) get(path string) []byte { return c.call(http.MethodGet, path, nil) }

func (c caller) post(path string, body any) []byte {
	data, err := json.Marshal(body)
	check(c.b, err)
	return c.call(http.MethodPost, path, data)
}

func (c caller) call(method, path string, body []byte) []byte {
	req, err := http.NewRequestWithContext(c.b.Context(), method, c.base+path, bytes.NewReader(body))
	check(c.b, err)
	req.Header.Set("Content-Type", "application/json")
	if c.key != "" {
		req.Header.Set("Authorization", "Bearer "+c.key)
	}
	resp, err := c.client.Do(req)
	check(c.b, err)
	defer func() { _ = resp.Body.Close() }()
	limit := int64(1 << 20)
	if resp.Header.Get("Content-Type") == "text/event-stream" { // it never ends, and begins with the page
		limit = 200
	}
	data, err := io.ReadAll(io.LimitReader(resp.Body, limit))
	check(c.b, err)
	if resp.StatusCode != http.StatusOK || len(data) == 0 {
		c.b.Errorf("%s %s: %s: %.200s", method, path, resp.Status, data)
	}
	return data
}

func decode[T any](b *testing.B, data []byte) (v T) {
	check(b, json.Unmarshal(data, &v))
	return v
}
