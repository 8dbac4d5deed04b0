package view

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/needs"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/server/standing"
)

func snapshot(hosts []Host, cves *cve.Data, previous *Snapshot) *Snapshot {
	b := NewBuilder()
	for part := range slices.Chunk(hosts, 3) {
		b.Add(part)
	}
	return b.Snapshot(nil, cves, previous)
}

func names(rows []*Row) string {
	var all []string
	for _, r := range rows {
		all = append(all, r.Name)
	}
	return strings.Join(all, " ")
}

func list(plain, security int) inventory.DatedList {
	l := inventory.DatedList{List: &packages.List{}, FirstSeen: make([]time.Time, plain+security), NeededSince: make([]time.Time, plain+security)}
	for i := range plain + security {
		l.Updates = append(l.Updates, packages.Update{Package: packages.Package{Name: fmt.Sprint("p", i), Version: "2"}, Installed: "1", Security: i < security})
	}
	return l
}

func TestStatusAndOrderByUpdates(t *testing.T) {
	none := list(0, 0)
	b := NewBuilder()
	b.Add([]Host{{ID: "1", Name: "unknown"}, {ID: "2", Name: "current", List: none}, {ID: "3", Name: "many", List: list(9, 0)},
		{ID: "4", Name: "exposed", List: list(1, 1)}, {ID: "5", Name: "reboot", List: none}, {ID: "6", Name: "restart", List: none}})
	s := b.Judge([]standing.Verdict{{ID: "2", Condition: api.ConditionUpToDate}, {ID: "3", Condition: api.ConditionInNeed},
		{ID: "4", Condition: api.ConditionInNeed, Needs: []needs.Need{{Overdue: true}}},
		{ID: "5", Condition: api.ConditionInNeed, NeedsReboot: true}, {ID: "6", Condition: api.ConditionInNeed, NeedsRestart: true}}).Snapshot(nil, nil, nil)
	for status, want := range map[Status]string{
		All: "exposed many current reboot restart unknown", UpToDate: "current", InNeed: "exposed many reboot restart", Unknown: "unknown",
		Overdue: "exposed", NeedsSecurity: "exposed", NeedsReboot: "reboot",
	} {
		got := s.Query(Query{Status: status, Sort: "updates", Desc: true, Limit: 10})
		if names(got.Rows) != want || got.Counts[status] != len(got.Rows) {
			t.Errorf("status %d: %q, counted as %d; want %q", status, names(got.Rows), got.Counts[status], want)
		}
	}
}

func TestSearch(t *testing.T) {
	s := snapshot([]Host{
		{ID: "01abc", Name: "Web-4", Labels: fleet.Labels{"host": "01abc", "name": "Web-4", "service": "s7"}.WithFacts(fleet.Facts{"debian", "12"})},
		{ID: "01def", Name: "db-1", Labels: fleet.Labels{"host": "01def", "name": "db-1", "service": "s70"}, Live: "tcp-fix"},
	}, nil, nil)
	for text, want := range map[string]string{
		"WEB-4": "Web-4", "s7": "db-1 Web-4", "service=s7": "Web-4", "name=web-*": "Web-4", "*-1": "db-1", "host.os=debian": "Web-4",
		"debian s7": "Web-4", "debian db": "", "tcp": "db-1", "01def": "db-1", "abc": "", "[": "",
	} {
		search, err := ParseSearch(text)
		if got := names(s.Query(Query{Search: search, Limit: 10}).Rows); err != nil || got != want {
			t.Errorf("%q finds %q, %v; want %q", text, got, err, want)
		}
	}
	for _, text := range []string{"[*", "env!=prod", strings.Repeat("a ", maxSearchWords+1), strings.Repeat("a", maxSearchBytes+1)} {
		if _, err := ParseSearch(text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

func TestPagesEqualAFullSort(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	numbers := random.Perm(503)
	var hosts []Host
	for _, n := range numbers {
		hosts = append(hosts, Host{Name: fmt.Sprint("h", n), Kernel: kernel.ID{Release: fmt.Sprint("6.1.", n%13)}})
	}
	slices.SortFunc(numbers, func(a, b int) int { return cmp.Or(b%13-a%13, a-b) })
	s := snapshot(hosts, nil, nil)
	for offset := 0; offset < 600; offset += 20 {
		var want []string
		for _, n := range numbers[min(offset, 500):min(offset+20, len(numbers))] {
			want = append(want, fmt.Sprint("h", n))
		}
		if got := names(s.Query(Query{Sort: "kernel", Desc: true, Offset: offset, Limit: 20}).Rows); got != strings.Join(want, " ") {
			t.Fatalf("from %d: %s, want %s", offset, got, want)
		}
	}
}

func TestCompareNatural(t *testing.T) {
	sorted := []string{"", "a", "a01", "a1", "a1b", "a2", "a10", "a99999999999999999999999", "a100000000000000000000000", "b"}
	for i, a := range sorted {
		for j, b := range sorted {
			if got := CompareNatural(a, b); cmp.Compare(got, 0) != cmp.Compare(i, j) {
				t.Errorf("CompareNatural(%q, %q) = %d", a, b, got)
			}
		}
	}
}

func TestCVECountsFollowPatchesAndData(t *testing.T) {
	data := func(ids ...cve.ID) *cve.Data {
		d := &cve.Data{}
		for _, id := range ids {
			d.Records = append(d.Records, cve.Record{ID: id, Files: []string{"mm/a.c"}, Spans: []cve.Span{"5.10:6.1.99:"}})
		}
		return d
	}
	old := kernel.ID{Release: "6.1.0-1-amd64", Version: "#1 SMP Debian 6.1.10-1 (2026-01-01)"}
	hosts := []Host{{Name: "a", Kernel: old}, {Name: "b", Kernel: old, Fixed: []string{"CVE-2099-0001"}}, {Name: "c"}}
	two := data("CVE-2099-0001", "CVE-2099-0002")
	var s *Snapshot
	for _, step := range []struct {
		data *cve.Data
		want [3]int
	}{{nil, [3]int{-1, -1, -1}}, {two, [3]int{2, 1, -1}}, {two, [3]int{2, 1, -1}}, {data("CVE-2099-0001"), [3]int{1, 0, -1}}} {
		s = snapshot(hosts, step.data, s)
		for i, r := range s.rows {
			listed, known := s.CVEs(r)
			if r.CVEs != step.want[i] || known != (r.CVEs >= 0) || known && len(listed) != r.CVEs {
				t.Errorf("%s: counted %d, listed %d (known: %v), want %d", r.Name, r.CVEs, len(listed), known, step.want[i])
			}
		}
	}
}

func TestAmbiguousNames(t *testing.T) {
	s := snapshot([]Host{{ID: "1", Name: "twin"}, {ID: "2", Name: "single"}, {ID: "3", Name: "twin"}, {ID: "4", Name: ".."}}, nil, nil)
	for _, r := range s.rows {
		if r.Ambiguous != (r.Name != "single") || s.Find(string(r.ID)) != r || (s.Find(r.Name) == nil) != r.Ambiguous {
			t.Errorf("host %s (%s) is ambiguous: %v", r.ID, r.Name, r.Ambiguous)
		}
	}
}

func BenchmarkLargeFleet(b *testing.B) {
	hosts := make([]Host, 100_000)
	for i := range hosts {
		name := fmt.Sprint("host-", i*7919%len(hosts))
		hosts[i] = Host{Name: name, Offline: i%100 == 0, Kernel: kernel.ID{Release: fmt.Sprint("6.1.", i%7)},
			Labels: fleet.Labels{"name": name, "env": "prod", "rack": fmt.Sprint("r", i%200)}.WithFacts(fleet.Facts{"debian", "12", "amd64"})}
	}
	s := snapshot(hosts, nil, nil)
	b.Run("snapshot", func(b *testing.B) {
		for b.Loop() {
			snapshot(hosts, nil, nil)
		}
	})
	for name, q := range map[string]Query{
		"first page": {}, "search": {Search: Search{"host-77"}}, "pattern": {Search: Search{"*-77"}}, "descending": {Desc: true},
		"by label": {By: "rack"}, "middle page by kernel": {Sort: "kernel", Offset: 50_000},
	} {
		q.Limit = 50
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				s.Query(q)
			}
		})
	}
}
