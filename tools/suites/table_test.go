package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// realCells names the real cells of the support matrix: "SYSTEM / COLUMN" for a system, and the area for an integration.
func realCells(page string) (cells []string) {
	var header []string
	for line := range strings.Lines(page) {
		row := strings.Split(strings.TrimPrefix(strings.ReplaceAll(line, "`", ""), "|"), "|")
		for i := range row {
			row[i] = strings.TrimSpace(row[i])
		}
		switch {
		case !strings.HasPrefix(line, "|"):
			header = nil
		case header == nil:
			header = row
		case strings.HasPrefix(row[0], "-"):
		case header[1] == "real":
			if row[1] != "" {
				cells = append(cells, row[0])
			}
		default:
			for i, cell := range row {
				if column, _, _ := strings.Cut(header[i], ","); strings.HasPrefix(cell, "real") {
					cells = append(cells, row[0]+" / "+column)
				}
			}
		}
	}
	return cells
}

func coverageGaps(page string, steps []step) (gaps []string) {
	cells, covered := realCells(page), map[string]bool{}
	for _, s := range steps {
		for _, cell := range s.Covers {
			covered[cell] = true
			if !slices.Contains(cells, cell) {
				gaps = append(gaps, "not a real cell: "+cell)
			}
		}
	}
	for _, cell := range cells {
		if !covered[cell] {
			gaps = append(gaps, "no step covers: "+cell)
		}
	}
	return gaps
}

// TestReleaseCheckCoversTheSupportMatrix also fails, in readTable, if a step names a test that does not exist.
func TestReleaseCheckCoversTheSupportMatrix(t *testing.T) {
	t.Chdir("../..")
	release, err := readTable("test/release-check.yaml")
	if err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile("docs/reference/support.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, gap := range coverageGaps(string(page), release.Steps) {
		t.Errorf("test/release-check.yaml and docs/reference/support.md differ: %s", gap)
	}
	if _, err := choose(release.Steps, []string{"compat", "attack", "power", "year", "soak", "consistency"}); err != nil {
		t.Error(err)
	}
}

func TestCoverageGapsAreFound(t *testing.T) {
	const page = `| system | patches | updates, reboots |
|---|---|---|
| A | real | real: updates |
| B | stand-in: real dnf | not supported |

| area | real | stand-in |
|---|---|---|
| boot | GRUB | |
| data | | real server |
`
	got := coverageGaps(page, []step{{Covers: []string{"A / patches", "data"}}})
	if want := []string{"not a real cell: data", "no step covers: A / updates", "no step covers: boot"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestBadTablesAreRefused(t *testing.T) {
	for steps, want := range map[string]string{
		"":                                           "no steps",
		"{name: a, tests: {'.': [TestQueue]}}":       "step a: . has no test TestQueue",
		"{name: a, tests: {absent: [all]}}":          "no tests in absent",
		"{name: a, run: make}":                       "want tests or prints",
		"{name: a, prints: x, needs: [b]}":           `unknown name "b"`,
		"{name: a, prints: x, quiet: true}":          `unknown field "quiet"`,
		"{name: a, prints: x}, {name: a, prints: x}": "unique name",
	} {
		file := filepath.Join(t.TempDir(), "t.yaml")
		if err := os.WriteFile(file, []byte("steps: ["+steps+"]"), 0o644); err != nil {
			t.Fatal(err)
		}
		if _, err := readTable(file); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", steps, err, want)
		}
	}
}
