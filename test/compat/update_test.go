package compat

import (
	"testing"

	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/agent/update"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/test/compat/compattest"
)

func TestAgentJournalWithUpdates(t *testing.T) {
	for _, dir := range append(compattest.Fixtures(t, "testdata/journal-4"), "testdata/journal-2") {
		j, err := disk.ReadJournal(dir)
		check(t, err)
		compattest.Whole(t, compattest.Read(t, dir, "contents.json"), j)
		p, err := update.New(update.Config{State: dir}, update.Host{}).PrepareUndo(j.Installed[1:], packages.Order{Undo: true, Set: j.Installed[1].Set}, false)
		if check(t, err); len(p.Undoes) != 1 {
			t.Errorf("%s: the undo of the stored transaction is %+v", dir, p)
		}
	}
}
