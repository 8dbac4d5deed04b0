package ui

import (
	"html"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/nats-io/nkeys"

	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

// visitor is a signed-in user who requests pages.
type visitor struct {
	t      *testing.T
	pages  *Pages
	cookie string
}

func newVisitor(t *testing.T, p *Pages, g grant) visitor {
	t.Helper()
	return visitorAs(t, p, audit.Actor{Kind: audit.ActorOperator, Name: g.role.String(), Role: g.role.String(), UID: new(uint32)}, g)
}

func visitorAs(t *testing.T, p *Pages, who audit.Actor, g grant) visitor {
	t.Helper()
	key := p.sessions.link(who, g)
	cookie, _, ok := p.sessions.signIn(key, "192.0.2.1") // the address of httptest's requests
	if !ok {
		t.Fatal("cannot sign in")
	}
	return visitor{t, p, cookie}
}

// send requests a page, or posts a form if it is not nil, and checks the status.
func (v visitor) send(target string, form url.Values, status int) *httptest.ResponseRecorder {
	v.t.Helper()
	method := http.MethodGet
	if form != nil {
		method = http.MethodPost
	}
	r := httptest.NewRequest(method, "https://afloat"+target, strings.NewReader(form.Encode()))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	r.Header.Set("Accept", "text/html")
	r.AddCookie(&http.Cookie{Name: cookieName, Value: v.cookie})
	w := httptest.NewRecorder()
	v.pages.memo.Forget() // on a busy machine, any answer is slow enough to be cached
	if v.pages.Handler().ServeHTTP(w, r); w.Code != status {
		v.t.Fatalf("%s %s: status %d, want %d:\n%s", method, target, w.Code, status, mainOf(w))
	}
	return w
}

func (v visitor) get(target string) string {
	v.t.Helper()
	return mainOf(v.send(target, nil, http.StatusOK))
}

func mainOf(w *httptest.ResponseRecorder) string {
	_, main, _ := strings.Cut(w.Body.String(), "<main")
	return main
}

// captured returns the first group of each match, unescaped and joined by spaces.
func captured(pattern, page string) string {
	var found []string
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(page, -1) {
		found = append(found, html.UnescapeString(m[1]))
	}
	return strings.Join(found, " ")
}

func listedHosts(page string) string {
	return captured(`class="name" href="/hosts/[^"]*">([^<]*)`, page)
}

func invalidFields(page string) string {
	return captured(`name="([\w-]+)"[^>]* aria-invalid="true"`, page)
}

func wantAll(t *testing.T, page string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(page, part) {
			t.Errorf("missing %q in:\n%s", part, page)
		}
	}
}

func joinWithToken(t *testing.T, p *Pages, token wire.Token, name string) (fleet.HostID, error) {
	t.Helper()
	pair, err := nkeys.CreateUser()
	if err != nil {
		t.Fatal(err)
	}
	req := wire.JoinRequest{Version: wire.Version, TokenID: token.ID, Secret: token.Secret, Name: name}
	if req.NKey, err = pair.PublicKey(); err != nil {
		t.Fatal(err)
	}
	if req.Sig, err = pair.Sign(wire.JoinBytes(token.ID, token.Secret, req.NKey)); err != nil {
		t.Fatal(err)
	}
	reply, err := p.server.Join(t.Context(), req, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	return reply.Host, err
}

// enrollHost adds a host. It is offline unless a kernel release is given for it to report.
func enrollHost(t *testing.T, p *Pages, name, env, release string) fleet.HostID {
	t.Helper()
	token, _, err := p.server.NewToken(t.Context(), audit.ServerActor(), enrol.TokenOptions{Mode: fleet.ModeAct, Labels: fleet.Labels{"env": env}})
	if err != nil {
		t.Fatal(err)
	}
	id, err := joinWithToken(t, p, token, name)
	if err != nil {
		t.Fatal(err)
	}
	if release == "" {
		return id
	}
	report := wire.Report{Version: wire.Version, Host: id, Seq: 1, Boot: "b1", Kernel: kernel.ID{Release: release}, Mode: fleet.ModeAct, Phase: wire.PhaseIdle,
		Agent: "1.2.3", Facts: wire.Facts{OS: "debian", Release: "12", Arch: "amd64"}}
	if _, err := p.server.Step(t.Context(), func(l server.Link) { l.Report(report) }, func(server.Link) {}); err != nil {
		t.Fatal(err)
	}
	return id
}

func TestEveryPageRendersForEachRole(t *testing.T) {
	p := newPages(t, nil)
	p.Simulated = true
	adminOnly := map[string]bool{"/edit-hosts": true, "/settings/keys": true, "/settings/keys/new": true, "/settings/tokens/new": true}
	paths := []string{"/", "/hosts", "/needs", "/fixes", "/attention", "/debt", "/bundles", "/audit", "/settings", "/settings/server", "/edit-hosts", "/settings/keys", "/settings/keys/new", "/settings/tokens/new"}
	for _, populated := range []bool{false, true} {
		if populated {
			enrollHost(t, p, "web-1", "prod", "6.1.0")
			enrollHost(t, p, "web-2", "prod", "")
			paths = append(paths, "/hosts/web-1", "/hosts/web-2", "/hosts?by=env")
		}
		for _, role := range []httpapi.Role{httpapi.Viewer, httpapi.Operator, httpapi.Admin} {
			user := newVisitor(t, p, grant{role: role})
			for _, path := range paths {
				status := http.StatusOK
				if adminOnly[path] && role != httpapi.Admin {
					status = http.StatusForbidden
				}
				page := mainOf(user.send(path, nil, status))
				wantAll(t, page, "<h1>", "This fleet is simulated")
				if role == httpapi.Viewer && strings.Contains(page, "<dialog") {
					t.Errorf("%s offers a viewer an action", path)
				}
			}
		}
	}
	signedOut := visitor{t, p, ""}
	wantAll(t, mainOf(signedOut.send("/", nil, http.StatusUnauthorized)), "This fleet is simulated")
	wantAll(t, mainOf(signedOut.send("/nothing", nil, http.StatusNotFound)), "This fleet is simulated", "Page not found")
	p.Simulated = false
	if page := mainOf(signedOut.send("/", nil, http.StatusUnauthorized)); strings.Contains(page, "simulated") {
		t.Error("a real fleet is marked as simulated")
	}
}

func TestActionsCheckRoleAndScope(t *testing.T) {
	p := newPages(t, nil)
	enrollHost(t, p, "web-1", "prod", "6.1.0")
	scoped := newVisitor(t, p, grant{role: httpapi.Admin, hosts: "env=staging"})
	actions := []struct {
		path  string
		needs httpapi.Role
		form  url.Values
	}{
		{"/do/resume-all", httpapi.Operator, url.Values{}},
		{"/unblock", httpapi.Operator, url.Values{"name": {"curl"}}},
		{"/staging", httpapi.Operator, url.Values{"production-select": {"env=prod"}}},
		{"/do/release", httpapi.Operator, url.Values{"host": {"web-1"}}},
		{"/bundles/withdraw", httpapi.Operator, url.Values{"digest": {"abcdef"}}},
		{"/bundles/allow", httpapi.Operator, url.Values{"name": {"fix"}}},
		{"/edit-hosts", httpapi.Admin, url.Values{"select": {"env=prod"}, "mode": {"observe"}}},
		{"/edit-hosts", httpapi.Admin, url.Values{"select": {"env=prod"}, "set": {"env=staging"}}},
		{"/settings/tokens/new", httpapi.Admin, url.Values{"uses": {"1"}, "ttl": {"1h"}, "mode": {"act"}}},
		{"/settings/keys/new", httpapi.Admin, url.Values{"name": {"ci"}, "role": {"admin"}, "ttl": {"1h"}}},
		{"/settings/tokens/revoke", httpapi.Admin, url.Values{"id": {"x"}}},
		{"/settings/keys/revoke", httpapi.Admin, url.Values{"id": {"x"}}},
	}
	for _, a := range actions {
		wantAll(t, mainOf(newVisitor(t, p, grant{role: a.needs - 1}).send(a.path, a.form, http.StatusForbidden)), "needs the "+a.needs.String()+" role")
		wantAll(t, mainOf(scoped.send(a.path, a.form, http.StatusConflict)), "permission denied")
	}
	if h, err := p.server.Host(t.Context(), "web-1"); err != nil || h.Mode != "act" || h.Labels["env"] != "prod" {
		t.Errorf("a refused action changed the host: %+v, %v", h, err)
	}
}
