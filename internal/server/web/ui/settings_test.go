package ui

import (
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

// rejectsEach posts a valid form with one field replaced at a time, and expects the error at that field.
func rejectsEach(user visitor, path string, valid url.Values, invalid ...[2]string) {
	user.t.Helper()
	for _, bad := range invalid {
		form := maps.Clone(valid)
		form.Set(bad[0], bad[1])
		page := mainOf(user.send(path, form, http.StatusBadRequest))
		if got := invalidFields(page); got != bad[0] || !strings.Contains(page, `value="`+form.Get("ttl")+`"`) {
			user.t.Errorf("%s=%s marks the fields %q:\n%s", bad[0], bad[1], got, page)
		}
	}
}

func TestJoinTokenForm(t *testing.T) {
	p := newPages(t, nil)
	admin := newVisitor(t, p, grant{role: httpapi.Admin})
	form := url.Values{"uses": {"2"}, "ttl": {"3h"}, "mode": {"act"}, "labels": {"env=prod, zone=a"}}
	rejectsEach(admin, "/settings/tokens/new", form, [2]string{"uses", "0"}, [2]string{"uses", "10001"}, [2]string{"ttl", "91d"}, [2]string{"ttl", "0"},
		[2]string{"mode", "x"}, [2]string{"labels", "env"}, [2]string{"labels", "host=a"}, [2]string{"labels", "a=1 a=2"})
	wantAll(t, admin.get("/settings"), "No join tokens")

	token, err := wire.ParseToken(captured(`--token (\S+)`, mainOf(admin.send("/settings/tokens/new", form, http.StatusOK))))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := joinWithToken(t, p, token, "web-1"); err != nil {
		t.Fatalf("the token from the page is refused: %v", err)
	}
	wantAll(t, admin.get("/settings"), token.ID, "1 of 2", "zone=a")
	for _, path := range []string{"/settings", "/settings/tokens/new", "/audit"} {
		if strings.Contains(admin.get(path), token.Secret) {
			t.Errorf("%s shows the secret again", path)
		}
	}
	admin.send("/settings/tokens/revoke", url.Values{"id": {token.ID}}, http.StatusSeeOther)
	if _, err := joinWithToken(t, p, token, "web-2"); err == nil {
		t.Error("a revoked token still works")
	}
}

func TestAPIKeyForm(t *testing.T) {
	p := newPages(t, nil)
	admin := newVisitor(t, p, grant{role: httpapi.Admin})
	form := url.Values{"name": {"<i>ci"}, "role": {"operator"}, "ttl": {"30d"}, "select": {"env=staging"}}
	rejectsEach(admin, "/settings/keys/new", form, [2]string{"name", ""}, [2]string{"role", "root"}, [2]string{"ttl", "soon"}, [2]string{"select", "a in"})

	key, err := enrol.ParseKey(captured(`id="secret">\s*<div class="command"><code>([^<]+)`, mainOf(admin.send("/settings/keys/new", form, http.StatusOK))))
	if err != nil {
		t.Fatal(err)
	}
	if access, err := p.server.Opened(key); err != nil || access.Role != "operator" || access.Select != "env=staging" {
		t.Fatalf("the key from the page opens %+v, %v", access, err)
	}
	if page := admin.get("/settings/keys"); strings.Contains(page, key.Secret) || strings.Contains(page, "<i>") || !strings.Contains(page, "&lt;i&gt;ci") {
		t.Errorf("the list shows:\n%s", page)
	}
	admin.send("/settings/keys/revoke", url.Values{"id": {key.ID}}, http.StatusSeeOther)
	if _, err := p.server.Opened(key); err == nil {
		t.Error("a revoked key still works")
	}
	wantAll(t, admin.get("/audit"), "access.create", "access.revoke")
}

func TestAuditPage(t *testing.T) {
	p := newPages(t, nil)
	id := string(enrollHost(t, p, "web-1", "prod", "6.1.0"))
	admin := newVisitor(t, p, grant{role: httpapi.Admin})
	note := func(what, target string) {
		if err := p.server.Note(t.Context(), audit.Actor{Kind: audit.ActorOperator, Name: "ci"}, what, target); err != nil {
			t.Fatal(err)
		}
	}
	digest := "sha256:" + strings.Repeat("ab", 32)
	note("host.check", id)
	note("bundle.add", digest)
	admin.send("/bundles/withdraw", url.Values{"digest": {"ffffff"}, "reason": {"x"}}, http.StatusNotFound)
	actions := func(page string) string { return captured(`<td class="whole"><code>([^<]*)`, page) }
	for query, want := range map[string]string{
		"q=WEB-1":                    "host.check host.join",
		"q=" + id + "&actor=host":    "host.join",
		"q=" + digest + "&since=1h":  "bundle.add",
		"outcome=refused":            "bundle.withdraw",
		"since=2999-01-01T00:00:00Z": "",
	} {
		if got := actions(admin.get("/audit?" + query)); got != want {
			t.Errorf("?%s lists %q, want %q", query, got, want)
		}
	}
	wantAll(t, admin.get("/audit"), `<a href="/hosts/`+id+`">web-1</a>`, ">abababababab<", `<tr class="refused">`)
	if page := mainOf(admin.send("/audit?since=lately", nil, http.StatusBadRequest)); invalidFields(page) != "since" || !strings.Contains(page, `value="lately"`) {
		t.Errorf("an invalid time gives:\n%s", page)
	}

	var want, got []string
	for i := range auditPerPage + 5 {
		want = append([]string{fmt.Sprint("test.n", i)}, want...)
		note(want[0], "")
	}
	for next := "/audit?q=test.n"; next != ""; {
		page := admin.get(next)
		got, next = append(got, actions(page)), captured(`rel="next" href="([^"]*)`, page)
	}
	if len(got) != 2 || strings.Join(got, " ") != strings.Join(want, " ") {
		t.Errorf("the pages list %q", got)
	}
}

// A key would outlive an account at the identity provider, so only users of the server's socket may create one.
func TestOpenIDSessionCannotCreateKeys(t *testing.T) {
	p := newPages(t, nil)
	remote := visitorAs(t, p, audit.Actor{Kind: audit.ActorOperator, Name: "admin@example.org", Role: "admin"}, grant{role: httpapi.Admin})
	wantAll(t, mainOf(remote.send("/settings/keys/new", url.Values{"name": {"ci"}, "role": {"admin"}, "ttl": {"1h"}}, http.StatusConflict)), "permission denied")
	wantAll(t, remote.get("/settings/keys"), "No API keys")
	if page := remote.get("/settings/keys/new"); strings.Contains(page, `name="ttl"`) || !strings.Contains(page, "afloat access create") {
		t.Errorf("the page offers a form instead of the command:\n%s", page)
	}
}
