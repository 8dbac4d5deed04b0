package main

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/control"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const policy = `name: follow
target: {live: latest, feed: main}
schedule: continuous
feed: {exploited: {urgency: emergency, deadline: 2d}}
unavailable: 4
waves: [{size: 100%, soak: 20m}]
debt: {reboot: within 30d, kernel: installed}
`

var (
	s, v    = state.New(), index.NewView()
	runs    command.Scheduler
	now     = fixtureTime
	feed    = inventory.Feed{Expires: fixtureTime.Add(72 * time.Hour)}
	reports []*wire.Report
	log     []byte
)

// main follows a feed on three kernels, of which the last has no bundle. r1 is an emergency. r2
// reverts for the first kernel's fault, and clears the other's bundle. r3 pays debt, and is paused.
func main() {
	for i, build := range []string{"aa", "aa", "bb", "cc"} {
		host := fleet.HostID(fmt.Sprint("h", i+1))
		v.Enrol(host, string(host), fleet.Labels{"rack": string(host)}, fleet.ModeAct)
		reports = append(reports, &wire.Report{Version: wire.Version, Host: host, Boot: "boot-" + string(host), Mode: fleet.ModeAct, Phase: wire.PhaseIdle,
			Kernel: kernel.ID{Release: "6.1.0-47-amd64", Version: "#1 Debian 6.1.100-1", BuildID: build}, Abilities: wire.Actions(), Kinds: wire.Actions()})
	}
	v.Learn(cve.NewLookup(&cve.Data{Records: []cve.Record{{ID: "CVE-2026-1000", Files: []string{"mm/a.c"}, Spans: []cve.Span{"4.1:6.1.193:"}, Exploited: "2026-11-01"}}}))
	publish()
	pass(1)
	do(state.Command{Verb: state.Policy, Standing: &state.PolicyChange{Name: "follow", Kind: state.PolicyApply, Text: policy, Due: true}})
	pass(40)
	publish()
	pass(16)
	emit("snapshot.json", checked(s.Snapshot()))
	for _, r := range reports[:2] {
		r.Seq, r.Crashes = r.Seq+1, []wire.Crash{{ID: "oops", Kind: "oops", Boot: r.Boot, Live: r.Live[0].Bundle, Text: "BUG: unable to handle page fault"}}
	}
	reports[3].Pending.Kernel = "6.1.0-48-amd64"
	for s.Begun < 3 {
		pass(1)
	}
	do(state.Command{Verb: state.Pause, Rollout: "r3", Reason: "weekend"})
	emit("log.jsonl", log)
	var desired []wire.Desired
	for _, r := range reports {
		desired = append(desired, s.Desired(r.Host))
	}
	emitJSON("desired.json", desired)
	emit("final.json", checked(s.Snapshot()))
}

// publish adds a bundle for each of the first two kernels.
func publish() {
	for _, r := range reports[1:3] {
		n := len(feed.Bundles) + 1
		d := bundle.Digest(fmt.Sprintf("sha256:%064d", n))
		v.Bundle(d, bundle.Manifest{Name: fmt.Sprint("patch-", n), Kernel: r.Kernel, Created: now, CVEs: []string{"CVE-2026-1000"}}, false)
		feed.Bundles = append(feed.Bundles, inventory.FeedBundle{Digest: d, FirstSeen: now})
	}
	v.SetFeeds(map[string]inventory.Feed{"main": feed})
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
				r.Seq, r.Generation, r.Phase, r.Live = r.Seq+1, d.Generation, wire.PhaseIdle, nil
				if d.Live != "" {
					r.Phase, r.Live = wire.PhaseApplied, []wire.LivePatch{{Name: "afloat", Enabled: true, Bundle: d.Live}}
				}
			}
			v.Report(*r, now)
		}
		for r := control.Decide(s, v, now); !r.Empty(); r = control.Decide(s, v, now) {
			commit(r)
		}
		for r := runs.Next(s, v.Inventory, now); !r.Empty(); r = runs.Next(s, v.Inventory, now) {
			commit(r)
		}
	}
}
