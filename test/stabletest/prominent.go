package stabletest

import (
	"cmp"
	_ "embed" // for prominent.json
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/model/bundle"
)

//go:embed prominent.json
var prominent []byte

// Fix is the recipe for the fix of a widely reported kernel bug. It takes its new lines from a
// donor: Debian's newest source of the series, or an early one if the fix is reversed.
type Fix struct {
	CVE  string `json:"cve"`
	Name string `json:"name"`
	// Commit is the hash in the 6.1 stable branch, and Note says how the recipe differs from it.
	Commit string `json:"commit"`
	Note   string `json:"note"`
	// Reversed is set if no available kernel has the bug, so the patch removes the fix.
	Reversed bool `json:"reversed"`
	// Newest is set if the patch is for the newest kernel, because Before predates the code.
	Newest bool              `json:"newest"`
	Files  map[string][]Edit `json:"files"`
}

// Edit replaces lines of a file. It names lines by a prefix of their SHA-256 hash, so it holds no
// copy of them and still works when they move.
type Edit struct {
	// Remove lines are removed at the index At, or where they have the hash Find.
	At     int    `json:"at"`
	Find   string `json:"find"`
	Remove int    `json:"remove"`
	// Add lines with the hash Sum take their place. They come from the donor or the file itself.
	Add int    `json:"add"`
	Sum string `json:"sum"`
	// From is the donor's file, if the code has moved to another one.
	From string `json:"from"`
	// Replace has pairs of old and new text for the added lines, if no source has them as they were.
	Replace []string `json:"replace"`
}

// Prominent returns the fixes, and a function that returns the donor tree of each.
func Prominent(t testing.TB) (fixes []Fix, donor func(Fix) string) {
	t.Helper()
	if err := json.Unmarshal(prominent, &fixes); err != nil {
		t.Fatal(err)
	}
	files := func(reversed bool) (paths []string) {
		for _, f := range fixes {
			for path, edits := range f.Files {
				for _, e := range edits {
					if f.Reversed == reversed {
						paths = append(paths, cmp.Or(e.From, path))
					}
				}
			}
		}
		slices.Sort(paths)
		return slices.Compact(paths)
	}
	trees := map[bool]string{true: earlySources(t, files(true)), false: FixedSources(t, files(false)...)}
	return fixes, func(f Fix) string { return trees[f.Reversed] }
}

// Kernel returns the kernel that the patch is for.
func (f Fix) Kernel(t testing.TB) string {
	t.Helper()
	if f.Newest {
		return newest(t).Ref.String()
	}
	return Before
}

// Diff returns the patch for the source tree of the fix's kernel.
func (f Fix) Diff(tree, donor string) (all []byte, err error) {
	for _, path := range slices.Sorted(maps.Keys(f.Files)) {
		text, err := edited(tree, donor, path, f.Files[path])
		if err != nil {
			return nil, fmt.Errorf("%s: %s: %w", f.CVE, path, err)
		}
		diff, err := diffTo(tree, path, text)
		if err != nil {
			return nil, fmt.Errorf("%s: %s: %w", f.CVE, path, err)
		}
		all = append(all, diff...)
	}
	return all, nil
}

// edited returns a file's text after the edits, which are in the order of its lines.
func edited(tree, donor, path string, edits []Edit) (string, error) {
	lines, err := readLines(tree, path)
	if err != nil {
		return "", err
	}
	out := slices.Clone(lines)
	for i, e := range slices.Backward(edits) {
		source, err := readLines(donor, cmp.Or(e.From, path))
		if err != nil {
			return "", err
		}
		source = append(source, lines...)
		from := locate(source, e.Add, e.Sum)
		if e.Find != "" {
			e.At = locate(lines, e.Remove, e.Find)
		}
		if from < 0 || e.At < 0 || e.At+e.Remove > len(lines) {
			return "", fmt.Errorf("the lines of edit %d have changed in Debian's source: update prominent.json", i+1)
		}
		added := strings.NewReplacer(e.Replace...).Replace(strings.Join(source[from:from+e.Add], ""))
		out = slices.Replace(out, e.At, e.At+e.Remove, added)
	}
	return strings.Join(out, ""), nil
}

// locate returns the index of the first n lines whose hash starts with sum, or -1.
func locate(lines []string, n int, sum string) int {
	for i := 0; i+n <= len(lines); i++ {
		if strings.HasPrefix(bundle.HexSum([]byte(strings.Join(lines[i:i+n], ""))), sum) {
			return i
		}
	}
	return -1
}

func readLines(tree, path string) ([]string, error) {
	text, err := os.ReadFile(filepath.Join(tree, path))
	return slices.Collect(strings.Lines(string(text))), err
}
