package hints

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/afloat-project/afloat/test/compat/compattest"
)

func TestLedgerOfLastRelease(t *testing.T) {
	for _, dir := range compattest.Fixtures(t, "../../../test/compat/testdata/hints-1") {
		l, err := Load(dir)
		if err != nil {
			t.Fatal(err)
		}
		compattest.Whole(t, compattest.Read(t, dir, ledgerFile), l)
	}
}

func TestDamagedLedgerIsReplaced(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, ledgerFile), []byte(`{"hints":[`), 0o600); err != nil {
		t.Fatal(err)
	}
	keep := func(*Ledger) error { return nil }
	_, first := change(t.Context(), dir, keep)
	if _, second := change(t.Context(), dir, keep); first == nil || second != nil {
		t.Errorf("the errors are %v and %v, want only the first", first, second)
	}
}
