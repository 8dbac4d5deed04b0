package update

import (
	"os"
	"testing"

	"github.com/afloat-project/afloat/test/compat/compattest"
)

func TestUnmergedFilesOfLastRelease(t *testing.T) {
	for _, dir := range compattest.Fixtures(t, "../../../test/compat/testdata/unmerged-1") {
		stored, err := os.ReadFile(New(Config{State: dir}, Host{}).unmergedRecord())
		if err != nil {
			t.Fatal(err)
		}
		compattest.Decodes[[]leftFile](t, stored)
	}
}

func TestTransactionOfLastRelease(t *testing.T) {
	for _, dir := range compattest.Fixtures(t, "../../../test/compat/testdata/transaction-1") {
		s := newStore(dir)
		digests := s.digests()
		if len(digests) != 1 {
			t.Fatalf("%s has the transactions %q, want one", dir, digests)
		}
		got, err := s.get(digests[0])
		if err != nil {
			t.Fatal(err)
		}
		compattest.Whole(t, compattest.Read(t, s.dir, digests[0]), got)
	}
}
