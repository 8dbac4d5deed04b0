package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// scriptCondition matches a line of a script that depends on the run, such as "[short] skip".
var scriptCondition = regexp.MustCompile(`(?m)^\s*(\[!?\w[^\]\n]*\]\s|skip\b)`)

// scriptsIn lists the scripts to run. make test-system sets AFLOAT_CONDITIONAL_SCRIPTS to
// leave out those without a condition, which make test has already run in full.
// make check sets AFLOAT_CHANGED to the changed files, and so leaves out the scripts of other commands.
func scriptsIn(t *testing.T, dir string) []string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*.txtar"))
	check(t, err)
	if os.Getenv("AFLOAT_CONDITIONAL_SCRIPTS") != "" {
		files = slices.DeleteFunc(files, func(file string) bool {
			text, err := os.ReadFile(file)
			check(t, err)
			return !scriptCondition.Match(text)
		})
	}
	if len(files) == 0 {
		t.Fatalf("no scripts in %s", dir)
	}
	changed, onlyChanged := os.LookupEnv("AFLOAT_CHANGED")
	if !onlyChanged {
		return files
	}
	files = slices.DeleteFunc(files, func(file string) bool {
		text, err := os.ReadFile(file)
		check(t, err)
		return !slices.ContainsFunc(strings.Fields(changed), func(name string) bool { return concerns(name, file, string(text)) })
	})
	if len(files) == 0 {
		t.Skip("no script calls a changed command")
	}
	return files
}
