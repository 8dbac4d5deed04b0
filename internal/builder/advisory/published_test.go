package advisory

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

// vulns.git keeps fixtures for its own tools in cve/testing/published.
func TestOnlyPublishedRecordsAreRead(t *testing.T) {
	parent := t.TempDir()
	clone := filepath.Join(parent, "vulns")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(os.CopyFS(clone, os.DirFS("testdata")))
	fixture := func(dir string) {
		must(os.MkdirAll(filepath.Join(clone, dir), 0o755))
		must(os.WriteFile(filepath.Join(clone, dir, "CVE-2023-1851.json"), []byte(`{"cveMetadata": {"cveId": "CVE-2023-1851"}}`), 0o644))
	}
	load := func(from string) {
		t.Helper()
		d, err := Load(t.Context(), Options{From: from, Date: time.Now()})
		check(t, d, err)
	}
	fixture("cve/testing/published/2023")
	load(parent)
	fixture("cve/review/published/2023")
	load(clone)
	load(filepath.Join(clone, "cve"))
	for _, args := range [][]string{{"init", "-q"}, {"add", "."}, {"-c", "user.name=x", "-c", "user.email=x@example.org", "commit", "-q", "-m", "records"}} {
		_, err := Output(Git(t.Context(), clone, args...))
		must(err)
	}
	load(clone)
}
