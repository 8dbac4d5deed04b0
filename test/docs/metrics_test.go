package docs

import (
	"regexp"
	"strings"
	"testing"
)

// TestEveryMetricIsListed reads the metrics from their declarations, because a scrape lacks those without a value.
func TestEveryMetricIsListed(t *testing.T) {
	for _, c := range []struct{ dir, declaration, prefix, page string }{
		{"internal/server/", `\.desc\("(\w+)"`, "afloat_", "docs/reference/server.md"},
		{"internal/agent/", `\bgauge\("(\w+)"`, "afloat_agent_", "docs/reference/agent.md"},
	} {
		text, declaration, found := read(t, c.page), regexp.MustCompile(c.declaration), 0
		for _, file := range files(t, ".go") {
			if !strings.HasPrefix(file, c.dir) || strings.HasSuffix(file, "_test.go") {
				continue
			}
			for _, m := range declaration.FindAllStringSubmatch(read(t, file), -1) {
				found++
				if name := c.prefix + m[1]; !regexp.MustCompile("(?m)^\\|[^|]*`" + name + "`").MatchString(text) {
					t.Errorf("no table in %s has %s", c.page, name)
				}
			}
		}
		if found == 0 {
			t.Errorf("%s declares no metric", c.dir)
		}
	}
}
