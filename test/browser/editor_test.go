package browser

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// TestEditorKeepsFormAndYAMLInStep edits both sides in turn. Nothing that was typed may be lost.
func TestEditorKeepsFormAndYAMLInStep(t *testing.T) {
	demo := shareDemo(t)
	b := demo.signIn(t)
	b.open("/new")
	b.fill("#policy", "# keep me\rname: typed\rtarget: {reboot: always}\rtimeouts: {drain: 45m}\rwaves: [{size: 1}]")
	b.holds("#f-kind", "reboot")
	b.holds("#f-waves-0-size", "1")

	b.fill("#f-waves-1-size", "100")
	b.until("another empty row", chromedp.Evaluate[bool](`!!document.getElementById("f-waves-2-size")`))
	b.do(chromedp.KeyEvent("%\r")) // the field has kept its focus, and Enter starts nothing
	b.holds("#policy", "size: 100%")
	b.fill("#f-unavailable", "many")
	b.sees(".field:has(#f-unavailable) .error", "many")
	b.inspect("new-invalid")

	b.fill("#f-unavailable", "10%")
	b.choose("#f-kind", "packages")
	b.holds("#f-value", "security")
	for _, text := range []string{"# keep me", "name: typed", "drain: 45m", "unavailable: 10%", "packages: security"} {
		b.holds("#policy", text)
	}
	b.sees("#plan:not([aria-busy])", "Soaked after")

	b.fill("#policy", "name: [broken")
	b.sees("#policy-error", "Line 1")
	b.fill("#f-select", "env=staging")
	b.sees(".field:has(#f-select) .error", "Not applied")
	b.fill("#policy", "{name: fixed, target: {reboot: always}}")
	b.holds("#policy", "select: env=staging")
	if list := demo.afloat("rollout", "list"); strings.Contains(list, "typed") {
		t.Errorf("editing started a rollout:\n%s", list)
	}
}
