package ui

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/oauth2-proxy/mockoidc"
)

func TestClaimsOfProviders(t *testing.T) {
	for _, tc := range []struct{ name, groupsClaim, userClaim, token, info, want string }{
		{"verified address", "", "", `{"sub": "1", "email": "Kim@example.org", "email_verified": true}`, "", "Kim@example.org admin"},
		{"verified, as a string", "", "", `{"sub": "1", "email": "kim@example.org", "email_verified": "true"}`, "", "kim@example.org admin"},
		{"unverified, as a string", "", "", `{"sub": "1", "email": "kim@example.org", "email_verified": "false", "groups": ["sre"]}`, "", "1 operator"},
		{"nothing about verification", "", "", `{"sub": "1", "email": "kim@example.org", "groups": ["sre"]}`, "", "1 operator"},
		{"trusted claim, but unverified", "", "email", `{"sub": "1", "email": "kim@example.org", "email_verified": false}`, "", "has not verified the address"},
		{"Kelvin sign", "", "email", `{"email": "\u212aim@example.org"}`, "", "has no role"},
		{"parentheses", "", "email", `{"email": "(kim)@example.org"}`, "", "has no role"},
		{"Entra app roles", "roles", "oid", `{"sub": "1", "oid": "o-1", "roles": ["sre"]}`, "", "o-1 operator"},
		{"Entra overage", "", "", `{"sub": "1", "_claim_names": {"groups": "src1"}}`, "", "too many"},
		{"groups in another claim", "", "", `{"sub": "1", "roles": ["sre"]}`, "", "claims received: roles, sub"},
		{"Google domain", "hd", "", `{"sub": "1", "hd": "sre"}`, "", "1 operator"},
		{"Keycloak path", "", "", `{"sub": "1", "groups": ["/sre"]}`, "", `"groups": /sre`},
		{"Keycloak realm roles", "realm_access.roles", "", `{"sub": "1", "realm_access": {"roles": ["sre"]}}`, "", "1 operator"},
		{"claim named by a URL", "https://example.org/groups", "", `{"sub": "1", "https://example.org/groups": ["sre"]}`, "", "1 operator"},
		{"odd values", "", "", `{"sub": "1", "groups": [null, {"a": 1}, ["sre"], 7]}`, "", `"groups": 7`},
		{"missing user claim", "", "oid", `{"sub": "1", "groups": ["sre"]}`, "", `sent no claim "oid"`},
		{"GitLab groups from UserInfo", "", "", `{"sub": "1"}`, `{"groups": ["sre"]}`, "1 operator"},
		{"Okta verification from UserInfo", "", "", `{"sub": "1", "email": "kim@example.org"}`, `{"email": "kim@example.org", "email_verified": true}`, "kim@example.org admin"},
		{"verification of another address", "", "", `{"sub": "1", "email": "kim@example.org"}`, `{"email": "eve@example.org", "email_verified": true}`, "has no role"},
		{"verification without an address", "", "", `{"sub": "1", "email_verified": true}`, `{"email": "kim@example.org"}`, "has no role"},
	} {
		o, err := ParseOpenID(OpenIDSettings{Issuer: "https://id.test", Client: "c", GroupsClaim: tc.groupsClaim, UserClaim: tc.userClaim,
			Groups: map[string]string{"sre": "operator"}, Users: map[string]string{"kim@example.org": "admin"}})
		var token, info claims
		if err != nil || json.Unmarshal([]byte(tc.token), &token) != nil || tc.info != "" && json.Unmarshal([]byte(tc.info), &info) != nil {
			t.Fatalf("%s: bad test: %v", tc.name, err)
		}
		if o.lacks(token) {
			token = token.with(info)
		}
		who, _, err := o.whoIs(token)
		if got := who.Name + " " + who.Role; got != tc.want && (err == nil || !strings.Contains(err.Error(), tc.want)) {
			t.Errorf("%s: %s, %v; want %s", tc.name, got, err, tc.want)
		}
	}
}

// A provider that does not list the groups scope is first asked without it. If the user then
// has no groups, one more attempt requests it, as earlier releases always did.
func TestUnlistedGroupsScope(t *testing.T) {
	provider, err := mockoidc.NewServer(nil)
	if err != nil {
		t.Fatal(err)
	}
	mux := http.NewServeMux()
	mux.HandleFunc(mockoidc.AuthorizationEndpoint, provider.Authorize)
	mux.HandleFunc(mockoidc.TokenEndpoint, provider.Token)
	mux.HandleFunc(mockoidc.JWKSEndpoint, provider.JWKS)
	mux.HandleFunc(mockoidc.DiscoveryEndpoint, func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"issuer": %q, "authorization_endpoint": %q, "token_endpoint": %q, "jwks_uri": %q, "scopes_supported": ["openid", "profile", "email"]}`,
			provider.Issuer(), provider.AuthorizationEndpoint(), provider.TokenEndpoint(), provider.JWKSEndpoint())
	})
	site := httptest.NewServer(mux)
	defer site.Close()
	provider.Server = &http.Server{Addr: site.Listener.Addr().String()}
	id, err := ParseOpenID(OpenIDSettings{Issuer: provider.Issuer(), Client: provider.ClientID, Secret: provider.ClientSecret,
		Groups: map[string]string{"sre": "operator"}, Users: map[string]string{"listed": "admin"}})
	if err != nil {
		t.Fatal(err)
	}
	p := newPages(t, id)
	browser := &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	for _, tc := range []struct {
		user *mockoidc.MockUser
		want string
	}{
		{&mockoidc.MockUser{Subject: "listed"}, "openid profile email; 303"},
		{&mockoidc.MockUser{Subject: "member", Groups: []string{"sre"}}, "openid profile email; openid profile email groups; 303"},
		{&mockoidc.MockUser{Subject: "nobody"}, "openid profile email; openid profile email groups; 409"},
	} {
		w, got := httptest.NewRecorder(), ""
		p.Handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, pathOpenID, nil))
		for i := 0; i < 3 && strings.HasPrefix(w.Header().Get("Location"), site.URL); i++ {
			to, _ := url.Parse(w.Header().Get("Location"))
			got += to.Query().Get("scope") + "; "
			provider.QueueUser(tc.user)
			resp, err := browser.Get(to.String())
			if err != nil {
				t.Fatal(err)
			}
			resp.Body.Close()
			back := httptest.NewRequest(http.MethodGet, resp.Header.Get("Location"), nil)
			back.AddCookie(w.Result().Cookies()[0])
			w = httptest.NewRecorder()
			p.Handler().ServeHTTP(w, back)
		}
		if got += fmt.Sprint(w.Code); got != tc.want {
			t.Errorf("%s: %s, want %s", tc.user.Subject, got, tc.want)
		}
	}
}
