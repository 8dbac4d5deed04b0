package browser

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/chromedp/chromedp"
)

// axeSource returns the axe-core that scripts/setup has installed.
var axeSource = sync.OnceValues(func() ([]byte, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return nil, err
	}
	return os.ReadFile(filepath.Join(cache, "afloat", "axe-core-4.14.1", "axe.min.js"))
})

// accessibilityProblems runs axe-core with the rules "all", "colors" or "structure".
func (b *tab) accessibilityProblems(rules string) []string {
	b.Helper()
	source, err := axeSource()
	if err != nil {
		b.Fatalf("cannot read axe-core: %v; run scripts/setup", err)
	}
	if !must(b, chromedp.Evaluate[bool](`"axe" in window`)) {
		b.do(chromedp.Evaluate[chromedp.Void](string(source) + ";0"))
	}
	return must(b, helper[[]string]("accessibilityProblems", rules))
}

// TestChecksCanFail is the control for TestPages: it damages a page, and expects each check to notice.
func TestChecksCanFail(t *testing.T) {
	b := shareDemo(t).signIn(t)
	b.open("/missing") // a page without live updates, which would repair it
	b.do(chromedp.Evaluate[chromedp.Void](`{
		const add = (tag, text, style) => {
			const e = document.querySelector("main").appendChild(document.createElement(tag));
			e.textContent = text;
			e.style.cssText = style;
			return e;
		};
		add("button", "", "");
		add("p", "faint", "color: #eee; background: #fff");
		add("p", "wide <no value>", "width: 3000px");
		add("p", "Hosts", "width: 2ch; overflow-wrap: anywhere");
		add("p", "afloat unblock curl", "");
		add("script", "window.ran = true", "");
	}`))
	found := append(b.accessibilityProblems("structure"), b.accessibilityProblems("colors")...)
	found = append(found, must(b, helper[[]string]("layoutProblems"))...)
	b.base += "/elsewhere" // the server now counts as another host
	b.do(chromedp.Evaluate[chromedp.Void](`fetch("/static/missing.css").then(() => {})`, chromedp.EvalAwaitPromise))
	for _, want := range []string{"button-name", "color-contrast", "scrolls sideways", "<no value>", "in place of a button", `"Hosts" breaks`, "Content Security Policy", "another host", "status 404"} {
		if !eventually(func() bool {
			found = append(found, b.takeProblems()...)
			return strings.Contains(strings.Join(found, "\n"), want)
		}) {
			t.Errorf("no check reported %q: %q", want, found)
		}
	}
}
