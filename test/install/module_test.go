package install

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/mod/modfile"
	"golang.org/x/mod/zip"
)

// sourceFile is a file of the checkout, by its path in the module.
type sourceFile struct{ root, path string }

func (f sourceFile) Path() string                 { return f.path }
func (f sourceFile) Lstat() (os.FileInfo, error)  { return os.Lstat(filepath.Join(f.root, f.path)) }
func (f sourceFile) Open() (io.ReadCloser, error) { return os.Open(filepath.Join(f.root, f.path)) }

// TestModuleIsInstallable checks what go install PACKAGE@VERSION demands, and a build in the checkout
// does not: one test file with a colon in its name would make the whole module unavailable.
func TestModuleIsInstallable(t *testing.T) {
	root := checkout(t)
	var files []zip.File
	for _, path := range filesBelow(t, root) {
		if top, _, _ := strings.Cut(path, "/"); top != ".git" && top != "bin" && top != "out" {
			files = append(files, sourceFile{root, path})
		}
	}
	if _, err := zip.CheckFiles(files); err != nil {
		t.Errorf("the module cannot be zipped: %v", err)
	}
	if _, err := zip.CheckFiles(append(files, sourceFile{root, "testdata/debian:6.1"})); err == nil {
		t.Error("a file name with a colon passes the check")
	}

	text, err := os.ReadFile(filepath.Join(root, "go.mod"))
	check(t, err)
	module, err := modfile.Parse("go.mod", text, nil)
	check(t, err)
	if len(module.Replace)+len(module.Exclude) > 0 {
		t.Error("go install refuses a module with replace or exclude directives")
	}
}
