package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/sim"
)

var rolloutNames = [2]string{"first", "second"}

// checkpoint is a time at which a pair is compared with its controls.
type checkpoint int

const (
	afterSecond checkpoint = iota
	afterTrial
	afterLateHosts
	afterReverts
)

func (c checkpoint) String() string {
	return "after the " + []string{"second rollout", "trial", "late hosts", "reverts"}[c]
}

// observation is the true state of the online hosts, and the verdict on each rollout.
type observation struct {
	online   []string
	hosts    [2][]string // that have each change
	drains   map[string]int
	reverted [2]bool
}

type pairResult struct {
	seen   []observation // by checkpoint
	script string
	err    error
}

// pairRun plays a pair, and does nothing after its first error. It calls the API, because starting
// the CLI would take most of the time.
type pairRun struct {
	pair
	pairResult
	ctx    context.Context
	runner *runner
	ids    [2]string
	before [2][]sim.HostState // when each rollout started
}

func playPair(ctx context.Context, p pair) pairResult {
	w, err := newWorld(ctx)
	if err != nil {
		return pairResult{err: err}
	}
	r := &pairRun{pair: p, ctx: ctx, runner: newRunner(w, io.Discard)}
	r.lines("join canary 3 wave=canary\njoin web 1\njoin away 1\nshutdown away-1 7h\nwait 10m")
	r.reachStage()
	if p.trial == secondFails {
		r.breakChange(1)
	}
	r.start(1, "{size: 100%, soak: 30m}")
	if p.trial == secondFails {
		r.breakTie(1)
	}
	r.observeAt("12:00")
	switch p.trial {
	case firstReverted:
		r.revert(0)
	case firstFails:
		r.breakChange(0)
		r.breakTie(0)
	}
	r.observeAt("13:50")
	r.lines("until 2025-11-03T14:30")
	if r.status(0).State == api.RolloutPaused {
		r.control(0, api.VerbResume)
	}
	r.lines("until 2025-11-03T17:00\njoin new 1")
	r.observeAt("19:00")
	if p.trial == undisturbed {
		r.revert(1)
		r.lines("wait 1h")
		r.revert(0)
		r.observeAt("21:00")
	}
	r.err = errors.Join(r.err, w.close())
	return r.pairResult
}

// reachStage starts the first rollout. Unless it finishes, it stays on its canaries until 14:00.
func (r *pairRun) reachStage() {
	want, windows := api.RolloutIncomplete, ""
	if r.stage == betweenWaves {
		want, windows = api.RolloutRunning, `, windows: ["Mon 14:00-23:00"]`
	}
	if r.changes[0].kind != "packages" { // an update first soaks on one host
		r.lines("wait 30m")
	}
	r.start(0, "{select: wave=canary, soak: 30m}, {size: 100%, soak: 10m"+windows+"}")
	r.lines("until 2025-11-03T09:05")
	switch r.stage {
	case whileHeld:
		want = api.RolloutHeld
		r.lines("off canary-3 5h")
	case whilePaused:
		want = api.RolloutPaused
		r.control(0, api.VerbPause)
	}
	r.lines("until 2025-11-03T10:00")
	if got := r.status(0).State; got != "" && got != want {
		r.err = fmt.Errorf("the first rollout is %s, want %s", got, want)
	}
}

func (r *pairRun) lines(text string) {
	if r.err == nil && text != "" {
		r.script += text + "\n"
		r.err = r.runner.play(r.ctx, strings.NewReader(text))
	}
}

// request calls the API about the change in a place, unless the run lacks it.
func (r *pairRun) request(place int, command string, call func(*api.Client) error) {
	if r.err == nil && r.changes[place].kind != "" {
		r.script += "$ " + command + "\n"
		r.err = r.runner.operate(r.ctx, func() error { return call(r.runner.server.client) })
	}
}

func (r *pairRun) start(place int, waves string) {
	c, flags := r.changes[place], ""
	r.lines(c.publish)
	for i := range r.runner.hosts {
		r.before[place] = append(r.before[place], r.runner.agents.State(i))
	}
	req := api.StartRolloutRequest{Policy: fmt.Sprintf("{name: %s, target: {%s: %s}, unavailable: 100%%, waves: [%s]}", rolloutNames[place], c.kind, c.target, waves)}
	if repeats := c.target == r.changes[0].target; place == 1 && c.kind != "" && (repeats || samePart(r.changes[0], c)) && r.stage != afterFinish {
		req.Supersede, flags = r.ids[:1], " --supersede "+r.ids[0]
	}
	r.request(place, fmt.Sprintf("echo '%s' >$STATE/p; afloat rollout start $STATE/p%s", req.Policy, flags), func(client *api.Client) error {
		started, err := client.StartRollout(r.ctx, req)
		r.ids[place] = started.ID
		if place == 1 && exclusive(r.changes[0], c) { // the server refuses if no host can take it
			return nil
		}
		return err
	})
}

func (r *pairRun) control(place int, verb api.RolloutVerb) {
	r.request(place, fmt.Sprintf("afloat rollout %s %s --reason test", verb, r.ids[place]), func(client *api.Client) error {
		_, err := client.ControlRollout(r.ctx, api.ControlRolloutRequest{ID: r.ids[place], Verb: verb, Reason: "test"})
		if !r.independent(place, afterReverts) { // the server may refuse, because the change was replaced
			return nil
		}
		return err
	})
}

func (r *pairRun) revert(place int) {
	if !r.changes[place].transient() {
		r.control(place, api.VerbRevert)
	}
}

func (r *pairRun) breakChange(place int) {
	if c := r.changes[place]; c.canCrash() {
		r.lines(fmt.Sprintf("crashes %s %s", c.part, c.version))
	} else if c.kind == "packages" {
		r.lines("bad " + c.version + " 1.1 * 5m")
	}
}

// breakTie reverts the change that crashes, if the evidence fits both changes and so holds both.
func (r *pairRun) breakTie(guilty int) {
	r.lines("wait 45m")
	for place, c := range r.changes {
		status := r.status(place)
		if held := status.State == api.RolloutHeld || status.Late != "" || status.Paused(); !held || !c.canCrash() || goesBack(status) {
			return
		}
	}
	r.revert(guilty)
}

// status returns that of a rollout, or the zero value if the run lacks it.
func (r *pairRun) status(place int) (status api.Rollout) {
	if r.err != nil || r.ids[place] == "" {
		return status
	}
	status, r.err = r.runner.server.client.RolloutStatus(r.ctx, r.ids[place])
	return status
}

func (r *pairRun) observeAt(clock string) {
	r.lines("until 2025-11-03T" + clock)
	seen := observation{drains: map[string]int{}}
	for i, h := range r.runner.hosts {
		if !r.runner.agents.Online(i) {
			continue
		}
		seen.online, seen.drains[h.name] = append(seen.online, h.name), r.runner.agents.State(i).Drains
		for place := range r.changes {
			if r.has(place, i) {
				seen.hosts[place] = append(seen.hosts[place], h.name)
			}
		}
	}
	slices.Sort(seen.online)
	for place := range r.changes {
		slices.Sort(seen.hosts[place])
		seen.reverted[place] = goesBack(r.status(place))
	}
	r.seen = append(r.seen, seen)
}

func (r *pairRun) has(place, i int) bool {
	c, agents := r.changes[place], r.runner.agents
	if c.kind == "packages" {
		return agents.Updated(i, c.version) == "1.1"
	} else if !c.transient() {
		return slices.Contains(agents.Runs(i, c.part), c.version)
	}
	was, is := r.runner.hosts[i].measured, agents.State(i)
	if i < len(r.before[place]) {
		was = r.before[place][i]
	}
	return is.Boots > was.Boots || c.kind == "restart" && is.Restarts > was.Restarts
}
