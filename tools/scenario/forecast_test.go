package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/view"
)

const (
	forecastWeeks = 4
	// forecastTolerance is the largest error of a forecast end, as a share of the time that it looks ahead.
	forecastTolerance = 0.1
)

// forecastFleet is a fleet without faults whose policy "main" has work each week.
type forecastFleet struct {
	setup []string
	// weeks has the lines of each Monday. The first week only lets the server measure the action.
	weeks [][]string
}

var forecastPackages = []struct{ name, hosts string }{{"openssl", "*"}, {"curl", "*"}, {"nginx", "*web-*"}, {"postgresql", "*db-*"}, {"rare", "web-2"}}

func generateForecastFleet(seed uint64) (f forecastFleet) {
	l := &life{rng: rand.New(rand.NewPCG(seed, 2))}
	f.setup = []string{fmt.Sprintf("join web %d env=prod,role=web", 5+l.rng.IntN(10)), "join db 3 env=prod,role=db", "join test-web 2 env=staging", "join test-db 1 env=staging"}
	target, remedy := "{packages: security}"+pick(l, "", ", packages: {minAge: 2d}"), ""
	switch seed % 4 {
	case 0:
		remedy = pick(l, "reboot", "restart")
		target = "{" + remedy + ": needed}"
	case 2:
		target = "{packages: security}, packages: {from: staging, provenFor: " + pick(l, "1d", "2d") + "}"
		f.setup = append(f.setup, `apply {name: staging, target: {packages: security}, select: env=staging, schedule: "Tue 09:00", waves: [{size: 100%, soak: `+pick(l, "30m", "3h", "26h")+"}]}")
	}
	if l.chance(60) {
		f.setup = append(f.setup, `apply {name: guard, target: {reboot: always}, select: role=db, schedule: "0 0 1 7 *", `+
			pick(l, "unavailable: quorum", "budgets: [{name: db, select: role=db, unavailable: 1, warm: 40m}]", "freezes: [2025-11-19..2025-11-21]")+"}")
	}
	f.setup = append(f.setup, `apply {name: main, select: env=prod, schedule: "Thu 09:00", target: `+target+", unavailable: "+pick(l, "2", "3", "50%", "100%")+
		pick(l, "", ", waves: [{size: 100%, soak: 20m}]", ", waves: [{size: 1, soak: 15m}, {size: 100%}]", ", waves: [{size: 50%, soak: 2h}, {size: 100%, soak: 10m}]",
			", waves: [{select: role=web, soak: 30m}, {size: 100%, soak: 5m}]")+
		pick(l, "", "", `, windows: ["Mon-Sun 11:00-18:00"]`)+"}")
	for week := range forecastWeeks + 1 {
		var lines []string
		for i, p := range forecastPackages {
			if wanted := i == week%4 || l.chance(50); wanted && remedy == "" {
				lines = append(lines, fmt.Sprintf("publish %s 1.%d %s", p.name, week+1, p.hosts))
			}
		}
		if remedy != "" {
			lines = append(lines, "outdate "+pick(l, "*", "web-*")+" "+remedy)
		}
		if week == forecastWeeks {
			lines = append(lines, "wait 1m", "off web-3")
		}
		f.weeks = append(f.weeks, append(lines, "wait 1h"))
	}
	return f
}

// forecastCheck compares forecasts with what the simulated hosts then do.
type forecastCheck struct {
	*runner
	t *testing.T
	// falsify changes a plan and the time left by an ETA. Only the control sets it.
	falsify func(*view.Plan, *time.Duration)
	// restarted has the units that each host has restarted for its last order of the week.
	restarted map[*host][]string
	wrong     []string
	counts    map[string]int
	worst     float64
}

func checkForecasts(t *testing.T, f forecastFleet, falsify func(*view.Plan, *time.Duration)) *forecastCheck {
	w, err := newWorld(t.Context())
	c := &forecastCheck{runner: newRunner(w, io.Discard), t: t, falsify: falsify, counts: map[string]int{}, restarted: map[*host][]string{}}
	c.must(err)
	defer func() { c.must(w.close()) }()
	w.tamper = func(h *host, r *wire.Report) {
		if r.Restarts != nil {
			c.restarted[h] = r.Restarts.Outcome.Restart
		}
	}
	c.run(f.setup)
	for n, lines := range f.weeks {
		end := start.Add(time.Duration(n+1) * week)
		c.run(lines)
		if n > 0 {
			c.checkWeek(end)
		}
		c.must(c.waitUntil(t.Context(), end))
	}
	return c
}

func (c *forecastCheck) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *forecastCheck) run(lines []string) {
	c.must(c.play(c.t.Context(), strings.NewReader(strings.Join(lines, "\n"))))
}

// askAt runs a command at a time, and returns its JSON output.
func askAt[T any](c *forecastCheck, at time.Time, args ...string) (answer T) {
	c.must(c.waitUntil(c.t.Context(), at))
	c.must(c.operate(c.t.Context(), func() error {
		s := &surfaces{world: c.world, ctx: c.t.Context()}
		answer = cliJSON[T](s, args...)
		return s.err
	}))
	return answer
}

func (c *forecastCheck) checkWeek(end time.Time) {
	before := c.hostStates()
	clear(c.restarted)
	f := askAt[view.Plan](c, c.now(), "rollout", "plan", "main")
	if f.Ends.IsZero() {
		c.t.Fatalf("no forecast at %s: %+v", c.now(), f)
	}
	// The real server retries a queued run this often. The world alone would leave it idle for up to an hour.
	for at := f.Run.At.Add(-10 * time.Minute); at.Before(f.Run.At.Add(2 * time.Minute)); at = at.Add(command.Retry) {
		c.must(c.waitUntil(c.t.Context(), at))
	}
	asked := f.Starts.Add(f.Ends.Sub(f.Starts) / 4)
	running := askAt[api.RolloutDetail](c, asked, "rollout", "status", "main")
	if running.ETAOver.IsZero() {
		c.t.Fatalf("no ETA at %s: rollout %s is %s", asked, running.ID, running.State)
	}
	left := running.ETAOver.Sub(asked)
	finished := askAt[api.RolloutDetail](c, end, "rollout", "status", running.ID).Finished
	if c.falsify != nil {
		c.falsify(&f, &left)
	}
	c.compareEnd("plans", f.Starts, f.Ends, finished)
	c.compareEnd("ETAs", asked, asked.Add(left), finished)
	c.compareChanges(f, before)
	c.counts["canaries"] += f.Canaries
	if slices.ContainsFunc(f.Run.Notes, func(note string) bool { return strings.Contains(note, "staging proves") }) {
		c.counts["plans before staging's run"]++
	}
}

func (c *forecastCheck) compareEnd(what string, from, forecast, finished time.Time) {
	miss := float64(forecast.Sub(finished).Abs()) / float64(max(finished.Sub(from), 1))
	c.counts[what]++
	c.worst = max(c.worst, miss)
	if miss > forecastTolerance {
		c.wrong = append(c.wrong, fmt.Sprintf("%s: from %s, forecast %s, took %s", what, from, forecast.Sub(from), finished.Sub(from)))
	}
}

// forecastHost is the true state of a host.
type forecastHost struct {
	drains   int
	versions []string
}

func (c *forecastCheck) hostStates() (all []forecastHost) {
	for i := range c.hosts {
		h := forecastHost{drains: c.agents.State(i).Drains}
		for _, p := range forecastPackages {
			h.versions = append(h.versions, p.name+"="+c.agents.Updated(i, p.name))
		}
		all = append(all, h)
	}
	return all
}

func (c *forecastCheck) compareChanges(f view.Plan, before []forecastHost) {
	planned, got := map[string]string{}, map[string]string{}
	plannedUnits, units := map[string]int{}, map[string]int{}
	for _, g := range f.Changes {
		if f.Packages == nil {
			g.Why = ""
		}
		for _, name := range g.Hosts {
			planned[name] = g.Why
		}
	}
	for _, u := range cmp.Or(f.Restarts, &api.RolloutRestarts{}).Restarted {
		plannedUnits[u.Unit] = u.Hosts
	}
	for i, now := range c.hostStates() {
		h := c.hosts[i]
		installed := slices.DeleteFunc(now.versions, func(v string) bool { return slices.Contains(before[i].versions, v) })
		touched := len(installed) > 0 || now.drains > before[i].drains
		if !touched || h.labels["env"] != "prod" {
			continue
		}
		slices.Sort(installed)
		got[h.name] = strings.Join(installed, ", ")
		for _, unit := range c.restarted[h] {
			units[unit]++
			c.counts["restarted units"]++
		}
	}
	c.counts["changed hosts"] += len(got)
	if !maps.Equal(planned, got) {
		c.wrong = append(c.wrong, fmt.Sprintf("hosts: at %s, forecast %v, got %v", f.Starts, planned, got))
	}
	if !maps.Equal(plannedUnits, units) {
		c.wrong = append(c.wrong, fmt.Sprintf("units: at %s, forecast %v, got %v", f.Starts, plannedUnits, units))
	}
}

// TestConsistencyOfForecasts plays random fleets without faults. AFLOAT_CONSISTENCY sets their number.
func TestConsistencyOfForecasts(t *testing.T) {
	t.Parallel()
	fleets, _ := strconv.Atoi(os.Getenv("AFLOAT_CONSISTENCY"))
	total, worst := map[string]int{}, 0.0
	for i := range max(fleets, 2) {
		seed := firstSeed() + uint64(i)
		f := generateForecastFleet(seed)
		c := checkForecasts(t, f, nil)
		if len(c.wrong) > 0 {
			t.Errorf("seed %d: %s\n%s", seed, strings.Join(c.wrong, "\n"), strings.Join(f.setup, "\n"))
		}
		for what, n := range c.counts {
			total[what] += n
		}
		worst = max(worst, c.worst)
	}
	for _, what := range []string{"plans", "plans before staging's run", "ETAs", "canaries", "changed hosts", "restarted units"} {
		t.Logf("forecasts: %d %s", total[what], what)
		if total[what] < forecastWeeks {
			t.Errorf("too few %s were checked", what)
		}
	}
	t.Logf("forecasts: the largest error is %.1f%%", 100*worst)
}

// The hosts of a wave with a selector wait for its canary, even if they list no update.
func TestForecastCountsProbingHosts(t *testing.T) {
	t.Parallel()
	for _, webs := range []int{2, 5} {
		c := checkForecasts(t, forecastFleet{
			setup: []string{
				fmt.Sprintf("join web %d env=prod,role=web", webs), "join db 3 env=prod,role=db",
				`apply {name: main, schedule: "Thu 09:00", target: {packages: security}, unavailable: 100%, waves: [{select: role=web, soak: 30m}, {size: 100%, soak: 5m}]}`,
			},
			weeks: [][]string{{"publish openssl 1.1 *", "wait 1h"}, {"publish postgresql 1.2 db-*", "publish rare 1.2 web-2", "wait 1h"}},
		}, nil)
		if len(c.wrong) > 0 || c.counts["plans"] != 1 {
			t.Errorf("%d web hosts, %d plans: %q", webs, c.counts["plans"], c.wrong)
		}
	}
}

func TestForecastChecksHaveAControl(t *testing.T) {
	t.Parallel()
	f := generateForecastFleet(1)
	f.weeks = f.weeks[:2]
	c := checkForecasts(t, f, func(p *view.Plan, left *time.Duration) {
		p.Ends, *left = p.Ends.Add(-p.Ends.Sub(p.Starts)/7), *left*6/7
		p.Changes[0].Hosts, p.Restarts.Restarted[0].Unit = p.Changes[0].Hosts[1:], "other.service"
	})
	if len(c.wrong) != 4 {
		t.Errorf("want a wrong end, ETA, host and unit, got %q", c.wrong)
	}
}
