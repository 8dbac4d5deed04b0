package main

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/control"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

var (
	s, v    = state.New(), index.NewView()
	runs    command.Scheduler
	now     = fixtureTime
	facts   = wire.Facts{OS: "debian", Release: "12", Arch: "amd64"}
	reports []*wire.Report
	log     []byte
)

// main completes r1, a run of a stored policy, with a promotion. Two hosts fail their health checks
// with the packages of r2, which reverts. r3 freezes the latest kernel, and is paused after its canary.
func main() {
	for i := range 4 {
		host := fleet.HostID(fmt.Sprint("h", i+1))
		v.Enrol(host, string(host), fleet.Labels{"rack": string(host)}, fleet.ModeAct)
		reports = append(reports, &wire.Report{Version: wire.Version, Host: host, Boot: "boot-" + string(host), Mode: fleet.ModeAct, Phase: wire.PhaseIdle,
			Kernel: kernel.ID{Release: "6.1.0-47-amd64", Version: "#1 Debian", BuildID: "aa"}, Facts: facts, Abilities: wire.Actions(), Kinds: wire.Actions()})
	}
	publish("1", "2")
	do(state.Command{Verb: state.Policy, Standing: &state.PolicyChange{Name: "weekly", Kind: state.PolicyApply,
		Text: policy("weekly", "packages: security", 1) + "packages: {exclude: [\"postgresql-*\"], then: restart-or-reboot}\nschedule: Sat 09:01\n"}})
	pass(6)
	do(state.Command{Verb: state.Promote, Rollout: "r1", Reason: "the canary is fine"})
	pass(30)
	publish("2", "3")
	do(state.Command{Verb: state.Start, Policy: policy("web", "packages: [nginx=3, curl]", 2)})
	pass(3)
	emit("snapshot.json", checked(s.Snapshot()))
	for _, r := range reports {
		if s.Desired(r.Host).Rollout == "r2" {
			r.Seq, r.Phase, r.Reason = r.Seq+1, wire.PhaseFailed, packages.Unhealthy+"nginx.service failed"
		}
	}
	pass(30)
	do(state.Command{Verb: state.Start, Policy: policy("kernel", "kernel: latest", 1)})
	pass(3)
	do(state.Command{Verb: state.Pause, Rollout: "r3", Reason: "weekend"})
	emit("log.jsonl", log)
	var desired []wire.Desired
	for _, r := range reports {
		desired = append(desired, s.Desired(r.Host))
	}
	emitJSON("desired.json", desired)
	emit("final.json", checked(s.Snapshot()))
}

func policy(name, target string, canaries int) string {
	return fmt.Sprintf("name: %s\ntarget: {%s}\nunavailable: 2\nwaves: [{name: canary, size: %d, soak: 5m}, {size: 100%%, soak: 5m}]\n", name, target, canaries)
}

func publish(installed, version string) {
	l := &packages.List{Platform: facts.Platform(), Format: packages.Deb, Kernel: "6.1.0-48-amd64", Updates: []packages.Update{
		{Package: packages.Package{Name: "nginx", Arch: "amd64", Version: version}, Installed: installed, Security: true},
		{Package: packages.Package{Name: "tzdata", Arch: "all", Version: "2"}, Installed: "1"},
	}}
	for _, r := range reports {
		r.Updates = wire.Updates{Digest: l.Digest(), List: l}
	}
	pass(1)
}

func do(c state.Command) {
	c.By = "op"
	commit(checked(command.Do(s, v.Inventory, c, now)))
}

func commit(r state.Record) {
	log = append(append(log, checked(json.Marshal(r))...), '\n')
	ensure(s.Apply(r))
}

// pass lets half a minute pass n times, in which hosts follow their orders.
func pass(n int) {
	for range n {
		now = now.Add(30 * time.Second)
		for _, r := range reports {
			if d := s.Desired(r.Host); d.Generation > r.Generation {
				r.Seq, r.Generation, r.Phase, r.Reason = r.Seq+1, d.Generation, wire.PhaseApplied, ""
				if d.Nonce != "" {
					r.Nonce = d.Nonce
				}
				if d.Kernel != "" {
					r.Boot, r.Kernel.Release = r.Boot+"+", d.Kernel
				}
			}
			v.Report(*r, now)
		}
		if r := runs.Next(s, v.Inventory, now); !r.Empty() {
			commit(r)
		}
		for r := control.Decide(s, v, now); !r.Empty(); r = control.Decide(s, v, now) {
			commit(r)
		}
	}
}
