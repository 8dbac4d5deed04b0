package httpapi

import (
	"slices"
	"testing"
)

func TestUnknownQueryParameters(t *testing.T) {
	for _, c := range []struct {
		pattern, query string
		known          bool
	}{
		{"GET /v1/hosts", "select=a%3Db&limit=5", true},
		{"GET /v1/rollouts/one", "id=a&cursor=0", true},
		{"GET /v1/hosts", "selector=a%3Db", false},
		{"GET /v1/hosts", "select=%zz", false},
		{"GET /v1/hosts", "select=a%3Db&select=c%3Dd", false},
		{"GET /v1/report", "deadline=high%3D7d&deadline=low%3D9d", true},
		{"GET /v1/report", "mnth=last", false},
		{"POST /v1/policies", "dry_run=true", false},
		{"POST /v1/policies", "dryRun=true", false},
		{"POST /v1/policies", "pretty", true},
		{"GET /v1/hosts", "_=1700000000&t=1&client=ci", true},
		{"GET /v1/hosts", "select=a%3Db&select=a%3Db", true},
		{"GET /v1/hosts", "Select=a%3Db", false},
		{"GET /v1/hosts", "select[]=a%3Db", false},
		{"GET /v1/status", "pretty", true},
		{"GET /v1/updates", "format=json", true},
		{"GET /v1/report", "nonce=1&cb=2", true},
	} {
		routes := new(API).routes()
		at := slices.IndexFunc(routes, func(r route) bool { return r.pattern == c.pattern })
		if err := routes[at].checkQuery(c.query); (err == nil) != c.known {
			t.Errorf("%s?%s: %v", c.pattern, c.query, err)
		}
	}
}
