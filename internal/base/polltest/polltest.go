// Package polltest lets tests wait for a condition. It uses only the time package's clock, so it
// also works inside testing/synctest.
package polltest

import (
	"testing"
	"time"
)

const (
	// Limit guards against a hang. It is long, so that a slow machine passes.
	Limit = 2 * time.Minute
	// Interval is the pause between two checks.
	Interval = 20 * time.Millisecond
)

// Within reports whether done returns true within limit. It calls done at once, and sleeps for
// interval between calls.
func Within(limit, interval time.Duration, done func() bool) bool {
	for deadline := time.Now().Add(limit); !done(); time.Sleep(interval) {
		if time.Now().After(deadline) {
			return false
		}
	}
	return true
}

// Eventually is Within with Limit and Interval. It pauses longer after a slow check, so that one
// that runs a program does not take a whole core from the system under test. The pause is
// twice the check's time at first, and grows to eight times during a long wait.
func Eventually(done func() bool) bool {
	var took time.Duration
	checks := 0
	return Within(Limit, Interval, func() bool {
		checks++
		time.Sleep(min(time.Duration(min(checks, 8))*took, time.Second))
		start := time.Now()
		defer func() { took = time.Since(start) }()
		return done()
	})
}

// Until ends the test unless done returns true within Limit.
func Until(t testing.TB, what string, done func() bool) {
	t.Helper()
	if !Eventually(done) {
		t.Fatalf("timed out after %s waiting for: %s", Limit, what)
	}
}
