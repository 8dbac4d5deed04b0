package sim

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/history"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/advisory"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/server/reports"
)

const reportPeriod = 90 * oneDay

var (
	reportSeverities = map[string]string{"libssl3": "high", "nginx": "high", "libc6": "medium", "curl": "low"}
	reportDeadlines  = map[string]time.Duration{"high": 8 * oneDay, "medium": 36 * time.Hour, "low": 20 * oneDay}
)

// TestReportMatchesTheSimulation compares a report with a calculation that shares no code with it.
// The report sees only what the server hears. The calculation reads the virtual machines.
func TestReportMatchesTheSimulation(t *testing.T) {
	const weekly = "name: weekly\ntarget: {packages: security}\npackages: {then: restart-or-reboot, minAge: 1d}\nschedule: Tue 09:00\nunavailable: 20%\n" +
		"budgets:\n- {name: pairs, groupBy: pair, unavailable: 1}\n"
	o := Options{Policy: weekly, Horizon: reportPeriod, Check: true, Seed: 7, Blame: 1, bare: true,
		Fleet: Fleet{Groups: []Group{
			{Name: "web", Hosts: 11, Labels: map[string]string{"pair": "p{n/2}", "side": "s{n%2}"}},
			{Name: "manual", Hosts: 1, Labels: map[string]string{"pair": "manual"}, Observe: true}}},
		Also: []Start{{Policy: "name: bad\ntarget: {live: bad}\n", At: 12 * oneDay}, {Policy: "name: good\ntarget: {live: good}\n", At: 26 * oneDay}}}
	for _, text := range []string{"crash-on-apply", "down@150h+3h?pair=p1", "owner-drains@800h+5h?pair=p2,side=s0", "down@802h+20m?pair=p2,side=s1",
		"reboots@1000h+1h?side=s1", "server-crash@1300h+7h", "owner-drains@1298h+10h?pair=p3,side=s0", "down@1498h+1m?pair=p4,side=s0"} {
		f, err := ParseFault(text)
		if err != nil {
			t.Fatal(err)
		}
		o.Faults = append(o.Faults, f)
	}
	data, truth := simulatedAdvisories(t), &groundTruth{}
	recorded, control := &recording{t: t}, &recording{t: t, faulty: true}
	o.step = func(w *world) {
		w.view.Updates.Advisories = data
		truth.step(w)
		recorded.step(w)
		control.step(w)
	}
	res, err := Run(o)
	if err != nil || len(res.Broken) > 0 {
		t.Fatal(err, res.Broken)
	}

	got := recorded.report()
	for _, wrong := range truth.compare(t, got) {
		t.Error(wrong)
	}
	wrong := strings.Join(truth.compare(nil, control.report()), "\n")
	for _, figure := range []string{"unknown", "afloat downtime", "other downtime", "service", "median", "stopped"} {
		if !strings.Contains(wrong, figure) {
			t.Errorf("control: a recorder that misses events passes the check of %q", figure)
		}
	}
}

// simulatedAdvisories has one advisory for each version that the archive will publish.
func simulatedAdvisories(t *testing.T) *advisory.Data {
	var entries []string
	for name, severity := range reportSeverities {
		var cves []string
		for n := range 20 {
			cves = append(cves, fmt.Sprintf(`"CVE-2026-%d%03d": {"releases": {"bookworm": {"status": "resolved", "urgency": %q, "fixed_version": "1.%d-1"}}}`,
				1+slices.Index(usualPackages, name), n, severity, n))
		}
		entries = append(entries, fmt.Sprintf("%q: {%s}", name, strings.Join(cves, ",")))
	}
	var b advisory.Builder
	if err := b.AddJSON(strings.NewReader("{"+strings.Join(entries, ",")+"}"), Started()); err != nil {
		t.Fatal(err)
	}
	data, err := b.Data(Started())
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// recording feeds a recorder as the server does, and restores it from its checkpoint after a crash.
type recording struct {
	t *testing.T
	// faulty looks only every ten minutes, and misses decisions and the server's crash.
	faulty   bool
	observer *history.Observer
	days     []history.DayRef // stands in for the store
	records  int
	looked   time.Duration
	crashed  bool
}

func (r *recording) step(w *world) {
	f := history.Fleet{State: w.state, Inventory: w.view.Inventory, Now: w.at(w.now)}
	switch {
	case r.observer == nil:
		r.observer = history.NewObserver(history.NewRecorder(f.Now), f)
	case r.faulty && w.now < r.looked+10*time.Minute:
		return
	case r.faulty:
	case w.offline && !r.crashed:
		r.observer.Advance(f.Now)
		r.crashed = true
		return
	case w.offline:
		return
	case r.crashed:
		r.restart(f)
	}
	for ; r.records < len(w.log); r.records++ {
		var rec state.Record
		if err := json.Unmarshal(w.log[r.records], &rec); err != nil {
			r.t.Fatal(err)
		}
		if !r.faulty || len(rec.Changes) == 0 {
			r.observer.Decided(f, rec)
		}
	}
	r.observer.Sweep(f)
	r.looked = w.now
}

func (r *recording) restart(f history.Fleet) {
	snap := r.observer.Checkpoint()
	data, err := snap.Encode()
	if err != nil {
		r.t.Fatal(err)
	}
	restored, err := history.Decode(data)
	if err != nil {
		r.t.Fatal(err)
	}
	restored.Gap(restored.Now(), f.Now)
	r.observer, r.days, r.crashed = history.NewObserver(restored, f), snap.Days[:len(snap.Days)-1], false
}

func (r *recording) report() api.FleetReport {
	r.observer.Advance(Started().Add(reportPeriod))
	snap := r.observer.Snapshot()
	copy(snap.Days, r.days)
	report, err := reports.Calculate(r.t.Context(), snap, api.ReportQuery{Since: Started(), Until: Started().Add(reportPeriod), Deadlines: reportDeadlines})
	if err != nil {
		r.t.Fatal(err)
	}
	return report
}

// groundTruth adds up what the virtual hosts really did, from one step of the simulation to the next.
type groundTruth struct {
	now         time.Duration
	offline     bool
	unknown     time.Duration
	hosts       []trueHost
	service     map[string]*trueDowntime // by pair
	waits       map[string][]float64     // by severity
	livePatched int
	reverted    []string
}

type trueDowntime struct {
	afloat, other time.Duration
	outages       int
}

type trueHost struct {
	id, pair string
	trueDowntime
	down, byAfloat bool
	needs          map[[2]string]time.Duration // since when, by package and version
	late           map[string]bool             // by severity
	seen           string                      // the releases and installed versions at the last step
}

func (g *groundTruth) step(w *world) {
	if g.hosts == nil {
		g.now, g.unknown = w.now, w.now // nothing looks before the first step
		g.service, g.waits = map[string]*trueDowntime{}, map[string][]float64{}
		for i := range w.hosts {
			h := &w.hosts[i]
			g.hosts = append(g.hosts, trueHost{id: string(h.id), pair: h.labels["pair"], needs: map[[2]string]time.Duration{}, late: map[string]bool{}})
			g.service[h.labels["pair"]] = &trueDowntime{}
		}
	}
	g.elapse(min(w.now, reportPeriod) - g.now)
	if w.now > reportPeriod {
		return
	}
	g.offline, g.livePatched, g.reverted = w.offline, 0, nil
	for i := range w.hosts {
		h, mine := &w.hosts[i], &g.hosts[i]
		was, drained := mine.down, h.m != nil && h.m.drained != 0
		mine.down = h.down || drained || h.m != nil && h.m.owner
		mine.byAfloat = drained || h.down && h.words // only the bad live patch makes hosts panic
		if mine.down && !was {
			mine.outages++
		}
		g.packages(w, h, mine)
		if h.runs(w.orders[2].digest) {
			g.livePatched++
		}
	}
	for _, bad := range w.state.BadBundles {
		g.reverted = append(g.reverted, bad.Rollout)
	}
}

func (g *groundTruth) elapse(d time.Duration) {
	if g.now += d; g.offline {
		g.unknown += d
		return
	}
	up, byAfloat := map[string]bool{}, map[string]bool{}
	for i := range g.hosts {
		switch h := &g.hosts[i]; {
		case !h.down:
			up[h.pair] = true
		case h.byAfloat:
			h.afloat, byAfloat[h.pair] = h.afloat+d, true
		default:
			h.other += d
		}
	}
	for pair, s := range g.service {
		if !up[pair] && byAfloat[pair] {
			s.afloat += d
		} else if !up[pair] {
			s.other += d
		}
	}
}

// packages follows each published version until the host has installed it, or a later one.
func (g *groundTruth) packages(w *world, h *host, mine *trueHost) {
	key := fmt.Sprint(w.archive.releases, h.pkgs.installed, h.down)
	if key == mine.seen {
		return
	}
	mine.seen = key
	for i, name := range w.archive.names {
		v := [2]string{name, w.archive.candidate(i, w.archive.releases)}
		if _, known := mine.needs[v]; !known && !h.down && reportSeverities[name] != "" && h.pkgs.version(name) != v[1] {
			mine.needs[v] = w.now
		}
	}
	longest := map[string]time.Duration{}
	for v, since := range mine.needs {
		if severity := reportSeverities[v[0]]; packages.Deb.Compare(h.pkgs.version(v[0]), v[1]) >= 0 {
			longest[severity] = max(longest[severity], w.now-since)
			delete(mine.needs, v)
		}
	}
	for severity, wait := range longest {
		g.waits[severity] = append(g.waits[severity], wait.Seconds())
		mine.late[severity] = mine.late[severity] || wait > reportDeadlines[severity]
	}
}

// compare lists the figures that differ. Reports arrive up to one step late, so each end of an interval may be off by a second.
func (g *groundTruth) compare(t *testing.T, r api.FleetReport) (wrong []string) {
	check := func(figure string, got int64, want, tolerance float64) {
		if math.Abs(float64(got)-want) > tolerance {
			wrong = append(wrong, fmt.Sprintf("%s: the report has %d, the simulation %.0f", figure, got, want))
		}
	}
	show := func(figure string, got int64, want, tolerance float64) {
		if check(figure, got, want, tolerance); t != nil {
			t.Logf("%s: report %d, simulation %.0f", figure, got, want)
			if want == 0 {
				t.Errorf("%s: the simulation has none, so the comparison proves nothing", figure)
			}
		}
	}
	show("unknown", r.UnknownSeconds, g.unknown.Seconds(), 1)
	var sum, service trueDowntime
	for _, h := range g.hosts {
		got := r.Hosts[slices.IndexFunc(r.Hosts, func(row api.HostAvailability) bool { return row.ID == h.id })].InRotation
		check("observed time of "+h.id, got.ObservedSeconds, (reportPeriod - g.unknown).Seconds(), 1)
		check("afloat downtime of "+h.id, got.AfloatSeconds, h.afloat.Seconds(), float64(h.outages))
		check("other downtime of "+h.id, got.OtherSeconds, h.other.Seconds(), float64(h.outages))
		sum.afloat, sum.other, sum.outages = sum.afloat+h.afloat, sum.other+h.other, sum.outages+h.outages
		g.service[h.pair].outages = max(g.service[h.pair].outages, h.outages)
	}
	show("afloat downtime", r.Total.InRotation.AfloatSeconds, sum.afloat.Seconds(), float64(sum.outages))
	show("other downtime", r.Total.InRotation.OtherSeconds, sum.other.Seconds(), float64(sum.outages))
	var reported api.Availability
	check("budget groups", int64(len(r.Budgets)), float64(len(g.service)), 0)
	for _, b := range r.Budgets {
		want := g.service[strings.TrimPrefix(b.Group, "pair=")]
		check("service outage by afloat of "+b.Group, b.Service.AfloatSeconds, want.afloat.Seconds(), float64(want.outages))
		check("other service outage of "+b.Group, b.Service.OtherSeconds, want.other.Seconds(), float64(want.outages))
		service.afloat, service.other = service.afloat+want.afloat, service.other+want.other
		reported.AfloatSeconds, reported.OtherSeconds = reported.AfloatSeconds+b.Service.AfloatSeconds, reported.OtherSeconds+b.Service.OtherSeconds
	}
	show("service outage by afloat", reported.AfloatSeconds, service.afloat.Seconds(), float64(sum.outages))
	show("other service outage", reported.OtherSeconds, service.other.Seconds(), float64(sum.outages))
	for _, got := range r.Total.TimeToPatch[1:4] {
		g.comparePatching(got, check, show)
	}
	show("reboots avoided", int64(r.Total.Avoided.Reboots), float64(g.livePatched), 0)
	show("reboot debt", int64(r.Total.RebootDebt.Hosts), float64(g.livePatched), 0) // hosts load the live patch again after each boot
	reverted := slices.DeleteFunc(slices.Clone(r.Stopped), func(s api.StoppedChange) bool {
		return s.Outcome != "reverted" || !slices.Contains(g.reverted, s.Rollout)
	})
	show("stopped by a revert", int64(len(reverted)), float64(len(g.reverted)), 0)
	return wrong
}

func (g *groundTruth) comparePatching(got api.PatchTimes, check, show func(string, int64, float64, float64)) {
	waits := slices.Sorted(slices.Values(g.waits[got.Severity]))
	rank := func(p float64) float64 { return waits[int(math.Ceil(p*float64(len(waits))))-1] }
	show(got.Severity+" patches", int64(got.Patches), float64(len(waits)), 0)
	show(got.Severity+" median", got.Wait.MedianSeconds, rank(0.5), 2)
	show(got.Severity+" p95", got.Wait.P95Seconds, rank(0.95), 2)
	show(got.Severity+" worst", got.Wait.WorstSeconds, rank(1), 2)
	var within, overdue float64
	for _, h := range g.hosts {
		past := false
		for v, since := range h.needs {
			past = past || reportSeverities[v[0]] == got.Severity && reportPeriod-since > reportDeadlines[got.Severity]
		}
		if past {
			overdue++
		} else if !h.late[got.Severity] {
			within++
		}
	}
	check(got.Severity+" hosts within the deadline", int64(got.HostsWithinDeadline), within, 0)
	show(got.Severity+" overdue hosts", int64(got.OverdueHosts), overdue, 0)
}
