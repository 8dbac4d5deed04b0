package web

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"testing"
)

func TestLeaderGetsTheQueryAsSent(t *testing.T) {
	t.Parallel()
	leader := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.URL.RawQuery) }))
	defer leader.Close()
	to, err := url.Parse(leader.URL)
	if err != nil {
		t.Fatal(err)
	}
	ctx := context.WithValue(t.Context(), leaderKey{}, to)
	proxy := &httputil.ReverseProxy{Rewrite: addressLeader}
	for _, query := range []string{"select=team%3Ddb", "select=team=db;rack=r1", "limit=1&select=db%"} {
		w := httptest.NewRecorder()
		proxy.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodGet, "/v1/hosts?"+query, nil))
		if got := w.Body.String(); got != query {
			t.Errorf("the leader got the query %q, want %q", got, query)
		}
	}
}
