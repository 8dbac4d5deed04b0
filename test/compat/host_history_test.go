package compat

import (
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/engine/history"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/hosthistory"
	"github.com/afloat-project/afloat/internal/server/store"
	"github.com/afloat-project/afloat/test/compat/compattest"
)

// changesFixture is a read-only store, and a clock that stands at the fixture's time.
type changesFixture struct{ historyFixture }

func (changesFixture) Now() time.Time              { return time.Date(2026, 11, 22, 0, 0, 0, 0, time.UTC) }
func (changesFixture) Shown(t time.Time) time.Time { return t }

func (f changesFixture) ListUpdateFiles(context.Context, string) (names []store.UpdateFile, _ error) {
	entries, err := os.ReadDir("testdata/" + f.dir)
	for _, e := range entries {
		names = append(names, store.UpdateFile(e.Name()))
	}
	return names, err
}

func TestHostHistoryFiles(t *testing.T) {
	for _, path := range compattest.Fixtures(t, "testdata/changes-1") {
		dir := filepath.Base(path)
		t.Run(dir, func(t *testing.T) { checkHostHistory(t, changesFixture{historyFixture{dir: dir}}) })
	}
}

func checkHostHistory(t *testing.T, fixture changesFixture) {
	s := hosthistory.New(hosthistory.Config{Files: fixture, Clock: fixture, Log: slog.Default()})
	check(t, s.Load(t.Context()))
	data, err := fixture.LoadUpdateFile(t.Context(), "entries.json")
	check(t, err)
	want := decode[[]api.HistoryEntry](t, data)
	compattest.Whole(t, data, want)
	for i, id := range []fleet.HostID{"h0", "h1"} {
		got, err := s.Latest(t.Context(), id, 10)
		if check(t, err); !reflect.DeepEqual(got, want[i:i+1]) || s.Stored(id).Seq != uint64(10+i) {
			t.Errorf("%s is at %d with %+v, want %+v", id, s.Stored(id).Seq, got, want[i])
		}
	}

	late := wire.Change{Seq: 12, Rollout: "r1", Outcome: wire.ChangeReverted, Items: []wire.ChangeItem{{Kind: wire.ItemPackage, Name: "sudo"}}}
	s.Heard(history.Fleet{State: state.New(), Now: fixture.Now()}, &inventory.HostStatus{ID: "h0"}, &wire.Report{History: &wire.History{Changes: []wire.Change{late}}})
	got, err := s.Latest(t.Context(), "h0", 1)
	if check(t, err); got[0].Policy != "weekly" || got[0].RequestedBy != "bob" {
		t.Errorf("a late revert of a retired rollout is %+v", got[0])
	}
}

func TestHostHistoryOfTheAgent(t *testing.T) {
	for _, dir := range compattest.Fixtures(t, "testdata/agent-history-1") {
		h, err := agent.ReadHistory(dir)
		check(t, err)
		got, err := json.Marshal(h)
		check(t, err)
		want, err := os.ReadFile(dir + "/history.json")
		if check(t, err); string(got)+"\n" != string(want) {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}
