package attack

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

const (
	sharedCVE     = "CVE-2026-1000"
	theirSelector = "team=treasury"
	theirPolicy   = "{name: payroll, target: {reboot: needed}, select: team=treasury, schedule: Tue 09:00}"
	ourPolicy     = "{name: bench, target: {reboot: needed}, select: team=lab, schedule: Tue 09:00}"
)

// twoTeams is a fleet in which the team treasury has one of everything, and the team lab has a host.
type twoTeams struct {
	*World
	base  string // the server's URL
	roots *tls.Config
	// secrets are the words that only those who may read the treasury's hosts can know.
	secrets []string
	// wildcards has the values to try for each wildcard of a route.
	wildcards map[string][]string
}

func newTwoTeams(t *testing.T) *twoTeams {
	t.Helper()
	w := newWorldOn(t, func(string) {}, "--alone", "1", "--private-metrics", "--openid", openIDProvider(t), "--openid-client", "afloat",
		"--openid-user-claim", "sub", "--openid-users", "boss=admin", "--openid-users", "carol=admin:team=lab")
	f := &twoTeams{World: w, secrets: []string{"treasury", "payroll", "vault-"}}
	var status api.Status
	w.check(w.Get(api.PathStatus, nil, &status))
	root, err := os.OpenRoot(filepath.Join(w.Dir, "st"))
	w.check(err)
	defer root.Close()
	identity, err := enrol.Load(root)
	w.check(err)
	f.base, f.roots = status.HTTPS[0], &tls.Config{RootCAs: identity.CA().Pool()}

	var vaults []*Agent
	for _, name := range []string{"vault-1", "vault-2", "vault-3"} {
		a := w.AgentAt(name, fleet.Labels{"team": "treasury"})
		vaults, f.secrets = append(vaults, a), append(f.secrets, string(a.ID))
	}
	lab := w.AgentAt("lab-1", fleet.Labels{"team": "lab"})
	var data bytes.Buffer
	w.check((&cve.Data{Date: time.Now()}).Write(&data))
	w.check(w.call(http.MethodPost, api.PathCVEs, data.Bytes(), nil))
	w.Bundle("fix", agenttest.Module{}, func(m *bundle.Manifest) { m.CVEs = []string{sharedCVE} })
	w.Bundle("other", agenttest.Module{})
	polltest.Until(t, "all hosts to report", func() bool {
		var hosts []api.Host
		return w.Get(api.PathHosts, nil, &hosts) == nil && !slices.ContainsFunc(hosts, func(h api.Host) bool { return h.Report == nil })
	})

	// r1 crashes the treasury's hosts, so the reason of the reverted bundle names them.
	const waves = ", waves: [{name: all, size: 100%, soak: 1h}]}"
	w.check(w.Post(api.PathRollouts, api.StartRolloutRequest{Policy: "{name: payroll-fix, target: {live: fix}, select: team=treasury" + waves}, nil))
	if got := f.withKey("second", theirSelector).send("POST /v1/rollouts/r1/resume", ""); got.status != http.StatusOK {
		t.Fatalf("the second operator cannot resume: %s", got.body)
	}
	polltest.Until(t, "a host to have the fix", func() bool {
		return slices.ContainsFunc(vaults, func(a *Agent) bool { return a.Runs(t) == "fix" })
	})
	crashed := map[*Agent]bool{}
	polltest.Until(t, "the gate to revert", func() bool {
		for _, a := range vaults {
			if !crashed[a] && a.Runs(t) == "fix" {
				crashed[a] = true
				w.check(a.Kernel.Oops(oopsIn("fixed")))
			}
		}
		var r api.Rollout
		return w.Get(api.PathRollouts+"/r1", nil, &r) == nil && (r.State == api.RolloutReverting || r.State == api.RolloutReverted)
	})
	w.check(w.Post(api.PathRollouts, api.StartRolloutRequest{Policy: "{name: bench-fix, target: {live: other}, select: team=lab" + waves}, nil))
	polltest.Until(t, "the lab to have its patch", func() bool { return lab.Runs(t) == "other" })
	for _, text := range []string{theirPolicy, ourPolicy} {
		w.check(w.Post(api.PathPolicies, api.ApplyPolicyRequest{Policy: strings.Replace(text, "Tue 09:00", distantDay()+" 09:00", 1)}, nil))
	}
	until := time.Now().Add(time.Hour)
	w.check(w.Post(api.PathAcceptances, api.AcceptRequest{Subject: "reboot", Host: "vault-1", Reason: "payroll runs", Until: until}, nil))
	if w.Post(api.PathAcceptances, api.AcceptRequest{Subject: "restart", Select: theirSelector, Reason: "payroll runs", Until: until}, nil) == nil {
		t.Fatal("the acceptance did not become a request")
	}
	token := w.Token(api.CreateTokenRequest{Labels: fleet.Labels{"team": "treasury"}})
	f.wildcards = map[string][]string{
		"{name}": {"vault-1", string(vaults[1].ID), "vault", "lab-1", "payroll", "payrol", "bench"},
		"{id}":   {"r1", "payroll-fix", "payroll-fi", "r2", "a1", "c1", token.ID, "second"},
		"{verb}": {"revert", "abort"}, "{format}": {"csv", "json", "html"}, "{digest}": {"fix"}, "{cve}": {sharedCVE}, "{subject}": {sharedCVE, "fix"}, "{$}": {""},
	}
	return f
}

// distantDay returns a weekday on which no schedule is due during the test.
func distantDay() string { return time.Now().AddDate(0, 0, 3).Format("Mon") }

// user makes requests over HTTPS, with an API key or a browser's session.
type user struct {
	f      *twoTeams
	client *http.Client
	key    string
}

type answer struct {
	status   int
	body     string
	location string
}

func (f *twoTeams) newUser() user {
	jar, err := cookiejar.New(nil)
	f.check(err)
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: f.roots}, Jar: jar, Timeout: 2 * time.Minute,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	f.t.Cleanup(client.CloseIdleConnections)
	return user{f: f, client: client}
}

// withKey returns an administrator who has an API key for the selected hosts.
func (f *twoTeams) withKey(name, selector string) user {
	var made api.CreatedKey
	f.check(f.Post(api.PathAccess, api.CreateKeyRequest{Name: name, Person: name, Role: api.RoleAdmin, Select: selector}, &made))
	u := f.newUser()
	u.key = made.Key
	return u
}

// signedIn returns a user who has signed in at the OpenID provider.
func (f *twoTeams) signedIn(name string) user {
	u := f.newUser()
	to, err := url.Parse(u.send("GET /sign-in/openid", "").location)
	f.check(err)
	back := url.Values{"state": {to.Query().Get("state")}, "code": {name + " " + to.Query().Get("nonce")}}
	if got := u.send("GET /sign-in/openid/back?"+back.Encode(), ""); got.location != "/" {
		f.t.Fatalf("%s cannot sign in: %+v", name, got)
	}
	return u
}

// send makes a request such as "GET /v1/hosts", and waits out the request quota. Of a stream it reads the first event.
func (u user) send(request, body string) (got answer) {
	u.f.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	polltest.Until(u.f.t, "the quota to allow "+request, func() bool {
		req, err := http.NewRequestWithContext(u.f.t.Context(), method, u.f.base+path, strings.NewReader(body))
		u.f.check(err)
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		if u.key != "" {
			req.Header.Set("Authorization", "Bearer "+u.key)
		}
		resp, err := u.client.Do(req)
		u.f.check(err)
		defer resp.Body.Close()
		got = answer{status: resp.StatusCode, location: resp.Header.Get("Location"), body: u.read(resp)}
		return got.status != http.StatusTooManyRequests
	})
	return got
}

func (u user) read(resp *http.Response) string {
	if resp.Header.Get("Content-Type") != "text/event-stream" {
		data, err := io.ReadAll(resp.Body)
		u.f.check(err)
		return string(data)
	}
	var event strings.Builder
	for lines := bufio.NewReader(resp.Body); ; {
		line, err := lines.ReadString('\n')
		if err != nil || line == "\n" {
			return event.String()
		}
		event.WriteString(line)
	}
}
