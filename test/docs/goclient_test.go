package docs

import (
	"strings"
	"testing"
)

// TestGoClientExample checks that the how-to quotes the program that TestGoClient in internal/cli runs.
func TestGoClientExample(t *testing.T) {
	const path = "docs/how-to/use-the-go-client.md"
	program, quotes := strings.ReplaceAll(read(t, "examples/watch-rollout/main.go"), "\n\t", "\n"), 0
	for _, b := range parsePage(path, read(t, path)).blocks {
		if b.language != "go" {
			continue
		}
		quotes++
		if !strings.Contains(program, b.text) {
			t.Errorf("%s:%d is not part of examples/watch-rollout", path, b.line)
		}
	}
	if quotes == 0 {
		t.Errorf("%s has no Go code", path)
	}
}
