package main

import (
	"fmt"
	"testing"
)

// Each peer group has a canary of its own, for which the default waves make room.
func TestForecastCountsTheCanariesOfGroups(t *testing.T) {
	t.Parallel()
	for _, rules := range []string{
		"unavailable: 100%",
		"unavailable: 2",
		"unavailable: 100%, waves: [{size: 100%, soak: 30m}]",
		"unavailable: 100%, waves: [{size: 1, soak: 45m}, {size: 100%, soak: 5m}]",
		"unavailable: 3, waves: [{select: service=web, soak: 30m}, {size: 100%, soak: 5m}]",
	} {
		c := checkForecasts(t, forecastFleet{
			setup: []string{
				"join web 6 env=prod,service=web", "join mail 4 env=prod,service=mail", "join db 3 env=prod,service=postgresql",
				fmt.Sprintf(`apply {name: main, schedule: "Thu 09:00", target: {packages: security}, %s}`, rules),
			},
			weeks: [][]string{{"publish openssl 1.1 *", "wait 1h"}, {"publish openssl 1.2 *", "publish postgresql 1.2 db-*", "wait 1h"}},
		}, nil)
		if len(c.wrong) > 0 || c.counts["canaries"] != 3 {
			t.Errorf("%s: %d canaries, want 3: %q", rules, c.counts["canaries"], c.wrong)
		}
	}
}
