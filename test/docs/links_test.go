package docs

import (
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/mod/modfile"
)

var (
	linkPattern    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	headingPattern = regexp.MustCompile(`(?m)^#+ +(.*)$`)
	notInAnchor    = regexp.MustCompile(`[^\pL\pN_ -]`)
	spanPattern    = regexp.MustCompile("`([^`\n]+)`")
)

func (p page) links() (targets []string) {
	for _, m := range linkPattern.FindAllStringSubmatch(spanPattern.ReplaceAllString(p.prose, ""), -1) {
		if !strings.Contains(m[1], "://") {
			targets = append(targets, m[1])
		}
	}
	return targets
}

// anchors returns the names that GitHub gives to the headings.
func (p page) anchors() (names []string) {
	for _, m := range headingPattern.FindAllStringSubmatch(p.prose, -1) {
		names = append(names, strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-"))
	}
	return names
}

func TestLinks(t *testing.T) {
	checkPages(t, func(p page) (problems []string) {
		for _, link := range p.links() {
			file, anchor, _ := strings.Cut(link, "#")
			target := p.path
			if file != "" {
				target = path.Join(path.Dir(p.path), file)
			}
			if _, err := os.Stat(target); err != nil {
				problems = append(problems, "no such file: "+link)
			} else if anchor != "" && !slices.Contains(parsePage(target, read(t, target)).anchors(), anchor) {
				problems = append(problems, "no such heading: "+link)
			}
		}
		return problems
	}, "[a](absent.md)", "[a](../README.md#absent)", "[a](#absent)")
}

func TestIndexListsEveryPage(t *testing.T) {
	const index = "docs/index.md"
	listed := parsePage(index, read(t, index)).links()
	for _, file := range files(t, ".md") {
		if name, ok := strings.CutPrefix(file, "docs/"); ok && file != index && !slices.Contains(listed, name) {
			t.Errorf("%s does not link to %s", index, name)
		}
	}
}

func TestPagesNamedInCodeExist(t *testing.T) {
	named := regexp.MustCompile(`\bdocs/[\w/-]+\.md`)
	for _, file := range files(t, ".go", ".yaml", ".yml", ".html", ".service", ".h", ".mk", "Makefile") {
		for _, name := range named.FindAllString(read(t, file), -1) {
			if _, err := os.Stat(name); err != nil {
				t.Errorf("%s names %s, which does not exist", file, name)
			}
		}
	}
}

func TestEveryDependencyIsListed(t *testing.T) {
	const list = "docs/contributing/dependencies.md"
	mod, err := modfile.Parse("go.mod", []byte(read(t, "go.mod")), nil)
	if err != nil {
		t.Fatal(err)
	}
	text, majorVersion := read(t, list), regexp.MustCompile(`/v\d+$`)
	for _, r := range mod.Require {
		name := path.Base(majorVersion.ReplaceAllString(r.Mod.Path, ""))
		if !r.Indirect && !regexp.MustCompile(`[/ ]`+regexp.QuoteMeta(name)+`[, ]`).MatchString(text) {
			t.Errorf("%s lacks %s", list, r.Mod.Path)
		}
	}
}
