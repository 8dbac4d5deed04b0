package doctor

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
)

func TestCredentialExpiry(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	life := func(id, purpose string, lasts, left time.Duration) api.CredentialLife {
		return api.CredentialLife{ID: id, Purpose: purpose, From: now.Add(left - lasts), Until: now.Add(left)}
	}
	for name, c := range map[string]struct {
		all   []api.CredentialLife
		warns bool
	}{
		"far from its end":      {[]api.CredentialLife{life("a", "web", 90*day, 30*day)}, false},
		"about to expire":       {[]api.CredentialLife{life("a", "web", 90*day, 10*day)}, true},
		"just expired":          {[]api.CredentialLife{life("a", "web", 90*day, -day)}, true},
		"expired long ago":      {[]api.CredentialLife{life("a", "web", 90*day, -30*day)}, false},
		"meant to be short":     {[]api.CredentialLife{life("a", "web", time.Hour, time.Minute)}, false},
		"new, for ten days":     {[]api.CredentialLife{life("a", "web", 10*day, 10*day)}, false},
		"has a successor":       {[]api.CredentialLife{life("b", "web", 90*day, 89*day), life("a", "web", 90*day, day)}, false},
		"successor for another": {[]api.CredentialLife{life("b", "db", 90*day, 89*day), life("a", "web", 90*day, day)}, true},
	} {
		v := api.Diagnostics{Tokens: c.all, Keys: c.all}
		if tokens, keys := joinTokens(v, now), apiKeys(v, now); (tokens.do != "") != c.warns || (keys.do != "") != c.warns {
			t.Errorf("%s: %+v and %+v", name, tokens, keys)
		}
	}
}
