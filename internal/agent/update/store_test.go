package update

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
)

func TestDailyUpdatesAreKeptForThreeWeeks(t *testing.T) {
	s, cache := newStore(t.TempDir()), &pkgmgr.Cache{Dir: t.TempDir()}
	var installed []converge.InstalledSet
	for days := 30; days >= 0; days-- {
		file, at := fmt.Sprint(days), time.Now().Add(-time.Duration(days)*24*time.Hour-time.Hour)
		tx, err := s.put(stored{Transaction: pkgmgr.Transaction{Changes: []pkgmgr.Change{{OldFile: file}}}}, installed)
		if err != nil || os.Chtimes(filepath.Join(s.dir, tx), at, at) != nil || os.WriteFile(cache.Path(file), []byte("x"), 0o600) != nil {
			t.Fatal("cannot store the transaction:", err)
		}
		installed = append(installed, converge.InstalledSet{Tx: tx})
	}
	if got := len(s.digests()); got != 21 {
		t.Errorf("%d transactions are kept", got)
	}
	for limit, want := range map[int64]int{100: 21, 10: 10, 0: 3} {
		cache.Limit = limit
		if got := s.cached(cache); len(got) != want || got[0].Changes[0].OldFile != "0" {
			t.Errorf("a cache of %d files keeps %+v", limit, got)
		}
	}
}
