package compat

import (
	"bytes"
	"compress/gzip"
	"crypto/ed25519"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/lab"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
)

// TestNewerVersionsAreRefused checks that data of a later release is neither misread nor
// reported as merely damaged.
func TestNewerVersionsAreRefused(t *testing.T) {
	bump := func(data []byte, version string) []byte {
		return bytes.Replace(data, []byte(version), []byte(version[:len(version)-1]+"9"), 1)
	}
	errs := map[string]error{}
	_, errs["bundle"] = bundle.Decode(bump(fixture(t, "bundle-1/bundle"), "afloat-bundle/1"))
	_, _, errs["withdrawals"] = bundle.OpenWithdrawals(bump(fixture(t, "withdrawals-1/withdrawals"), "afloat-withdrawals/1"), []ed25519.PublicKey{publicKey})
	_, errs["backup"] = restore(t, bump(fixture(t, "backup-1/backup"), "afloat-backup/1"))
	_, errs["snapshot"] = state.Restore(bump(fixture(t, "log-0/snapshot.json"), `"version":1`))
	errs["log record"] = state.New().Apply(state.Record{Seq: 1, Version: state.RecordVersion + 1})

	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	_, err := z.Write(bump(gunzip(t, fixture(t, "cve-1/cves")), "afloat-cve/1"))
	check(t, err)
	check(t, z.Close())
	_, errs["CVE file"] = cve.Read(&packed)

	dir := t.TempDir()
	check(t, os.WriteFile(filepath.Join(dir, "lab.json"), []byte(`{"version": 9, "future": true}`), 0o644))
	_, errs["lab.json"] = lab.Open(dir)

	for name, err := range errs {
		if err == nil || !strings.Contains(err.Error(), "newer release") {
			t.Errorf("%s: got %v, want an error that says a newer release wrote it", name, err)
		}
	}
}
