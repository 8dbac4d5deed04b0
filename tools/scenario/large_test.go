package main

import (
	"os"
	"path/filepath"
	"testing"
)

// TestDecidingOnCopies plays scripts on a server that decides as it does for a large fleet. Together they
// reach each attempt of the scheduler. AFLOAT_LARGE=all plays every script.
func TestDecidingOnCopies(t *testing.T) {
	names := []string{"alone-weekly", "auto-shield-until-kernel", "bad-package-continuous", "debt-reboots-once", "exploited-package",
		"policy-stuck-after-repair", "promote-staging-stalled", "status-one-dead-host"}
	if os.Getenv("AFLOAT_LARGE") == "all" {
		names = []string{"*"}
	}
	for _, name := range names {
		files, err := filepath.Glob("testdata/" + name + ".txt")
		if err != nil || len(files) == 0 {
			t.Fatalf("no script is named %s: %v", name, err)
		}
		for _, file := range files {
			t.Run(filepath.Base(file), func(t *testing.T) {
				t.Parallel()
				script, err := os.ReadFile(file)
				if err != nil {
					t.Fatal(err)
				}
				if out, err := playText(t, "large\n"+string(script)); err != nil {
					t.Errorf("%v\n\n%s", err, out)
				}
			})
		}
	}
}
