package compat

import (
	"os"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/builder/kit"
	"github.com/afloat-project/afloat/test/compat/compattest"
)

// TestKitPackaging checks that a stored kit still tells which fixes Debian has backported.
func TestKitPackaging(t *testing.T) {
	for _, dir := range compattest.Fixtures(t, "testdata/kit-packaging-1") {
		k := kit.Kit{Dir: dir}
		changelog, err := os.ReadFile(k.Changelog())
		check(t, err)
		if text := string(gunzip(t, changelog)); !strings.Contains(text, "CVE-2026-0001") {
			t.Errorf("%s: the changelog is %q", dir, text)
		}
		patches, err := k.Patches()
		check(t, err)
		if len(patches) != 1 {
			t.Fatalf("%s: the patches are %q, want one", dir, patches)
		}
		patch, err := os.ReadFile(patches[0])
		check(t, err)
		if !strings.HasPrefix(string(patch), "Subject: rxrpc: fix it\n") {
			t.Errorf("%s: the patch is %q", dir, patch)
		}
	}
}
