//go:build trivy

package cve

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	bolt "go.etcd.io/bbolt"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func put(t *testing.T, path, text string) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(path), 0o755))
	must(t, os.WriteFile(path, []byte(text), 0o644))
}

// trivyCache writes a database in which the CVEs affect Debian 12's source package linux.
func trivyCache(t *testing.T, cves ...string) string {
	t.Helper()
	dir := t.TempDir()
	put(t, filepath.Join(dir, "db/metadata.json"), `{"Version": 2, "UpdatedAt": "2026-08-21T00:00:00Z", "DownloadedAt": "2026-08-21T00:00:00Z"}`)
	db, err := bolt.Open(filepath.Join(dir, "db/trivy.db"), 0o644, nil)
	must(t, err)
	must(t, db.Update(func(tx *bolt.Tx) error {
		release, err := tx.CreateBucket([]byte("debian 12"))
		must(t, err)
		advisories, err := release.CreateBucket([]byte("linux"))
		must(t, err)
		details, err := tx.CreateBucket([]byte("vulnerability"))
		for _, id := range cves {
			err = errors.Join(err, advisories.Put([]byte(id), []byte(`{"FixedVersion": "6.1.180-1"}`)), details.Put([]byte(id), []byte(`{"Severity": "HIGH"}`)))
		}
		return err
	}))
	must(t, db.Close())
	return dir
}

// TestTrivy scans a root with Debian's kernel packages, in a network namespace without a network.
func TestTrivy(t *testing.T) {
	cache, root := trivyCache(t, "CVE-2026-0001", "CVE-2026-0010"), t.TempDir()
	reported := []string{"linux-libc-dev", "linux-headers-6.1.0-47-amd64", "linux-headers-6.1.0-47-common", "linux-kbuild-6.1", "linux-compiler-gcc-12-x86", "linux-perf"}
	const entry = "Package: %s\nStatus: install ok installed\nArchitecture: amd64\nSource: %s\nVersion: 6.1.170-3\n\n"
	status := fmt.Sprintf(entry, "linux-image-6.1.0-47-amd64", "linux-signed-amd64 (6.1.170+3)")
	for _, name := range reported {
		status += fmt.Sprintf(entry, name, "linux")
	}
	put(t, filepath.Join(root, "var/lib/dpkg/status"), status)
	put(t, filepath.Join(root, "etc/debian_version"), "12.13\n")
	scan := func(flags ...string) (findings []string) {
		t.Helper()
		cmd := exec.Command("unshare", slices.Concat([]string{"--map-root-user", "--net", os.Getenv("AFLOAT_TRIVY"), "rootfs", "--cache-dir", cache, "--scanners", "vuln",
			"--skip-db-update", "--skip-java-db-update", "--offline-scan", "--skip-version-check", "--disable-telemetry", "--format", "template",
			"--template", "{{range .}}{{range .Vulnerabilities}}{{.VulnerabilityID}} {{end}}{{end}}", root}, flags)...)
		cmd.Stderr = t.Output()
		out, err := cmd.Output()
		must(t, err)
		return strings.Fields(string(out))
	}
	if got := scan(); len(got) != 2*len(reported) {
		t.Fatalf("without VEX: %v, want both CVEs on %d packages", got, len(reported))
	}
	d, file := sample(), filepath.Join(t.TempDir(), "vex.json")
	vex, err := json.Marshal(d.NewVEX([]Group{{Kernel: debian, Names: []string{"a"}, Host: Host{Live: map[ID]bool{"CVE-2026-0001": true}}}}, "test", d.Date))
	must(t, err)
	put(t, file, string(vex))
	if got := scan("--vex", file); !slices.Equal(got, slices.Repeat([]string{"CVE-2026-0010"}, len(reported))) {
		t.Errorf("with VEX: %v, want only the CVE that is not fixed live", got)
	}
}
