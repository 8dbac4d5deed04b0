package ui

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

// TestSigningIn: a link works once and for its owner's role, and no other site can press a button.
func TestSigningIn(t *testing.T) {
	p := newPages(t, nil)
	ask := func(method, target, cookie string, form url.Values, header ...string) *httptest.ResponseRecorder {
		r := httptest.NewRequest(method, "https://afloat"+target, strings.NewReader(form.Encode()))
		if method == http.MethodPost {
			r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		}
		if cookie != "" {
			r.AddCookie(&http.Cookie{Name: cookieName, Value: cookie})
		}
		for i := 0; i < len(header); i += 2 {
			r.Header.Set(header[i], header[i+1])
		}
		w := httptest.NewRecorder()
		p.Handler().ServeHTTP(w, r)
		return w
	}
	signIn := func(role httpapi.Role) string {
		t.Helper()
		key := p.sessions.link(audit.Actor{Kind: audit.ActorOperator, Name: "ann", Role: role.String()}, grant{role: role})
		for range 2 { // to look at it does not use it up
			if w := ask("GET", "/sign-in?key="+key, "", nil); w.Code != http.StatusOK || !strings.Contains(w.Body.String(), "ann") {
				t.Fatalf("the link says %d: %s", w.Code, w.Body)
			}
		}
		w := ask("POST", "/sign-in", "", url.Values{"key": {key}})
		cookies := w.Result().Cookies()
		if w.Code != http.StatusSeeOther || len(cookies) != 1 || !cookies[0].Secure || !cookies[0].HttpOnly {
			t.Fatalf("signing in gives %d and %v", w.Code, cookies)
		}
		if again := ask("POST", "/sign-in", "", url.Values{"key": {key}}); again.Code != http.StatusUnauthorized {
			t.Errorf("the link works twice: %d", again.Code)
		}
		return cookies[0].Value
	}
	admin, viewer := signIn(httpapi.Admin), signIn(httpapi.Viewer)
	reason := url.Values{"reason": {"a test"}}
	for _, tc := range []struct {
		name, method, target, cookie string
		form                         url.Values
		header                       []string
		code                         int
		says                         string
	}{
		{"a stranger", "GET", "/", "", nil, nil, http.StatusUnauthorized, "afloat web"},
		{"a made-up cookie", "GET", "/", "x", nil, nil, http.StatusUnauthorized, "afloat web"},
		{"a stranger's button", "POST", "/do/stop", "", reason, nil, http.StatusUnauthorized, "afloat web"},
		{"a viewer looks", "GET", "/", viewer, nil, nil, http.StatusOK, "ann, viewer"},
		{"a viewer acts", "POST", "/do/stop", viewer, reason, nil, http.StatusForbidden, "needs the operator role"},
		{"another site acts", "POST", "/do/stop", admin, reason, []string{"Sec-Fetch-Site", "cross-site"}, http.StatusForbidden, ""},
		{"another origin acts", "POST", "/do/stop", admin, reason, []string{"Origin", "https://evil.example"}, http.StatusForbidden, ""},
		{"no rollout of that id", "GET", "/rollouts/r9", admin, nil, nil, http.StatusNotFound, "rollout &#34;r9&#34; not found"},
		{"no host of that name", "GET", "/hosts/<script>", admin, nil, nil, http.StatusNotFound, "&lt;script&gt;"},
		{"a selector that is none", "GET", "/hosts?select=a+in", admin, nil, nil, http.StatusBadRequest, "Invalid selector"},
		{"a policy that is none", "POST", "/new", admin, url.Values{"policy": {"x"}}, nil, http.StatusBadRequest, "policy"},
		{"the same beforehand", "POST", "/new/preview", viewer, url.Values{"policy": {"x"}}, nil, http.StatusOK, "policy"},
		{"nothing", "GET", "/nothing", admin, nil, nil, http.StatusNotFound, "404 page not found"},
		{"an admin acts", "POST", "/do/stop", admin, reason, []string{"Sec-Fetch-Site", "same-origin"}, http.StatusSeeOther, ""},
		{"and all can see it", "GET", "/", viewer, nil, nil, http.StatusOK, "a test"},
		{"the style", "GET", "/static/afloat.css", "", nil, nil, http.StatusOK, "color-scheme"},
	} {
		w := ask(tc.method, tc.target, tc.cookie, tc.form, tc.header...)
		if w.Code != tc.code || !strings.Contains(w.Body.String(), tc.says) {
			t.Errorf("%s: %d %s\nwant %d, %q", tc.name, w.Code, w.Body, tc.code, tc.says)
		}
		if tc.code == http.StatusOK && !strings.HasPrefix(w.Header().Get("Content-Security-Policy"), "default-src 'none'") {
			t.Errorf("%s: it may load anything", tc.name)
		}
	}
	r := httptest.NewRequest("POST", "https://afloat/do/stop", nil)
	r.RemoteAddr = "192.0.2.99:1000"
	r.AddCookie(&http.Cookie{Name: cookieName, Value: admin})
	w := httptest.NewRecorder()
	if p.Handler().ServeHTTP(w, r); w.Code != http.StatusForbidden || !strings.Contains(w.Body.String(), "another address") {
		t.Errorf("a cookie that was taken away acts: %d %s", w.Code, w.Body)
	}
	ask("POST", "/sign-out", admin, nil)
	if w := ask("GET", "/", admin, nil); w.Code != http.StatusUnauthorized {
		t.Errorf("who has signed out is still in: %d", w.Code)
	}
}

func TestSessionsAreFew(t *testing.T) {
	s := newSessions()
	first := s.link(audit.Actor{Name: "first"}, grant{role: httpapi.Viewer})
	for range mostSessions {
		s.link(audit.Actor{}, grant{role: httpapi.Viewer})
	}
	if _, there := s.peek(first); !there || len(s.links) != mostSessions {
		t.Errorf("%d links are kept; that of who has only one: %v", len(s.links), there)
	}
}
