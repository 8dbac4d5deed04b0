package web

import (
	"context"
	"crypto/tls"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"strings"
	"sync"
	"testing"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

// TestStrangersPayForThemselves: somebody at an address asks without end, on connections of all kinds; a person
// at the same address, who has signed in, opens pages and stops everything, and one with a key asks how things are.
func TestStrangersPayForThemselves(t *testing.T) {
	s := newSite(t)
	trusted := s.agents.Transport.(*http.Transport).TLSClientConfig
	client := func(change func(*tls.Config)) *http.Client {
		conf := trusted.Clone()
		change(conf)
		jar, err := cookiejar.New(nil)
		if err != nil {
			t.Fatal(err)
		}
		return &http.Client{Jar: jar, Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: conf}}
	}
	person := client(func(c *tls.Config) { c.ClientSessionCache = tls.NewLRUClientSessionCache(2) })
	var link api.SignInLink
	post(t, s.operator, "http://x"+api.PathSignIn, struct{}{}, &link)
	if resp, err := person.PostForm(link.URL, nil); err != nil || decode(t, resp, nil) != http.StatusOK {
		t.Fatalf("cannot sign in: %v", err)
	}
	var made api.CreatedKey
	post(t, s.operator, "http://x"+api.PathAccess, api.CreateKeyRequest{Name: "ci", Role: "viewer"}, &made)
	key, err := enrol.ParseKey(made.Key)
	if err != nil {
		t.Fatal(err)
	}
	program := client(func(c *tls.Config) { c.NextProtos = []string{enrol.Greeting(key), "http/1.1"} })

	ctx, end := context.WithCancel(t.Context())
	var flood sync.WaitGroup
	defer flood.Wait()
	defer end()
	for i := range 8 {
		stranger := client(func(*tls.Config) {})
		stranger.Transport.(*http.Transport).DisableKeepAlives = i%2 == 0
		flood.Go(func() {
			for ctx.Err() == nil {
				r, _ := http.NewRequestWithContext(ctx, http.MethodGet, s.base+"/", nil) // it is well formed
				r.AddCookie(&http.Cookie{Name: "__Host-afloat", Value: "forged"})
				if resp, err := stranger.Do(r); err == nil {
					_ = resp.Body.Close()
				}
			}
		})
	}
	for range 3 {
		for s.server.Grants("127.0.0.1:1") { // what the flood has left
		}
		for _, path := range []string{"/", "/rollouts", "/audit", "/static/afloat.css"} {
			resp, err := person.Get(s.base + path)
			if err != nil {
				t.Fatalf("who has signed in is not answered: %v", err)
			}
			if code := decode(t, resp, nil); code != http.StatusOK {
				t.Errorf("%s: who has signed in is answered %d", path, code)
			}
		}
		r, _ := http.NewRequest(http.MethodGet, s.base+api.PathStatus, nil) // it is well formed
		r.Header.Set("Authorization", "Bearer "+made.Key)
		resp, err := program.Do(r)
		if err != nil {
			t.Fatalf("who has a key is not answered: %v", err)
		}
		if code := decode(t, resp, nil); code != http.StatusOK {
			t.Errorf("who has a key is answered %d", code)
		}
	}
	resp, err := person.PostForm(s.base+"/do/stop", url.Values{})
	if err != nil || decode(t, resp, nil) != http.StatusOK || !strings.Contains(s.server.Stopped().String(), "no reason was given") {
		t.Errorf("a person cannot stop everything: %v, %v", err, s.server.Stopped())
	}
}
