package version

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/mod/semver"
)

func readFromRoot(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile("../../../" + path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestNewerThanEveryRelease checks that this tree's number is above those in the table of releases,
// and that the table has every release of the compatibility tests.
func TestNewerThanEveryRelease(t *testing.T) {
	page, changelog := readFromRoot(t, "docs/how-to/upgrade.md"), readFromRoot(t, "CHANGELOG.md")
	if !strings.Contains(page, "\n| "+Release+" | this tree |") || !strings.Contains(changelog, "\n## "+Release+"\n") {
		t.Errorf("the table of releases or the changelog lacks this tree's version, %s", Release)
	}
	next, listed := Release, map[string]bool{}
	for _, row := range regexp.MustCompile(`(?m)^\| (\d+\.\d+\.\d+) \| ([0-9a-f]{7,}) \|`).FindAllStringSubmatch(page, -1) {
		number, commit := row[1], row[2]
		if semver.Compare("v"+number, "v"+next) >= 0 {
			t.Errorf("%s is not above release %s (%s)", next, number, commit)
		}
		if !strings.Contains(changelog, "\n## "+number+"\n") {
			t.Errorf("the changelog lacks release %s", number)
		}
		next, listed[commit] = number, true
	}
	tested := regexp.MustCompile(`var releases = \[\]string\{"(.*)"\}`).FindStringSubmatch(readFromRoot(t, "test/compat/world_test.go"))
	if tested == nil {
		t.Fatal("test/compat/world_test.go has no list of releases")
	}
	for commit := range strings.SplitSeq(tested[1], `", "`) {
		if !listed[commit] {
			t.Errorf("the table of releases lacks commit %s", commit)
		}
	}
}
