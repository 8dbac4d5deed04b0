package browser

import (
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/chromedp/chromedp"
)

// TestLivePages runs alone, because its last part takes all cores.
func TestLivePages(t *testing.T) {
	demo := startDemo(t)
	t.Run("updates keep controls", func(t *testing.T) { checkControlsAreKept(t, demo) })
	t.Log(demo.afloat("rollout", "resume", "debian-kernel", "--reason", "the next test pauses it again"))
	t.Run("updates keep input", func(t *testing.T) { checkInputIsKept(t, demo) })
	t.Run("unauthenticated clients are limited", func(t *testing.T) { checkPagesUnderLimits(t, demo) })
}

// checkInputIsKept checks that a page shows news without taking the text or the cursor from a user who types.
func checkInputIsKept(t *testing.T, demo *server) {
	b := demo.signIn(t)
	t.Log(demo.afloat("stop", "--all", "--reason", "a drill"))
	b.sees("#attention", "a drill")
	b.click("#attention", "Resume all")
	b.fill("#resume-reason", "it was the wether")
	b.do(chromedp.Evaluate[chromedp.Void](`document.activeElement.setSelectionRange(13, 13)`))
	t.Log(demo.afloat("rollout", "pause", "debian-kernel", "--reason", "latency is up"))
	b.sees("#attention", "latency is up")
	t.Log(demo.afloat("rollout", "abort", "db-kernel", "--reason", "enough"))
	b.until("the held rollout to go", chromedp.Evaluate[bool](`!document.querySelector("#attention").innerText.includes("is held")`))
	b.do(chromedp.KeyEvent("a"))
	b.follow("dialog[open]", "Resume all")
	demo.shows(t, "it was the weather", "audit")
}

// checkControlsAreKept checks that a button never turns into another one under the user's focus or pointer.
func checkControlsAreKept(t *testing.T, demo *server) {
	b := demo.signIn(t)
	const focused = `document.activeElement.matches("a, button") ? document.activeElement.innerText.trim() : ""`
	for _, c := range []struct{ path, button, command, then, want string }{
		{"/policies/weekly-security", "main .actions button", "policy suspend weekly-security", "Resume", ""},
		{"/rollouts/" + demo.rollout(t, "debian-kernel"), "[data-verb=revert]", "rollout pause debian-kernel", "Resume", "Revert"},
	} {
		b.open(c.path)
		b.do(chromedp.Evaluate[chromedp.Void](fmt.Sprintf("document.querySelector(%q).focus()", c.button)))
		t.Log(demo.afloat(strings.Fields(c.command)...))
		b.sees("main .actions", c.then)
		if got := must(b, chromedp.Evaluate[string](focused)); got != c.want {
			t.Errorf("after %s, the focus is on %q, want %q", c.command, got, c.want)
		}
	}

	// The tests' own clicks must also survive a page that moves under the pointer.
	b.do(chromedp.Evaluate[chromedp.Void](`addEventListener("pointerdown", () => document.querySelector("#rollout-head .actions").style.flexDirection = "row-reverse", {once: true})`))
	b.follow("#rollout-head", "Abort")
	b.sees("main h1", "Abort debian-kernel?")
}

// checkPagesUnderLimits has clients at the user's own address exceed the
// server's limits, as behind one NAT. The pages and the emergency stop must still work.
func checkPagesUnderLimits(t *testing.T, demo *server) {
	b := demo.signIn(t)
	b.until("a fleet that is not stopped", chromedp.Evaluate[bool](`!/emergency stop/i.test(document.querySelector("#attention").innerText)`))
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	var refused atomic.Int64
	for i := range 16 {
		clients.Go(func() {
			client := &http.Client{Transport: &http.Transport{DisableKeepAlives: i%2 == 0, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
			defer client.CloseIdleConnections()
			for ctx.Err() == nil {
				resp, err := client.Get(b.base)
				if err != nil || resp.StatusCode == http.StatusTooManyRequests {
					refused.Add(1)
				}
				if err == nil {
					resp.Body.Close()
				}
			}
		})
	}
	if !eventually(func() bool { return refused.Load() > 1000 }) {
		t.Fatal("the server did not limit the clients")
	}
	for _, path := range []string{"/rollouts", "/hosts/web-1", "/"} {
		if status := b.open(path); status != http.StatusOK {
			t.Errorf("%s: status %d", path, status)
		}
	}
	b.click("header", "Emergency stop")
	b.follow("dialog[open]", "Stop all")
	b.sees("#attention", "emergency stop")
}
