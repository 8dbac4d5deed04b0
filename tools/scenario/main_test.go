package main

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/afloat-project/afloat/internal/cli"
)

// TestMain puts the test binary on PATH as afloat, which saves building the real one.
func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == "afloat" {
		os.Exit(cli.Main())
	}
	if err := runWithCLI(m); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func runWithCLI(m *testing.M) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "afloat-cli-")
	if err != nil {
		return err
	}
	if err := os.Symlink(self, filepath.Join(dir, "afloat")); err != nil {
		return err
	}
	if err := os.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH")); err != nil {
		return err
	}
	m.Run()
	return os.RemoveAll(dir)
}
