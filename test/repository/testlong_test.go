package repository

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestLongTierResumes runs scripts/test-long on a small table of suites.
func TestLongTierResumes(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"scripts/test-long":   string(read(t, "../scripts/test-long")),
		"test/full/a_test.go": "func TestKillServer(\nfunc TestDrainTime(\nfunc TestSmokeReboot(\n",
		".gitignore":          "out\n",
		"Makefile":            "test: ## not a suite\n\tfalse\ninclude test/suites.mk\n",
		"test/suites.mk": "flaky: ## fails at first\n\techo flaky >>out/ran; test -e out/fixed\n" +
			"steady: ## passes\n\techo steady >>out/ran\n" +
			"lab: ## guests\n\techo lab $(SUITE) >>out/ran\n",
	} {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o755)); err != nil {
			t.Fatal(err)
		}
	}
	for _, step := range []struct {
		command, ran string
		ok           bool
	}{
		{"git init -q && git add . && git -c user.name=t -c user.email=t@example.org commit -qm t && scripts/test-long", "flaky,steady,lab kill,", false},
		{"touch out/fixed && scripts/test-long", "flaky,", true},
		{"scripts/test-long", "", true},
		{"touch new.go && scripts/test-long steady", "steady,", true},
		{"scripts/test-long absent", "", false},
	} {
		cmd := exec.CommandContext(t.Context(), "bash", "-c", "mkdir -p out && : >out/ran && "+step.command)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		ran := strings.ReplaceAll(string(read(t, filepath.Join(dir, "out/ran"))), "\n", ",")
		if (err == nil) != step.ok || ran != step.ran {
			t.Errorf("%s: ran %q with error %v, want %q and success %v\n%s", step.command, ran, err, step.ran, step.ok, out)
		}
	}
}
