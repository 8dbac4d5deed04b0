package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/contact"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/query"
	"github.com/afloat-project/afloat/internal/server/view"
)

// idleServer returns a server with hosts, whose event loop is run by countSteps.
func idleServer(t *testing.T, hosts int) *Server {
	t.Helper()
	s, err := Open(t.Context(), config(t, t.TempDir()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	o, now := s.owner, s.clock.Now()
	for i := range hosts {
		id := hostN(i)
		reg := enrol.Registration{Host: id, Name: fmt.Sprint("host-", i), Labels: fleet.Labels{"rack": fmt.Sprint("r", i%3)}, Mode: fleet.ModeAct}
		if i%7 == 6 {
			reg.Mode = fleet.ModeObserve
		}
		o.hosts.Set(reg)
		if i%11 == 10 { // never seen
			continue
		}
		r := wire.Report{Version: wire.Version, Host: id, Seq: 1, Boot: "b", Kernel: testKernel, Mode: fleet.ModeAct, Phase: wire.PhaseIdle,
			Abilities: []wire.Action{wire.ActionReboot}, BootS: float64(100 * (i % 5)), Facts: wire.Facts{OS: "debian", Release: fmt.Sprint(12 + i%2), Arch: "amd64"}}
		o.hosts.Heard(id, r, now)
		if i%13 == 12 { // offline since before the server started
			o.hosts.NoteSeen(o.hosts.Host(id), now.Add(-time.Hour))
		}
	}
	return s
}

// countSteps serves a query as the event loop does, and returns how many times the query used the loop.
func countSteps(t *testing.T, s *Server, query func(context.Context) error) (steps int) {
	t.Helper()
	done := make(chan error)
	go func() { done <- query(t.Context()) }()
	for ; ; steps++ {
		select {
		case do := <-s.owner.work:
			do()
		case q := <-s.owner.planned:
			s.owner.serveAtOnce(q)
		case err := <-done:
			if err != nil {
				t.Fatal(err)
			}
			return steps
		}
	}
}

// serveAtOnce does all steps of the index that a query waits for.
func (o *owner) serveAtOnce(q loop.Planned) {
	for o.readers = append(o.readers, q); len(o.readers) > 0; {
		o.serveReaders()
	}
}

const rebootPolicy = "name: reboot\ntarget: {kernel: 6.1.%d}\nselect: %s\nwaves: [{size: 100%%}]\n"

// No query that visits all hosts holds the event loop for the whole fleet.
func TestQueriesTakeSteps(t *testing.T) {
	const parts = 4
	hosts := (parts-1)*loop.HostsPerStep + 1
	s := idleServer(t, hosts)
	all, text := fleet.Selector{}, fmt.Sprintf(rebootPolicy, 900, "rack")
	for name, query := range map[string]func(context.Context) error{
		"Hosts": func(ctx context.Context) error {
			list, err := s.Hosts(ctx, all)
			if err == nil && len(list) != hosts {
				err = fmt.Errorf("got %d hosts, want %d", len(list), hosts)
			}
			return err
		},
		"FindHost":       func(ctx context.Context) error { _, err := s.FindHost(ctx, "host-1"); return err },
		"HostsAfter":     func(ctx context.Context) error { _, err := s.HostsAfter(ctx, all, "", hosts); return err },
		"HostsToRefresh": func(ctx context.Context) error { _, err := s.HostsToRefresh(ctx, all); return err },
		"RevokeSelected": func(ctx context.Context) error {
			_, err := s.RevokeSelected(ctx, operator, all, api.RevokeHostRequest{OfflineSeconds: 600, DryRun: true})
			return err
		},
		"Census":        func(ctx context.Context) error { _, err := s.Census(ctx); return err },
		"Running":       func(ctx context.Context) error { _, err := s.Running(ctx, all); return err },
		"Blocks":        func(ctx context.Context) error { _, err := s.Blocks(ctx); return err },
		"Debts":         func(ctx context.Context) error { _, err := s.Debts(ctx); return err },
		"Check":         func(ctx context.Context) error { _, err := s.CheckPolicy(ctx, text, nil); return err },
		"StartWarnings": func(ctx context.Context) error { _, err := s.StartWarnings(ctx, text); return err },
	} {
		if steps := countSteps(t, s, query); steps < parts || steps > parts+2 {
			t.Errorf("%s took %d steps, want one for each of %d parts", name, steps, parts)
		}
	}
	for rack := range 3 {
		r, err := command.Do(s.owner.state, s.owner.view.Inventory, state.Command{Verb: state.Start, By: "admin",
			Policy: fmt.Sprintf(rebootPolicy, 900+rack, fmt.Sprint("rack=r", rack))}, s.clock.Now())
		if err == nil {
			err = s.owner.state.Apply(r)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if steps := countSteps(t, s, func(ctx context.Context) error { _, err := s.Rollouts(ctx); return err }); steps != 3*parts {
		t.Errorf("Rollouts took %d steps, want %d for each of 3 rollouts", steps, parts)
	}
	id, members := s.owner.state.RolloutIDs[0], (hosts+2)/3
	for name, query := range map[string]func(context.Context) (int, error){
		"RolloutPage": func(ctx context.Context) (int, error) {
			page, err := s.RolloutPage(ctx, id, view.RolloutQuery{})
			return page.Hosts.Counts.Total(), err
		},
		"PreviewCommand": func(ctx context.Context) (int, error) {
			p, err := s.PreviewCommand(ctx, operator, state.Command{Verb: state.Abort, Rollout: id})
			return p.Status.Tally.Of, err
		},
		"Rollout": func(ctx context.Context) (int, error) { _, all, err := s.Rollout(ctx, id); return len(all), err },
	} {
		var got int
		steps := countSteps(t, s, func(ctx context.Context) (err error) { got, err = query(ctx); return err })
		if steps < parts || got != members {
			t.Errorf("%s listed %d hosts in %d steps, want %d in at least %d", name, got, steps, members, parts)
		}
	}
	const flaw = "CVE-2026-1000"
	s.owner.state.Tracked = []*state.Tracked{{CVE: flaw}}
	var e api.Exposure
	steps := countSteps(t, s, func(ctx context.Context) (err error) { e, err = s.Exposure(ctx, flaw, all); return err })
	if steps < parts || len(e.Hosts) != hosts {
		t.Errorf("Exposure listed %d hosts in %d steps, want %d in at least %d", len(e.Hosts), steps, hosts, parts)
	}
}

// The query waits for another request, which it could never get answered from inside the event loop.
func TestLoopGoesOnDuringQueryOnCopy(t *testing.T) {
	s := idleServer(t, 3)
	countSteps(t, s, func(ctx context.Context) error {
		return s.InspectCopy(ctx, func(_ *state.State, v *inventory.Inventory, _ time.Time) {
			if err := tell(ctx, s, func(o *owner) { o.view.Forget(hostN(0)) }); err != nil || len(v.Hosts()) != 3 {
				t.Errorf("the copy has %d hosts (%v), want 3", len(v.Hosts()), err)
			}
		})
	})
}

func TestCanceledWalkStops(t *testing.T) {
	s, visited := idleServer(t, loop.HostsPerStep+1), 0
	countSteps(t, s, func(ctx context.Context) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		if err := s.Walk(ctx, func(*loop.Fleet, *contact.Host) { cancel(); visited++ }); !errors.Is(err, context.Canceled) || visited != loop.HostsPerStep {
			return fmt.Errorf("the walk returned after %d hosts, want %d: %w", visited, loop.HostsPerStep, err)
		}
		return nil
	})
}

// The forecast that the pages make from a copy is the one that the CLI makes from the API.
func TestForecastMatchesPlan(t *testing.T) {
	s, from := idleServer(t, 60), time.Now()
	text := fmt.Sprintf(rebootPolicy, 900, "host.release=12") + "budgets: [{name: racks, groupBy: rack, unavailable: 4}]\n"
	p, err := policy.Parse([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	var got *view.Plan
	var want view.Plan
	countSteps(t, s, func(ctx context.Context) (err error) {
		checked, checkErr := s.CheckPolicy(ctx, text, nil)
		hosts, hostsErr := s.Hosts(ctx, fleet.Selector{})
		want = view.PlanInput{Policy: p, Hosts: hosts, Check: checked, From: from}.Plan()
		got, err = s.Forecast(ctx, text, nil, from)
		return errors.Join(checkErr, hostsErr, err)
	})
	gotJSON, _ := json.Marshal(got)
	wantJSON, _ := json.Marshal(want)
	if string(gotJSON) != string(wantJSON) || got.Hosts == 0 || len(got.Rest) == 0 {
		t.Errorf("got  %s\nwant %s", gotJSON, wantJSON)
	}
}

// Plans wait for each other. A start waits for none of them.
func TestStartPassesPlans(t *testing.T) {
	s, text := idleServer(t, 1), fmt.Sprintf(rebootPolicy, 900, "rack")
	countSteps(t, s, func(ctx context.Context) error {
		return s.WithCopy(ctx, query.ForPlan, func(view.Fleet) error {
			impatient, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
			defer cancel()
			if _, err := s.Forecast(impatient, text, nil, time.Now()); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("a second plan did not wait for the first: %v", err)
			}
			_, err := s.StartWarnings(ctx, text)
			return err
		})
	})
}

func TestCopyIsRepeatedAfterRetirement(t *testing.T) {
	s := idleServer(t, 1)
	query := func(ctx context.Context) error {
		_, err := s.CheckPolicy(ctx, fmt.Sprintf(rebootPolicy, 900, "rack"), nil)
		return err
	}
	perCopy, done := countSteps(t, s, query), make(chan error)
	go func() { done <- query(t.Context()) }()
	for step := 1; step <= 2*perCopy; step++ {
		if step == perCopy { // the host was copied
			s.owner.state.Begun++ // as if a rollout had begun and retired
		}
		select {
		case do := <-s.owner.work:
			do()
		case q := <-s.owner.planned:
			s.owner.serveAtOnce(q)
		case err := <-done:
			t.Fatalf("the check ended after %d steps, without a second copy: %v", step-1, err)
		}
	}
	check(t, <-done)
}
