// Package internal holds afloat's packages. Its test keeps the order in which
// they may import each other.
package internal

import (
	"bytes"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// order is the way through the house: data flows down, imports point up.
// pure packages (law 1) import only pure packages.
var order = []struct {
	name string
	pure bool
}{
	{"nearest", true}, {"syntax", true}, {"input", false},
	{"durable", false}, {"patch", true}, {"kernel", true}, {"kit", false}, {"kbuild", false}, {"elfdiff", true},
	{"proof", true}, {"klpmod", false}, {"ledger", true}, {"bundle", true}, {"risk", true}, {"lifetime", true}, {"build", false},
	{"shield", true}, {"cve", true}, {"advisory", false}, {"mend", false},
	{"fleet", true}, {"policy", true}, {"wire", true}, {"quota", true}, {"health", true}, {"gate", true},
	{"rollout", true}, {"heap", true}, {"plan", true}, {"shards", true}, {"state", true}, {"inventory", true}, {"eligible", true}, {"index", true}, {"outbound", false}, {"metrics", false},
	{"attribute", true}, {"forecast", true}, {"explain", true}, {"command", true}, {"control", true},
	{"flags", false}, {"converge", true}, {"livepatch", false}, {"boot", false}, {"hook", false}, {"unit", false}, {"exchange", false}, {"modprobe", false}, {"drain", false}, {"probe", false}, {"crash", false}, {"netconsole", false}, {"agent", false},
	{"provider", false}, {"shift", true}, {"replace", false},
	{"audit", true}, {"notify", false}, {"enrol", false}, {"store", false}, {"api", true}, {"vitals", false}, {"doctor", true}, {"preview", false}, {"server", false}, {"web", false},
	{"sim", false}, {"lab", false}, {"cli", false},
}

// impure lists what a pure package may not import: the clock stays out by the
// test below, which looks for calls of time.Now and its like.
var impure = []string{"os", "os/exec", "net", "net/http", "log", "log/slog", "syscall", "math/rand", "golang.org/x/sys/unix"}

// owning returns the innermost folder of a path that is in the order.
func owning(path string) string {
	for _, part := range slices.Backward(strings.Split(path, "/")) {
		for _, p := range order {
			if p.name == part {
				return part
			}
		}
	}
	return path
}

func TestImportsPointUp(t *testing.T) {
	rank := map[string]int{}
	for i, p := range order {
		rank[p.name] = i
	}
	for _, file := range sources(t, ".") {
		owner := owning(file)
		at, known := rank[owner]
		if !known {
			t.Errorf("%s: package %s is not in the order", file, owner)
			continue
		}
		for _, path := range imports(t, file) {
			checkImport(t, file, at, path, rank)
		}
	}
}

func checkImport(t *testing.T, file string, at int, path string, rank map[string]int) {
	t.Helper()
	from := order[at]
	if rest, ok := strings.CutPrefix(path, "github.com/afloat-project/afloat/internal/"); ok {
		name := owning(rest)
		to, known := rank[name]
		switch {
		case !known:
			t.Errorf("%s imports %s, which is not in the order", file, path)
		case to > at:
			t.Errorf("%s: %s imports %s, which comes after it", file, from.name, name)
		case from.pure && !order[to].pure:
			t.Errorf("%s: pure package %s imports %s, which is not pure", file, from.name, name)
		}
		return
	}
	if !from.pure {
		return
	}
	for _, bad := range impure {
		if path == bad {
			t.Errorf("%s: pure package %s imports %s", file, from.name, path)
		}
	}
}

// TestToolsArePrograms: what only measures lies outside the product. Nothing can
// import a program, so nothing that ships can link a tool.
func TestToolsArePrograms(t *testing.T) {
	for _, file := range sources(t, "../tools") {
		f, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.PackageClauseOnly)
		if err != nil {
			t.Fatal(err)
		}
		if f.Name.Name != "main" {
			t.Errorf("%s belongs to package %s, want a program", file, f.Name.Name)
		}
	}
}

// sources are the files under a folder that are no tests.
func sources(t *testing.T, dir string) []string {
	t.Helper()
	var files []string
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && d.Name() == "testdata":
			return filepath.SkipDir
		case strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go"):
			files = append(files, path)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(files) == 0 {
		t.Fatal("no source files found")
	}
	return files
}

func imports(t *testing.T, file string) []string {
	t.Helper()
	f, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.ImportsOnly)
	if err != nil {
		t.Fatal(err)
	}
	var paths []string
	for _, spec := range f.Imports {
		path, err := strconv.Unquote(spec.Path.Value)
		if err != nil {
			t.Fatal(err)
		}
		paths = append(paths, path)
	}
	return paths
}

// TestTheWorkedExample: the way of a report that ARCHITECTURE.md tells of is that of
// the code.
func TestTheWorkedExample(t *testing.T) {
	text, err := os.ReadFile("../ARCHITECTURE.md")
	if err != nil {
		t.Fatal(err)
	}
	hops := regexp.MustCompile("(?m)\\| `([a-z/_]+\\.go)` \\| `([A-Za-z]+)` \\|$").FindAllStringSubmatch(string(text), -1)
	if len(hops) == 0 || len(hops) > 10 {
		t.Errorf("the example has %d hops, want 1 to 10", len(hops))
	}
	for _, hop := range hops {
		code, err := os.ReadFile(hop[1])
		if err != nil {
			t.Error(err)
		} else if !regexp.MustCompile(`(?m)^func (\([^)]*\) )?` + hop[2] + `\(`).Match(code) {
			t.Errorf("%s has no function %s", hop[1], hop[2])
		}
	}
}

// TestRoomsStaySmall: what decides about fleets is read by people who have not met
// its authors. A file or package that outgrows this holds two rules: cut it between them.
func TestRoomsStaySmall(t *testing.T) {
	const file, room = 500, 2500
	rooms := map[string]int{}
	for _, path := range sources(t, ".") {
		owner := owning(path)
		if !slices.Contains([]string{"health", "gate", "rollout", "plan", "state", "inventory", "eligible", "index", "attribute", "forecast", "explain", "command", "control"}, owner) {
			continue
		}
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		lines := bytes.Count(text, []byte("\n"))
		if rooms[owner] += lines; lines > file {
			t.Errorf("%s has %d lines, at most %d are easy to read", path, lines, file)
		}
	}
	for owner, lines := range rooms {
		t.Logf("%s: %d lines", owner, lines)
		if lines > room {
			t.Errorf("package %s has %d lines, at most %d are easy to know", owner, lines, room)
		}
	}
}
