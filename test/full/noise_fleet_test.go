package full

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/lab"
)

const (
	// restTime is how long a rollout must stay at rest before its run counts as over.
	restTime = 4 * time.Second
	// holdTime is how long a hold may outlast the disturbances.
	holdTime = 90 * time.Second
	// shortWatchPeriod also scales the server's waits: it tests a failure of all hosts by an undo after 90 s.
	shortWatchPeriod = "gate: {crashes: {cap: {within: 6m}}}\n"
	// sharedUndoTime leaves the server the time for those undos.
	sharedUndoTime = 8 * time.Minute
)

// noiseFleet updates hosts with runs of a stored policy.
type noiseFleet struct {
	*noiseLab
	plan    noisePlan
	report  *noiseReport
	server  *api.Client
	policy  string
	rollout string // the ID of the latest run
}

// startEmptyServer starts the server under test without data, with further flags.
func (f *fleet) startEmptyServer(flags ...string) *api.Client {
	f.Helper()
	f.must(os.RemoveAll(f.ServerDir()))
	f.must(f.StartServer(noiseBuild(f.T, "afloat"), flags...))
	f.Cleanup(func() {
		if os.Getenv("AFLOAT_KEEP") == "" || !f.Failed() {
			f.must(f.KillServer(context.Background()))
		}
	})
	f.answers()
	return api.NewSocketClient(f.ServerSocket())
}

// newServer starts a server without data, and joins hosts to it with the suite's timers.
func (f *fleet) newServer(hosts []*lab.Host) *api.Client {
	f.Helper()
	server := f.startEmptyServer()
	for _, h := range f.Hosts() {
		f.setServerState(h.Name, "ready") // an earlier run may have left it drained
	}
	for _, h := range hosts {
		token, err := server.CreateToken(f.Context(), api.CreateTokenRequest{Mode: api.ModeAct})
		f.must(err)
		f.must(h.Enroll(f.Context(), lab.Join{Server: token.Server, Token: token.Token}))
		if _, err := h.Run(f.Context(), "grep", "-q", "^rotation:", "/etc/afloat/agent.yaml"); err == nil {
			continue // an earlier run has left the settings, and joining has started the agent
		}
		f.must(h.StartAgent(f.Context(), "--packages", "--updates-refresh=0", "--actions-per-hour=64",
			"--verify-within="+noiseVerify.String(), "--settle-for="+noiseSettle.String(), "--proven-after="+noiseProven.String()))
	}
	return server
}

func (l *noiseLab) newNoiseFleet(p noisePlan, report *noiseReport) *noiseFleet {
	l.Helper()
	members := l.web
	if p.updatesDatabase() {
		members = l.Hosts()
	}
	f := &noiseFleet{noiseLab: l, plan: p, report: report, server: l.newServer(members)}
	l.soon("all hosts report their updates", func() bool {
		updates, err := f.server.Updates(l.Context(), api.UpdateQuery{})
		return err == nil && updates.Summary.NeedSecurity.Count == len(members)
	})
	l.must(l.Proxy().WaitAllUp(l.Context()))
	text := l.replaced(l.readmePolicy(p.watch()), "soak: 0s", fmt.Sprint("soak: ", noiseWatch)) + healthCheck + "\n" + shortWatchPeriod
	l.afloat("apply", l.policyFile(text))
	policies, err := f.server.Policies(l.Context())
	l.must(err)
	f.policy = policies[0].Name
	return f
}

func (f *noiseFleet) watches(h *lab.Host) bool {
	d, err := f.server.Rollout(f.Context(), f.rollout)
	return err == nil && slices.ContainsFunc(d.Members, func(m api.RolloutHost) bool { return m.Name == h.Name && m.Phase == api.HostSoaking })
}

// startRun runs the policy ahead of its schedule, and reports whether a rollout has started.
func (f *noiseFleet) startRun() bool {
	policy, err := f.server.ControlPolicy(f.Context(), f.policy, "run", "")
	started := err == nil && polltest.Within(time.Minute, 250*time.Millisecond, func() bool {
		policy, err = f.server.Policy(f.Context(), f.policy)
		return err == nil && policy.Rollout != f.rollout
	})
	if !started {
		f.report.note("no run starts: %s (error: %v)", policy.Reason, err)
		return false
	}
	f.rollout = policy.Rollout
	f.report.note("run %s starts", f.rollout)
	return true
}

// follow announces the moments that the rollout shows, until it meets a condition for restTime or the limit passes.
func (f *noiseFleet) follow(j *jobs, limit time.Duration, met func(api.RolloutDetail) bool) (d api.RolloutDetail) {
	f.Helper()
	since, last := time.Now(), map[string]string{}
	changed := func(name, state string) {
		if last[name] != state {
			last[name] = state
			f.report.note("%s: %s", name, state)
		}
	}
	polltest.Within(limit, 300*time.Millisecond, func() bool {
		var err error
		d, err = f.server.Rollout(f.Context(), f.rollout)
		f.must(err)
		changed(d.ID, fmt.Sprint(d.State, " ", d.Code))
		for _, m := range d.Members {
			changed(m.Name, fmt.Sprint(m.Phase, " ", m.Reason))
			i := slices.IndexFunc(f.web, func(h *lab.Host) bool { return h.Name == m.Name })
			if i >= 0 && waitsForLock.MatchString(m.Reason) {
				j.reach(f.web[i], lockWait)
			}
			if i >= 0 && m.Phase == api.HostSoaking {
				j.reach(f.web[i], inWatch)
			}
		}
		if !met(d) {
			since = time.Now()
		}
		return time.Since(since) >= restTime
	})
	return d
}

// idle reports whether a rollout has ended or is held, and no host is working on it.
func idle(d api.RolloutDetail) bool {
	working := []api.HostPhase{api.HostAdmitted, api.HostDraining, api.HostApplying, api.HostRebooting, api.HostVerifying, api.HostReverting}
	busy := slices.ContainsFunc(d.Members, func(m api.RolloutHost) bool { return slices.Contains(working, m.Phase) })
	return atRest.met(d) && d.State != api.RolloutReverting && (!busy || d.Code == "host-down")
}

func (f *noiseFleet) run(j *jobs) {
	f.Helper()
	if !f.startRun() {
		return
	}
	limit, patience, rests := stackLimit, holdTime, idle
	if bad := f.plan.bad; bad != nil && bad.stays {
		patience = 15 * time.Second // time for another host to start
	}
	if f.plan.updatesDatabase() { // its undo may come during a hold, or after the rollout has finished
		limit = sharedUndoTime
		rests = func(d api.RolloutDetail) bool { return idle(d) && !f.hasUpdate(f.database, "store") }
	}
	// A hold may end by itself once the disturbances have, and the rollout then meets further ones.
	for deadline := time.Now().Add(limit); time.Now().Before(deadline); {
		d := f.follow(j, limit, rests)
		j.end()
		if d.State != api.RolloutHeld {
			break
		}
		d = f.follow(j, patience, func(d api.RolloutDetail) bool { return d.State != api.RolloutHeld })
		if d.State == api.RolloutHeld {
			break
		}
	}
	j.end()
	status, _ := f.try("rollout", "status", f.rollout, "--verbose") // it fails for a rollout that did
	f.report.note("%s", status)
}

func (f *noiseFleet) held() bool {
	f.Helper()
	d, err := f.server.Rollout(f.Context(), f.rollout)
	f.must(err)
	return d.State == api.RolloutHeld
}

func (f *noiseFleet) blocks() []noiseBlock { return f.serverBlocks() }

func (f *fleet) serverBlocks() (all []noiseBlock) {
	f.Helper()
	f.must(json.Unmarshal([]byte(f.local("", noiseBuild(f.T, "afloat"), "unblock", "--output=json")), &all))
	return all
}
