package doctor

import (
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
)

const (
	// longLived is the lifetime from which a credential is likely to be built into an image or a job.
	longLived = 7 * 24 * time.Hour
	// renewAhead is how long before its expiry a credential is reported, at most a quarter of its lifetime.
	renewAhead = 14 * 24 * time.Hour
	// reportExpired is how long an expired credential is still reported.
	reportExpired = 7 * 24 * time.Hour
)

func joinTokens(v api.Diagnostics, now time.Time) finding {
	return expiry(v.Tokens, now, "join token", `create a new one with "afloat token create" and the same labels, or run "afloat token revoke %s" if it is no longer needed`)
}

func apiKeys(v api.Diagnostics, now time.Time) finding {
	return expiry(v.Keys, now, "API key", `create a new one with "afloat access create" and the same name, or run "afloat access revoke %s" if it is no longer needed`)
}

// expiry reports the first long-lived credential that is about to expire, or just has, without a successor.
func expiry(all []api.CredentialLife, now time.Time, kind, do string) finding {
	all = slices.DeleteFunc(slices.Clone(all), func(c api.CredentialLife) bool {
		return c.Until.Sub(c.From) < longLived || now.Sub(c.Until) > reportExpired
	})
	slices.SortStableFunc(all, func(a, b api.CredentialLife) int { return a.Until.Compare(b.Until) })
	last := map[string]string{}
	for _, c := range all {
		last[c.Purpose] = c.ID
	}
	all = slices.DeleteFunc(all, func(c api.CredentialLife) bool { return last[c.Purpose] != c.ID })
	for _, c := range all {
		if left := c.Until.Sub(now); left < min(renewAhead, c.Until.Sub(c.From)/4) {
			verb := "expires"
			if left <= 0 {
				verb = "expired"
			}
			return finding{fmt.Sprintf("%s %s (%s) %s at %s", kind, c.ID, c.Purpose, verb, humanize.Time(c.Until.UTC())), fmt.Sprintf(do, c.ID)}
		}
	}
	if len(all) == 0 {
		return finding{}
	}
	return finding{says: fmt.Sprintf("the first long-lived %s expires at %s", kind, humanize.Time(all[0].Until.UTC()))}
}
