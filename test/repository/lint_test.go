package repository

import (
	"os/exec"
	"path/filepath"
	"testing"
)

func TestLintCoversOnlyNewFiles(t *testing.T) {
	script, err := filepath.Abs("../scripts/new-go-files")
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("bash", "-ec", `
		commit() { git add -A; git -c user.name=test -c user.email=test@example.org commit -qm "$1"; }
		git init -q -b main
		seq 1 20 >kept.go; seq 21 40 >moved.go; seq 41 60 >deleted.go
		commit base; base=$(git rev-parse HEAD)
		mkdir dir; git mv moved.go dir/; git rm -q deleted.go; echo a >added_test.go
		commit move
		echo rewritten >dir/moved.go; echo b >deleted.go
		commit rewrite
		echo c >untracked.go
		"$0" "$base"`, script)
	cmd.Dir = t.TempDir()
	out, err := cmd.CombinedOutput()
	if want := "added_test.go\ndeleted.go\nuntracked.go\n"; err != nil || string(out) != want {
		t.Errorf("new files: %q, %v; want %q", out, err, want)
	}
}
