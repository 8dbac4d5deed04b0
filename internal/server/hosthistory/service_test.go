package hosthistory

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/history"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/changes"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/store"
)

const day = 24 * time.Hour

// site is the store, the clock and the hosts of the services in a test.
type site struct {
	*testing.T
	files map[store.UpdateFile][]byte
	// writes is the number of writes that succeed, or negative for all.
	writes int
	now    time.Time
	epoch  uint64
	logs   map[fleet.HostID]*changes.Log
}

func newSite(t *testing.T) *site {
	return &site{T: t, files: map[store.UpdateFile][]byte{}, writes: -1, now: time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC), logs: map[fleet.HostID]*changes.Log{}}
}

func (x *site) Now() time.Time              { return x.now }
func (x *site) Shown(t time.Time) time.Time { return t }

func (x *site) FindHost(_ context.Context, name string) (fleet.HostID, error) {
	return fleet.HostID(name), nil
}

func (x *site) SelectHosts(_ context.Context, _ fleet.Selector, among []fleet.HostID) (map[fleet.HostID]bool, error) {
	enrolled := map[fleet.HostID]bool{}
	for _, id := range among {
		enrolled[id] = id != "revoked"
	}
	return enrolled, nil
}

func (x *site) SaveUpdateFile(_ context.Context, name store.UpdateFile, data []byte) error {
	if x.writes == 0 {
		return errors.New("the disk is full")
	}
	x.writes--
	x.files[name] = data
	return nil
}

func (x *site) LoadUpdateFile(_ context.Context, name store.UpdateFile) ([]byte, error) {
	if x.files[name] == nil {
		return nil, store.ErrNotFound
	}
	return x.files[name], nil
}

func (x *site) ListUpdateFiles(context.Context, string) ([]store.UpdateFile, error) {
	return slices.Sorted(maps.Keys(x.files)), nil
}

func (x *site) DeleteUpdateFile(_ context.Context, name store.UpdateFile) error {
	delete(x.files, name)
	return nil
}

func (x *site) must(err error) {
	x.Helper()
	if err != nil {
		x.Fatal(err)
	}
}

func (x *site) unloaded() *Service {
	x.epoch++
	return New(Config{Files: x, Hosts: x, Clock: x, Log: slog.New(slog.DiscardHandler), Epoch: x.epoch})
}

func (x *site) lead() *Service {
	s := x.unloaded()
	x.must(s.Load(x.Context()))
	return s
}

// change lets a host change sudo.
func (x *site) change(id fleet.HostID, from, to int) {
	if x.logs[id] == nil {
		x.logs[id] = &changes.Log{}
	}
	item := wire.ChangeItem{Kind: wire.ItemPackage, Name: "sudo", From: fmt.Sprint(from), To: fmt.Sprint(to), Undo: to < from}
	x.logs[id].Append(wire.Change{Outcome: wire.ChangeObserved, Items: []wire.ChangeItem{item}}, &wire.Report{Boot: "earlier"}, x.now)
}

// exchange lets each host report, fetch its orders, and report again.
func (x *site) exchange(s *Service) {
	f := history.Fleet{State: state.New(), Inventory: inventory.NewInventory(), Now: x.now}
	for _, id := range slices.Sorted(maps.Keys(x.logs)) {
		for range 2 {
			s.Heard(f, &inventory.HostStatus{ID: id}, &wire.Report{Boot: "now", History: x.logs[id].Unsent(wire.MaxMessage)})
			x.logs[id].Stored = s.Stored(id)
		}
	}
}

// weeks lets host a get some versions, each in a segment of its own. It returns the last error of the store.
func (x *site) weeks(s *Service, first, last int) (err error) {
	for version := first; version <= last; version++ {
		x.now = x.now.Add(segmentAge)
		x.change("a", version-1, version)
		x.exchange(s)
		err = s.Save(x.Context())
		x.exchange(s)
	}
	return err
}

// expect checks, page by page, that the history has exactly some versions.
func (x *site) expect(s *Service, first, last int) {
	x.Helper()
	var got, want []string
	for from, more := uint64(0), true; more; more = from != 0 {
		page, next, err := s.Page(x.Context(), api.HistoryQuery{Host: "a", Package: "sudo"}, from, 7)
		x.must(err)
		from = next
		for _, e := range page {
			got = append(got, e.Items[0].To+e.Detail)
		}
	}
	for version := first; version <= last; version++ {
		want = append(want, fmt.Sprint(version))
	}
	if !slices.Equal(got, want) {
		x.Errorf("got versions %v, want %d to %d", got, first, last)
	}
}

func TestCrashAfterEachWrite(t *testing.T) {
	const weeks = indexEvery + 3
	for writes := range weeks + 2 { // with the index and the checkpoint
		x := newSite(t)
		if x.writes = writes; x.weeks(x.lead(), 1, weeks) == nil {
			t.Fatalf("%d writes were enough", writes)
		}
		x.writes = -1
		x.must(x.weeks(x.lead(), weeks+1, weeks+1))
		x.expect(x.lead(), 1, weeks+1)
	}
}

func TestHostsRefillARestoredHistory(t *testing.T) {
	x := newSite(t)
	x.must(x.weeks(x.lead(), 1, 2))
	backup := maps.Clone(x.files)
	x.must(x.weeks(x.lead(), 3, 5))
	x.files = backup
	x.expect(x.lead(), 1, 2)
	x.must(x.weeks(x.lead(), 6, 6))
	x.expect(x.lead(), 1, 6)
}

func TestLateWritesOfADeposedLeader(t *testing.T) {
	x := newSite(t)
	old := x.lead()
	x.must(x.weeks(old, 1, 1))
	next := x.lead()
	x.change("a", 1, 2)
	x.exchange(old)
	x.must(x.weeks(old, 3, 40))
	x.must(x.weeks(next, 41, 41))
	x.must(x.weeks(x.lead(), 42, 42))
	x.expect(x.lead(), 1, 42)
}

func TestRetention(t *testing.T) {
	x := newSite(t)
	x.must(x.weeks(x.lead(), 1, 100))
	s := x.lead()
	x.expect(s, 100-int(DefaultRetention/segmentAge), 100)
	x.now = x.now.Add(DefaultRetention + day)
	if x.must(s.Save(t.Context())); len(x.files) != 1 {
		t.Errorf("want only the checkpoint, got %v", slices.Collect(maps.Keys(x.files)))
	}
	s = x.lead()
	x.must(x.weeks(s, 101, 101))
	x.expect(s, 101, 101)
}

func TestDamagedFiles(t *testing.T) {
	x := newSite(t)
	x.must(x.weeks(x.lead(), 1, 40))
	for name, data := range x.files {
		if name == checkpointFile || strings.HasPrefix(string(name), indexPrefix) {
			x.files[name] = data[:len(data)/2]
		}
	}
	x.must(x.weeks(x.lead(), 41, 41))
	x.expect(x.lead(), 1, 41)

	first := (&file{term: 1}).name()
	x.files[first] = x.files[first][:9]
	if _, err := x.lead().Latest(t.Context(), "a", 100); !errors.Is(err, errDamaged) {
		t.Errorf("a query that needs a damaged segment returned %v", err)
	}
	_, err := x.lead().Latest(t.Context(), "a", 5)
	x.must(err)

	x.files[checkpointFile][0]++
	s := x.unloaded()
	if err := s.Load(t.Context()); err == nil || !strings.Contains(err.Error(), "newer release") {
		t.Errorf("loading a newer format returned %v", err)
	}
	x.writes = 0
	x.must(x.weeks(s, 42, 42))
}

func TestTruncatedSegmentIsAnError(t *testing.T) {
	b := newBuilder(time.Time{})
	b.add(&record{HistoryEntry: api.HistoryEntry{Host: "a", Items: []api.HistoryItem{{Name: "sudo"}}, Restarted: []string{"a.service"}}})
	data := b.encode()
	for n := range len(data) + 1 {
		if _, err := decodeSegment(data[:n]); (err == nil) != (n == len(data)) {
			t.Errorf("%d of %d bytes: %v", n, len(data), err)
		}
	}
}

func TestDowntimeSurvivesASegment(t *testing.T) {
	lists := [][]api.ServiceDowntime{{{Unit: "a.service", Millis: 1500, Stops: 2}, {Unit: "b.service", Millis: 9, Stops: 1, Lasts: true}}, nil}
	b := newBuilder(time.Time{})
	for _, list := range lists {
		b.add(&record{HistoryEntry: api.HistoryEntry{Host: "a", Restarted: []string{"a.service"}, Downtime: list}})
	}
	s, err := decodeSegment(b.encode())
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range lists {
		var got record
		r := reader{data: s.rows[i]}
		s.head(&r, &got)
		if s.rest(&r, &got, nil); r.err != nil || !slices.Equal(got.Downtime, want) {
			t.Errorf("row %d has %v (%v), want %v", i, got.Downtime, r.err, want)
		}
	}
}

func TestFloodIsBoundedAndItsLossIsShown(t *testing.T) {
	x := newSite(t)
	s := x.lead()
	const flood = 7000
	for i := range flood {
		if x.change("a", i, i+1); i%50 == 0 {
			x.exchange(s)
			x.must(s.Save(t.Context()))
		}
	}
	accepted := s.next
	x.now = x.now.Add(day)
	x.exchange(s)
	page, _, err := s.Page(t.Context(), api.HistoryQuery{}, accepted, 1)
	if x.must(err); accepted > flood*2/3 || !strings.Contains(page[0].Detail, "earlier changes are missing") {
		t.Errorf("accepted %d entries, and then %+v", accepted, page)
	}
}

func TestHolders(t *testing.T) {
	x := newSite(t)
	s, start := x.lead(), x.now
	versions := map[fleet.HostID][]int{"once": {1, 2}, "twice": {1, 2, 3}, "undone": {1, 2, 1}, "back": {1, 2, 3, 2}, "all": {1, 2, 3, 2, 1}, "again": {1, 2, 1, 2}, "revoked": {1, 2}}
	for i := 1; i < 5; i++ {
		x.now = x.now.Add(day)
		for id, v := range versions {
			if i < len(v) {
				x.change(id, v[i-1], v[i])
			}
		}
		x.exchange(s)
	}
	holders, err := s.Holders(t.Context(), "sudo")
	x.must(err)
	var got []string
	for _, h := range holders {
		got = append(got, fmt.Sprintf("%s has %s since day %d", h.Host, h.Item.To, h.Since.Sub(start)/day))
	}
	if want := []string{"again has 2 since day 3", "twice has 3 since day 2", "once has 2 since day 1", "back has 2 since day 1"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestShortRetentionAsksForNothingAgain(t *testing.T) {
	x := newSite(t)
	s := x.lead()
	s.cfg.Retention = day
	x.must(x.weeks(s, 1, 1))
	x.now = x.now.Add(segmentAge)
	x.must(s.Save(t.Context()))
	if x.exchange(s); len(s.files) > 0 {
		t.Error("the host has sent its expired entry again")
	}
}
