package compat

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/history"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/server/reports"
	"github.com/afloat-project/afloat/internal/server/store"
)

// historyFixture is a read-only store.
type historyFixture struct {
	store.Files
	dir string
}

func (f historyFixture) LoadUpdateFile(_ context.Context, name store.UpdateFile) ([]byte, error) {
	data, err := os.ReadFile("testdata/" + f.dir + "/" + string(name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, store.ErrNotFound
	}
	return data, err
}

// openHistory returns the reports of a fixture, and the time at which its history begins.
func openHistory(t *testing.T, dir string) (*reports.Service, time.Time) {
	began := time.Date(2026, 11, 21, 9, 0, 0, 0, time.UTC)
	return reports.Open(t.Context(), historyFixture{dir: dir}, slog.New(slog.DiscardHandler),
		history.Fleet{State: state.New(), Inventory: inventory.NewInventory(), Now: began.Add(48 * time.Hour)}), began
}

func TestHistoryFiles(t *testing.T) {
	s, began := openHistory(t, "history-1")
	r, err := s.Report(t.Context(), api.ReportQuery{Since: began, Until: began.Add(27 * time.Hour), Deadlines: map[string]time.Duration{"high": 2 * time.Hour}})
	check(t, err)
	total, service := r.Total, r.Budgets[0].Service
	got := fmt.Sprintln(r.UnknownSeconds, total.Hosts, total.InRotation.ObservedSeconds, total.InRotation.AfloatSeconds, total.InRotation.OtherSeconds,
		*total.TimeToPatch[1].Wait, r.Overdue[0].Name, r.Overdue[0].Fix, total.RebootDebt.Overdue, *total.Avoided.DowntimeSeconds,
		r.Budgets[0].Group, service.AfloatSeconds, service.OtherSeconds, r.Stopped[0].Outcome, r.Stopped[0].Reason)
	if want := "3600 3 270000 60 3700 {3660 3660 3660} web-b curl DSA-1 1 180 zone=x 0 3600 reverted 2 hosts crashed\n"; got != want {
		t.Errorf("got  %swant %s", got, want)
	}
}

func TestHistoryOfUnknownLists(t *testing.T) {
	s, began := openHistory(t, "history-2")
	for until, want := range map[time.Duration]int{30 * time.Minute: 0, 2 * time.Hour: 2, 4 * time.Hour: 1, 26 * time.Hour: 1} {
		r, err := s.Report(t.Context(), api.ReportQuery{Since: began, Until: began.Add(until)})
		check(t, err)
		if r.Total.Hosts != 3 || r.Total.UnknownHosts != want {
			t.Errorf("after %s: %d of %d hosts are unknown, want %d of 3", until, r.Total.UnknownHosts, r.Total.Hosts, want)
		}
	}
}
