package compat

import (
	"testing"

	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/agent/update"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/test/compat/compattest"
)

func TestAgentJournalWithUpdates(t *testing.T) {
	j, err := disk.ReadJournal("testdata/journal-2")
	check(t, err)
	compattest.Whole(t, fixture(t, "journal-2/contents.json"), j)
	p, err := update.New(update.Config{State: "testdata/journal-2"}, update.Host{}).PrepareUndo(j.Installed[1:], packages.Order{Undo: true, Set: j.Installed[1].Set})
	if check(t, err); len(p.Undoes) != 1 {
		t.Errorf("the undo of the stored transaction is %+v", p)
	}
}
