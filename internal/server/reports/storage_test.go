package reports

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/cputest"
	"github.com/afloat-project/afloat/internal/engine/history"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/store"
)

// memory is a store in which reading a nil file fails.
type memory map[store.UpdateFile][]byte

func (memory) ListUpdateFiles(context.Context, string) ([]store.UpdateFile, error) {
	return nil, errors.ErrUnsupported
}
func (memory) DeleteUpdateFile(context.Context, store.UpdateFile) error { return errors.ErrUnsupported }

func (m memory) SaveUpdateFile(_ context.Context, name store.UpdateFile, data []byte) error {
	m[name] = data
	return nil
}

func (m memory) LoadUpdateFile(_ context.Context, name store.UpdateFile) ([]byte, error) {
	switch data, exists := m[name]; {
	case !exists:
		return nil, store.ErrNotFound
	case data == nil:
		return nil, errors.New("timeout")
	default:
		return data, nil
	}
}

// serving returns a service that records with a script.
func serving(files memory, s *script) *Service {
	return &Service{files: files, log: slog.New(slog.DiscardHandler), calculating: make(chan struct{}, 1), observer: &history.Observer{Recorder: s.Recorder}}
}

func reopen(t testing.TB, files memory, at time.Time) *Service {
	return Open(t.Context(), files, slog.New(slog.DiscardHandler), history.Fleet{State: state.New(), Inventory: inventory.NewInventory(), Now: at})
}

func save(t testing.TB, s *Service) {
	t.Helper()
	if err := s.WithSaved(t.Context(), func() error { return nil }); err != nil {
		t.Fatal(err)
	}
}

func ask(t testing.TB, s *Service, q api.ReportQuery) api.FleetReport {
	t.Helper()
	r, err := s.Report(t.Context(), q)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestRestartKeepsTheReport(t *testing.T) {
	files, s := memory{}, eventfulWeek()
	save(t, serving(files, s))
	q := api.ReportQuery{Since: start, Until: s.Now(), By: "zone"}
	restarted := reopen(t, files, start.Add(9*oneDay))
	equal(t, "report", ask(t, restarted, q), s.report(t, q))
	equal(t, "unknown", ask(t, restarted, api.ReportQuery{Since: start}).Unknown, []api.Period{{Since: start.Add(8 * oneDay), Until: start.Add(9 * oneDay)}})
}

func TestKeeps400Days(t *testing.T) {
	files, s := memory{}, newScript("a")
	service := serving(files, s)
	for d := range 450 {
		visitor := fleet.HostID(fmt.Sprint("visitor-", d))
		s.at(time.Duration(d)*oneDay).Join(visitor, fleet.Labels{"name": string(visitor)})
		s.down(visitor, history.OutByAfloat)
		s.at(time.Duration(d)*oneDay + time.Duration(d+1)*time.Second).Leave(visitor)
		if d%7 == 0 || d == 449 {
			save(t, service)
		}
	}
	r := ask(t, reopen(t, files, s.Now()), api.ReportQuery{Since: start, Limit: 1000})
	equal(t, "unknown", r.Unknown, []api.Period{{Since: start, Until: start.Add(49 * oneDay)}})
	equal(t, "hosts, files and slots", []int{len(r.Hosts), len(files), len(s.Snapshot().Members)}, []int{402, 404, 402})
	for _, h := range r.Hosts[:401] {
		equal(t, "host in a reused slot", h.Name, fmt.Sprint("visitor-", h.InRotation.AfloatSeconds-1))
	}
	inMemory := 0
	for _, d := range s.Snapshot().Days {
		if d.Day != nil {
			inMemory++
		}
	}
	equal(t, "days in memory", inMemory, 63)
}

func TestDamagedStore(t *testing.T) {
	whole, s := memory{}, eventfulWeek()
	service := serving(whole, s)
	save(t, service)
	s.at(9 * oneDay)
	save(t, service)
	newer := memory{}
	if err := serving(newer, s).write(t.Context(), "history-2", []byte(`{"version": 3, "days": "other"}`)); err != nil {
		t.Fatal(err)
	}
	garbage := []byte("garbage")
	for name, c := range map[string]struct {
		damage      memory
		unknownDays int64
		err         string
	}{
		"nothing":           {},
		"older checkpoint":  {damage: memory{"history-1": garbage}},
		"latest checkpoint": {damage: memory{"history-2": whole["history-2"][:100]}, unknownDays: 1},
		"both checkpoints":  {damage: memory{"history-1": garbage, "history-2": garbage}, unknownDays: 9},
		"a day":             {damage: memory{"history-day-1": garbage}, unknownDays: 1},
		"the wrong day":     {damage: memory{"history-day-1": whole["history-day-2"]}, unknownDays: 1},
		"no answer":         {damage: memory{"history-1": nil, "history-2": nil}, err: "restart the server"},
		"newer release":     {damage: newer, err: "a newer release"},
	} {
		files := maps.Clone(whole)
		maps.Copy(files, c.damage)
		before, restarted := maps.Clone(files), reopen(t, files, s.Now())
		r, err := restarted.Report(t.Context(), api.ReportQuery{Since: start})
		if c.err == "" && (err != nil || r.UnknownSeconds != c.unknownDays*86400) || c.err != "" && !strings.Contains(fmt.Sprint(err), c.err) {
			t.Errorf("%s: %d seconds are unknown, error %v", name, r.UnknownSeconds, err)
		}
		if save(t, restarted); c.err != "" {
			equal(t, name+": files after a save", files, before)
		}
	}
}

func TestTimeline(t *testing.T) {
	events, err := serving(memory{}, eventfulWeek()).Timeline(t.Context(), "a", 10)
	if err != nil {
		t.Fatal(err)
	}
	var texts []string
	for _, e := range events {
		texts = append(texts, e.Text())
	}
	equal(t, "timeline", texts, []string{"Owes a reboot.", "Completed the live patch of rollout r1 without a reboot.",
		"Received 1 critical fix after 23h1m (CVE-2026-1).", "Out of rotation for 1m: reboot.", "Needs 1 unrated fix (curl)."})
}

func TestAvailabilityInASlidingWindow(t *testing.T) {
	sel, err := fleet.ParseSelector("zone=y,host.kernel=6.1")
	if err != nil {
		t.Fatal(err)
	}
	hosts, service, err := serving(memory{}, eventfulWeek()).Availability(t.Context(), sel, 3*oneDay)
	if err != nil {
		t.Fatal(err)
	}
	equal(t, "an outage in progress", [][3]int64{split(hosts), split(service)}, [][3]int64{{3 * 86400, 0, 2 * 86400}, {3 * 86400, 0, 2 * 86400}})
}

func TestAvailabilityLeavesOutRevokedHosts(t *testing.T) {
	s := eventfulWeek()
	s.Leave("c") // offline for two days
	hosts, _, err := serving(memory{}, s.at(9*oneDay)).Availability(t.Context(), fleet.Selector{}, 4*oneDay)
	if err != nil {
		t.Fatal(err)
	}
	equal(t, "the two others", split(hosts), [3]int64{2 * 4 * 86400, 0, 0})
}

// BenchmarkLargeFleet has 100,000 hosts that get fixes of three severities and a reboot every week.
func BenchmarkLargeFleet(b *testing.B) {
	const hosts = 100_000
	files, s := memory{}, newScript()
	ids := make([]fleet.HostID, hosts)
	for i := range ids {
		ids[i] = fleet.HostID(fmt.Sprintf("%026d", i))
		s.Join(ids[i], fleet.Labels{"name": fmt.Sprint("web-", i), "zone": fmt.Sprint(i % 3), "service": fmt.Sprint(i % 50), "rack": fmt.Sprint(i / 400)})
	}
	s.UseBudget(history.Budget{Name: "services", GroupBy: "service"})
	for week := range time.Duration(13) {
		needs := history.NewNeeds(fix(fmt.Sprint("a", week), history.High), fix(fmt.Sprint("b", week), history.Medium), fix(fmt.Sprint("c", week), history.Low))
		for _, id := range ids {
			s.at(week*7*oneDay).SetNeeds(id, needs, 1)
		}
		for i, id := range ids {
			s.at(week*7*oneDay+oneDay+time.Duration(i)*time.Second).SetDown(id, history.OutByAfloat, "reboot", s.Now().Unix()-int64(120+i%60))
			s.down(id, 0)
			s.SetNeeds(id, history.Needs{}, 2)
		}
	}
	service := serving(files, s)
	save(b, service)
	stored := 0
	for _, data := range files {
		stored += len(data)
	}
	month, quarter := api.ReportQuery{By: "zone"}, api.ReportQuery{Since: start, By: "zone"}
	for _, c := range []struct {
		name string
		do   func()
	}{
		{"30 days", func() { ask(b, service, month) }},
		{"86 days", func() { ask(b, service, quarter) }},
		{"30 days from the store", func() { fromStore(b, service, month) }},
		{"availability", func() { _, _, _ = service.Availability(b.Context(), fleet.Selector{}, 30*oneDay) }},
		{"timeline", func() { _, _ = service.Timeline(b.Context(), ids[7], 50) }},
		{"snapshot", func() { _, _ = service.snapshot() }},
		{"save", func() { save(b, service) }},
		{"load", func() { _, _ = service.load(b.Context(), s.Now()) }},
	} {
		b.Run(c.name, func(b *testing.B) {
			runtime.GC()
			before := cputest.Used(b)
			for b.Loop() {
				c.do()
			}
			b.ReportMetric(float64((cputest.Used(b)-before).Milliseconds())/float64(b.N), "cpu-ms/op")
			b.ReportMetric(float64(stored)/1e6, "MB-stored")
		})
	}
}

func fromStore(b *testing.B, s *Service, q api.ReportQuery) {
	snap := s.observer.Snapshot()
	for i := range snap.Days[:len(snap.Days)-1] {
		snap.Days[i].Day = nil
	}
	if err := s.loadDays(b.Context(), snap, snap.Now-30*86400, snap.Now); err != nil {
		b.Fatal(err)
	}
	if _, err := Calculate(b.Context(), snap, q); err != nil {
		b.Fatal(err)
	}
}
