package agent_test

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/alone"
	"github.com/afloat-project/afloat/internal/host/compare"
	"github.com/afloat-project/afloat/internal/host/configtest"
	"github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/signals"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// testedWeb adds harmless tests and a user to the web.service of a packageHost. Its functions run with the host's lock held.
type testedWeb struct {
	p            *packageHost
	unprivileged bool
	// killed reports whether the service's user keeps it down.
	killed        func() bool
	unresolved    func() []string
	misconfigured func() bool
	// taken is who holds the service's port while it is down.
	taken string
}

type testedChecks struct {
	loneChecks
	w *testedWeb
}

func (c testedChecks) Services(ctx context.Context, rules restart.Rules, since time.Time) ([]restart.Service, error) {
	all, err := c.loneChecks.Services(ctx, rules, since)
	all[1].Unprivileged = c.w.unprivileged
	return all, err
}

func (c testedChecks) Taken(compare.Snapshot, string) (string, error) { return c.w.taken, nil }

func (c testedChecks) ExamineConfiguration(context.Context, string, string) (r configtest.Result) {
	c.p.with(func() {
		if r.Passed = !c.w.misconfigured(); !r.Passed {
			r.Failure = "unknown directive in /etc/web.conf:3"
		}
	})
	return r
}

func (testedChecks) FindSignals(_ context.Context, q signals.Query) (signals.Readings, error) {
	if len(q.Installs) == 0 {
		return nil, nil
	}
	return signals.Readings{{Subject: signals.Subject{Kind: signals.NextStart, Unit: "web.service", Name: "/usr/bin/web"}}}, nil
}

func (c testedChecks) ReadSignals(_ context.Context, _ signals.Query, earlier signals.Readings) signals.Readings {
	r := earlier[0].With(signals.Works, "")
	c.p.with(func() {
		if lacks := c.w.unresolved(); len(lacks) > 0 {
			r = r.With(signals.Fails, lacks[0])
		}
	})
	return signals.Readings{r}
}

// testedSystem is the service manager and the package database of a testedWeb.
type testedSystem struct {
	*packageHost
	w *testedWeb
}

func (s testedSystem) Services(ctx context.Context, names ...string) ([]unit.Service, error) {
	all, err := s.packageHost.Services(ctx, names...)
	s.with(func() {
		if s.w.killed() {
			all[1].State, all[1].Result = unit.Failed, "signal"
		}
	})
	return all, err
}

func (testedSystem) Needs(_ context.Context, _ string, own, used []string) ([]string, error) {
	return slices.Concat(own, used), nil
}

func withTestedWeb(p *packageHost) *testedWeb {
	never := func() bool { return false }
	w := &testedWeb{p: p, killed: never, misconfigured: never, unresolved: func() []string { return nil }}
	adjust := p.adjust
	p.adjust = func(o *agent.Options) {
		adjust(o)
		o.Checks = testedChecks{loneChecks{packageChecks{p.Checks, p}}, w}
		o.Packages.Services, o.Packages.Origins = testedSystem{p, w}, testedSystem{p, w}
	}
	return w
}

func (w *testedWeb) hasBadVersion() bool { return w.p.installed["web"] == failsToStart }

func (w *testedWeb) lacksSymbolInBadVersion() []string {
	if w.hasBadVersion() {
		return []string{"undefined symbol: serve"}
	}
	return nil
}

func (p *packageHost) count(effect string) (n int) {
	p.with(func() { n = strings.Count(strings.Join(p.effects, " "), effect) })
	return n
}

func TestAloneSparesTheSecondOutageOnlyWithProof(t *testing.T) {
	t.Parallel()
	const again = "and again with it"
	for name, c := range map[string]struct {
		adjust   func(*testedWeb)
		installs int
		proof    string
	}{
		"link test":          {func(w *testedWeb) { w.unresolved = w.lacksSymbolInBadVersion }, 1, "its link test failed only with the update"},
		"configuration test": {func(w *testedWeb) { w.misconfigured = w.hasBadVersion }, 1, "its configuration test failed only with the update"},
		"the tests pass":     {func(*testedWeb) {}, 2, again},
		"it failed before":   {func(w *testedWeb) { w.unresolved = func() []string { return []string{"undefined symbol: unused"} } }, 2, again},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLoneHost(t, pkg("web", failsToStart))
			c.adjust(withTestedWeb(l.packageHost))
			l.ends(l.update, alone.Incomplete, "")
			b := l.isAtRest("web=" + failsToStart).Blocks[0]
			if b.Verdict != verdict.AtFault || !strings.Contains(b.Proof, c.proof) || l.count("install") != c.installs {
				t.Errorf("after %v: %+v", l.effects, b)
			}
			l.has("1", "")
		})
	}
}

// The deployment's mistake comes with the installation, and its repair with the undo.
func TestAloneLosesNoFixToADeploymentsMistake(t *testing.T) {
	l := newLoneHost(t, web2)
	w := withTestedWeb(l.packageHost)
	file := filepath.Join(l.root, "etc/web.conf")
	must(t, os.MkdirAll(filepath.Dir(file), 0o755))
	w.misconfigured = func() bool {
		_, err := os.Stat(file)
		return err == nil
	}
	w.killed = w.misconfigured
	l.onProgress = func(line string) {
		if line == "installing packages" {
			must(t, os.WriteFile(file, []byte("typo"), 0o644))
		} else if strings.HasPrefix(line, "restoring the previous packages") {
			must(t, os.Remove(file))
		}
	}
	l.ends(l.update, alone.Done, "")
	l.has("2", "")
	l.isAtRest()
}

func TestAFleetHostReportsItsProofByATest(t *testing.T) {
	p := newPackageHost(t)
	w := withTestedWeb(p)
	w.unresolved = w.lacksSymbolInBadVersion
	p.start()
	p.order(1, false, packages.ThenRestart, pkg("web", failsToStart))
	r := p.server.wait(p.id, "the failure", func(r wire.Report) bool { return r.Phase == wire.PhaseFailed })
	if e := r.UpdateResult.LeftOut[0].Evidence; e.Verdict() != verdict.AtFault || e.Test != verdict.LinkTest || e.Failures != 1 {
		t.Errorf("got %+v", e)
	}
}

func TestAloneKeepsWhatAKilledServiceDoesNotUse(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		updates  []packages.Package
		inWatch  bool
		suspects []string
	}{
		"no update in reach":           {updates: []packages.Package{tool2}},
		"one update in reach":          {updates: []packages.Package{tool2, web2}, suspects: []string{"web=2"}},
		"no update in reach, watching": {updates: []packages.Package{tool2}, inWatch: true},
		"one in reach, watching":       {updates: []packages.Package{tool2, web2}, inWatch: true, suspects: []string{"web=2"}},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLoneHost(t, c.updates...)
			w, armed := withTestedWeb(l.packageHost), !c.inWatch
			w.unprivileged, w.killed = true, func() bool { return armed && l.installed["tool"] != "1" }
			if c.inWatch {
				l.request.Watch = 5 * time.Second
				l.onProgress = func(line string) { l.with(func() { armed = armed || strings.HasPrefix(line, "watching") }) }
			}
			run := l.ends(l.update, alone.Broken, "")
			for _, want := range []string{"unit web.service has failed", "no update that it uses explains that", `"afloat-agent undo PACKAGE"`} {
				if !strings.Contains(run.Error, want) {
					t.Errorf("the result lacks %q: %s", want, run.Error)
				}
			}
			for _, b := range l.isAtRest(c.suspects...).Blocks {
				if !b.Due() || !b.Evidence.Persisted {
					t.Errorf("got %+v", b)
				}
			}
			if l.installed["tool"] != "2" {
				t.Errorf("the host has %v", l.installed)
			}
			l.request.Watch = 0
			l.publish(pkg("tool", "3"))
			if l.ends(l.update, alone.Done, ""); l.installed["tool"] != "3" {
				t.Errorf("after the next run, the host has %v", l.installed)
			}
		})
	}
}

func TestAloneUndoesNothingForAPortThatAUserHasTaken(t *testing.T) {
	t.Parallel()
	for name, inWatch := range map[string]bool{"at the restart": false, "watching": true} {
		t.Run(name, func(t *testing.T) {
			l := newLoneHost(t, tool2, web2)
			w, armed := withTestedWeb(l.packageHost), !inWatch
			w.taken, w.killed = "user 1001 has taken its port tcp:8080", func() bool { return armed && l.installed["web"] != "1" }
			if inWatch {
				l.request.Watch = 5 * time.Second
				l.onProgress = func(line string) { l.with(func() { armed = armed || strings.HasPrefix(line, "watching") }) }
			}
			run := l.ends(l.update, alone.Broken, "")
			if l.isAtRest(); l.count("undo") > 0 || !strings.Contains(run.Error, w.taken) {
				t.Errorf("after %v: %s", l.effects, run.Error)
			}
		})
	}
}

func TestAloneSearchesAllUpdatesForRootsService(t *testing.T) {
	l := newLoneHost(t, tool2, web2)
	withTestedWeb(l.packageHost).killed = func() bool { return l.installed["tool"] != "1" }
	l.ends(l.update, alone.Incomplete, "")
	l.isAtRest("tool=2")
	l.has("2", "")
}

func TestAnUnexplainedFailureHoldsTheRolloutUntilItEnds(t *testing.T) {
	t.Parallel()
	for name, inRotation := range map[string]bool{"drained": false, "in rotation": true} {
		t.Run(name, func(t *testing.T) {
			p := newPackageHost(t)
			p.limits.Proven, p.watch, p.installed["tool"] = time.Second, time.Hour, "1"
			w, armed := withTestedWeb(p), !inRotation
			w.unprivileged, w.killed = true, func() bool { return armed && p.installed["tool"] != "1" }
			p.start()
			p.order(1, false, packages.ThenRestart, tool2)
			r := p.done(1)
			if inRotation {
				p.with(func() { armed = true })
				r = p.server.wait(p.id, "a symptom", func(r wire.Report) bool { return len(r.Troubles) > 0 })
			}
			want := verdict.Symptom{Code: verdict.Unexplained, Unit: "web.service"}
			if len(r.Troubles) != 1 || r.Troubles[0].Symptom != want || !r.Troubles[0].Holds || len(r.Troubles[0].Suspects)+p.count("undo") > 0 {
				t.Fatalf("the report has %+v", r.Troubles)
			}
			p.with(func() { armed = false })
			p.server.wait(p.id, "the recovery", func(r wire.Report) bool { return len(r.Troubles) == 0 })
		})
	}
}
