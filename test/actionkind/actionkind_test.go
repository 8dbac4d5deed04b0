//go:build actionkind

// Package actionkind shows what it takes to add a kind of action. It builds afloat and its agent
// with the files in testdata/sample laid over the source tree, and uses the new kind end to end.
package actionkind

import (
	"encoding/json"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/engine/policy"
)

const maxFiles = 6

func TestSampleKind(t *testing.T) {
	_, err := policy.Parse([]byte("name: x\ntarget: {sysctl: vm.swappiness=10}\nwaves: [{size: 100%}]\n"))
	if err == nil || !strings.Contains(err.Error(), `unknown field "sysctl"`) {
		t.Fatalf("without the sample, its key must be unknown; got %v", err)
	}
	root, err := filepath.Abs("../..")
	must(t, err)
	testdata := filepath.Join(root, "test/actionkind/testdata")
	sample, files := filepath.Join(testdata, "sample"), map[string]string{}
	must(t, fs.WalkDir(os.DirFS(sample), ".", func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			files[filepath.Join(root, path)] = filepath.Join(sample, path)
		}
		return err
	}))
	if t.Logf("the sample touches %d source files", len(files)); len(files) > maxFiles {
		t.Fatalf("the limit is %d", maxFiles)
	}
	data, err := json.Marshal(struct{ Replace map[string]string }{files})
	must(t, err)
	overlay := filepath.Join(t.TempDir(), "overlay.json")
	must(t, os.WriteFile(overlay, data, 0o600))

	cmd := exec.CommandContext(t.Context(), "go", "test", "-overlay", overlay, "-count=1", "-v", "-run", "^TestScripts$", "./internal/cli")
	cmd.Dir, cmd.Env = root, append(os.Environ(), "AFLOAT_SCRIPTS="+filepath.Join(testdata, "script"))
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "--- PASS: TestScripts/sysctl") {
		t.Fatalf("the script failed (%v):\n%s", err, out)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
