package repository

import (
	"go/ast"
	"go/types"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// unguarded are the calls that open a file or start a program without the rules of safefile and subprocess, by import path.
var unguarded = map[string]*regexp.Regexp{
	"os":                              regexp.MustCompile(`^(Open.*|Create.*|ReadFile|WriteFile|DirFS|CopyFS|Truncate|Chmod|Chown|Chtimes|TempDir|StartProcess)$`),
	"io/ioutil":                       regexp.MustCompile(`.`),
	"os/exec":                         regexp.MustCompile(`^(Command.*|Cmd)$`),
	"syscall":                         rawCalls,
	"golang.org/x/sys/unix":           rawCalls,
	"debug/elf":                       regexp.MustCompile(`^Open$`),
	"archive/zip":                     regexp.MustCompile(`^OpenReader$`),
	"crypto/tls":                      regexp.MustCompile(`^LoadX509KeyPair$`),
	module + "internal/base/input":    regexp.MustCompile(`^(Bytes|Text|Secret)$`),
	module + "internal/base/durable":  regexp.MustCompile(`^Write`),
	module + "internal/base/filelock": regexp.MustCompile(`^Open$`),
	module + "internal/base/flags":    regexp.MustCompile(`^ReadFile$`),
	module + "internal/base/hook":     regexp.MustCompile(`^Executable$`),
}

var rawCalls = regexp.MustCompile(`^(Open.*|Creat|Truncate|Chmod|Chown|Exec|ForkExec|StartProcess|SYS_(OPEN|EXEC).*)$`)

// homes are the packages that implement the rules, or whose functions are listed in unguarded.
var homes = []string{"base/safefile", "base/subprocess", "base/input", "base/durable", "base/filelock", "base/flags/file.go"}

// excusedCalls are the unguarded calls of the agent, by file.
var excusedCalls = map[string][]string{
	// The administrator names these files on the command line, and may give a pipe.
	"agent/agentcmd/local.go":    {"input.Bytes", "input.Bytes"},
	"agent/client/connection.go": {"input.Text"},
	"agent/join.go":              {"input.Text"},
	// These read only the kernel's own files in /proc and /sys, every few seconds.
	"../cmd/afloat-agent/main.go": {"os.DirFS"},
	"host/livepatch/livepatch.go": {"os.OpenRoot", "os.OpenRoot"},
	// These touch files in the agent's private state directory.
	"agent/disk/journal.go": {"os.Chtimes"},
	"host/pkgmgr/cache.go":  {"os.Chtimes"},
	// This lists directories, and opens no file.
	"agent/update/unmerged.go": {"os.DirFS"},
}

func importPath(spec *ast.ImportSpec) string { return strings.Trim(spec.Path.Value, `"`) }

func unguardedCalls(file *ast.File) (found []string) {
	imports := map[string]string{}
	for _, spec := range file.Imports {
		name := path.Base(importPath(spec))
		if spec.Name != nil {
			name = spec.Name.Name
		}
		if name == "." {
			found = append(found, "a dot import")
		}
		imports[name] = importPath(spec)
	}
	for node := range ast.Preorder(file) {
		switch n := node.(type) {
		case *ast.Ident:
			if n.Name == "AnyOwner" {
				found = append(found, n.Name)
			}
		case *ast.SelectorExpr:
			imported := imports[types.ExprString(n.X)]
			if calls := unguarded[imported]; calls != nil && calls.MatchString(n.Sel.Name) {
				found = append(found, path.Base(imported)+"."+n.Sel.Name)
			}
		}
	}
	return found
}

// linkedFiles returns the source files of a package, and of all that it imports from this module.
func linkedFiles(t *testing.T, program string) map[string]*ast.File {
	t.Helper()
	files, dirs := map[string]*ast.File{}, []string{program}
	for i := 0; i < len(dirs); i++ {
		for _, name := range sources(t, dirs[i]) {
			if path.Dir(name) != dirs[i] {
				continue
			}
			files[name] = parse(t, name, nil)
			for _, spec := range files[name].Imports {
				dir, ours := strings.CutPrefix(importPath(spec), module+"internal/")
				if ours && !slices.Contains(dirs, dir) {
					dirs = append(dirs, dir)
				}
			}
		}
	}
	return files
}

func TestAgentOpensAndRunsOnlyThroughItsGuards(t *testing.T) {
	files := linkedFiles(t, "../cmd/afloat-agent")
	for name := range excusedCalls {
		if files[name] == nil {
			t.Errorf("%s is excused, but is no part of the agent", name)
		}
	}
	for name, file := range files {
		if found := unguardedCalls(file); !within(name, homes) && !slices.Equal(found, excusedCalls[name]) {
			t.Errorf("%s uses %v (excused: %v); the agent is root, so use base/safefile or base/subprocess", name, found, excusedCalls[name])
		}
	}
}

func TestUnguardedCallsAreFound(t *testing.T) {
	for code, want := range map[string]string{
		`import "os"; var read = os.ReadFile`:     "os.ReadFile",
		`import run "os/exec"; var c = run.Cmd{}`: "exec.Cmd",
		`import . "os"`: "a dot import",
		`import "` + module + `internal/base/durable"; var f = durable.Write`: "durable.Write",
		`var c = subprocess.Command{AnyOwner: true}`:                          "AnyOwner",
		`import "os"; var stat = os.Stat`:                                     "",
	} {
		if got := strings.Join(unguardedCalls(parse(t, "x.go", []byte("package x; "+code))), " "); got != want {
			t.Errorf("%s: got %q, want %q", code, got, want)
		}
	}
}
