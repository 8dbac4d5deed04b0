// Package repository checks the source tree itself: the rules of ARCHITECTURE.md, the docs' references to code, and the scripts.
package repository

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const module = "github.com/afloat-project/afloat/"

// TestMain makes all paths in these tests relative to internal/.
func TestMain(m *testing.M) {
	if err := os.Chdir("../../internal"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	m.Run()
}

// allowedImports lists what each group may import besides itself: whole groups or single packages.
var allowedImports = map[string][]string{
	"cli":     {"api", "examples", "lab", "sim", "server", "agent", "builder", "engine", "host", "model", "base"},
	"lab":     {"api", "examples", "server/replace", "builder", "model", "base"},
	"sim":     {"agent/converge", "agent/evidence", "engine", "model", "base"},
	"server":  {"api", "engine", "host", "model", "base"},
	"agent":   {"host", "model", "base"},
	"builder": {"model", "base"},
	"engine":  {"model", "base"},
	"host":    {"model", "base"},
	"model":   {"base"},
	"base":    {},
}

// pure lists the groups and packages that only compute. They import only each other and api's types.
var pure = []string{
	"api", "engine", "model", "agent/converge", "agent/evidence", "server/remedy", "server/attention", "server/standing",
	"base/dedup", "base/heap", "base/humanize", "base/lazy", "base/reason", "base/nearest", "base/ordering", "base/quota", "base/syntax",
	"builder/elfdiff", "builder/ledger", "builder/lifetime", "builder/opstable", "builder/patch", "builder/proof", "builder/risk",
}

// pureFiles decide in packages that also measure or act. The same rules hold for them.
var pureFiles = []string{
	"server/doctor/checks.go", "server/doctor/doctor.go",
	"server/replace/shift.go",
}

var (
	impureImports = []string{"os", "os/exec", "os/signal", "net", "net/http", "log", "log/slog", "syscall", "math/rand", "golang.org/x/sys/unix"}
	clockCalls    = []string{"Now", "Since", "Until", "Sleep", "After", "AfterFunc", "Tick", "NewTimer", "NewTicker"}
)

func within(pkg string, roots []string) bool {
	return slices.ContainsFunc(roots, func(root string) bool { return strings.HasPrefix(pkg+"/", root+"/") })
}

// violations returns the rules that the source file at a path breaks.
func violations(source string, file *ast.File) []string {
	group, _, _ := strings.Cut(source, "/")
	allowed, known := allowedImports[group]
	if !known {
		return []string{"is in no group"}
	}
	var found []string
	isPure := within(source, pure) || slices.Contains(pureFiles, source)
	for _, spec := range file.Imports {
		imported, _ := strconv.Unquote(spec.Path.Value) // the parser has checked it
		name, ours := strings.CutPrefix(imported, module)
		name = strings.TrimPrefix(name, "internal/")
		switch {
		case ours && !within(name, append(allowed, group)):
			found = append(found, fmt.Sprintf("imports %s, which group %s may not use", name, group))
		case group == "engine" && name == "engine/explain":
			found = append(found, "decides, but imports engine/explain")
		case isPure && (ours && !within(name, pure) || slices.Contains(impureImports, imported)):
			found = append(found, "is pure but imports "+name)
		}
	}
	if isPure {
		found = append(found, sideEffects(file)...)
	}
	return found
}

func sideEffects(file *ast.File) (found []string) {
	for node := range ast.Preorder(file) {
		switch n := node.(type) {
		case *ast.GoStmt:
			found = append(found, "is pure but starts a goroutine")
		case *ast.SelectorExpr:
			if x, ok := n.X.(*ast.Ident); ok && x.Name == "time" && slices.Contains(clockCalls, n.Sel.Name) {
				found = append(found, "is pure but uses time."+n.Sel.Name)
			}
		}
	}
	return found
}

// parse reads a Go file from text, or from disk if text is nil.
func parse(t *testing.T, name string, text []byte) *ast.File {
	t.Helper()
	if text == nil {
		text = read(t, name)
	}
	file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	return file
}

func read(t *testing.T, name string) []byte {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func TestGroupAndPurityRules(t *testing.T) {
	for _, name := range sources(t, ".") {
		for _, v := range violations(name, parse(t, name, nil)) {
			t.Errorf("%s %s", name, v)
		}
	}
}

func TestRulesCatchViolations(t *testing.T) {
	for _, c := range []struct{ pkg, code, want string }{
		{"misc", ``, "is in no group"},
		{"host/boot", `import "` + module + `internal/engine/plan"`, "imports engine/plan, which group host may not use"},
		{"sim", `import "` + module + `internal/agent"`, "imports agent, which group sim may not use"},
		{"engine/plan", `import "` + module + `internal/base/durable"`, "is pure but imports base/durable"},
		{"engine/control", `import "` + module + `internal/engine/explain"`, "decides, but imports engine/explain"},
		{"model/wire", `import "os"`, "is pure but imports os"},
		{"agent/converge", `var now = time.Now`, "is pure but uses time.Now"},
		{"server/replace/shift.go", `import "os"`, "is pure but imports os"},
		{"engine/gate", `func f() { go f() }`, "is pure but starts a goroutine"},
	} {
		if got := violations(c.pkg, parse(t, "x.go", []byte("package x; "+c.code))); !slices.Equal(got, []string{c.want}) {
			t.Errorf("%s with %s: got %q, want %q", c.pkg, c.code, got, c.want)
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
