package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	codeBlock  = regexp.MustCompile("(?ms)^( *)```(\\w*)\n(.*?)^ *```$")
	policyName = regexp.MustCompile(`^name: (\S+)`)
	pageLine   = regexp.MustCompile(`(?m)^page .*$`)
	// interactive matches the commands that ask and then wait, which they cannot do while the clock stands still.
	interactive = regexp.MustCompile(`(?m)^afloat (fix|undo) `)
)

// TestHowTo plays each script in testdata/how-to with the examples of the how-to page of the same name.
// The page's policies are saved as NAME.yaml, and commands run in that directory.
// The line "page TEXT" runs the page's first shell block that contains TEXT, and expects each of its commands to succeed.
func TestHowTo(t *testing.T) {
	files, err := filepath.Glob("testdata/how-to/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("found %d scripts: %v", len(files), err)
	}
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".txt")
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			blocks := saveExamples(t, readText(t, "../../docs/how-to/"+name+".md"), dir)
			script := pageLine.ReplaceAllStringFunc(readText(t, file), func(line string) string {
				text := strings.TrimPrefix(line, "page ")
				i := slices.IndexFunc(blocks, func(block string) bool { return strings.Contains(block, text) })
				if i < 0 {
					t.Fatalf("the page has no shell block with %q", text)
				}
				return fmt.Sprintf("$ bash -e %d.sh\nexpect exit 0", i)
			})
			out, err := playText(t, strings.ReplaceAll(script, "\n$ ", fmt.Sprintf("\n$ cd %q && ", dir)))
			t.Log(out)
			if err != nil {
				t.Error(err)
			}
		})
	}
}

// saveExamples writes a page's policies to dir, and its shell blocks as 0.sh and up. It returns the shell blocks.
func saveExamples(t *testing.T, page, dir string) (blocks []string) {
	t.Helper()
	files := map[string]string{}
	for _, m := range codeBlock.FindAllStringSubmatch(page, -1) {
		indent, language := m[1], m[2]
		text := strings.ReplaceAll(strings.TrimPrefix(m[3], indent), "\n"+indent, "\n")
		if language == "sh" {
			files[fmt.Sprintf("%d.sh", len(blocks))] = interactive.ReplaceAllString(text, "${0}--yes --no-wait ")
			blocks = append(blocks, text)
		} else if name := policyName.FindStringSubmatch(text); name != nil {
			files[name[1]+".yaml"] = text
		}
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return blocks
}

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
