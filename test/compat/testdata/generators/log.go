package main

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"afloat/internal/bundle"
	"afloat/internal/control"
	"afloat/internal/fleet"
	"afloat/internal/kernel"
	"afloat/internal/wire"
)

var (
	s, v    = control.New(), control.NewView()
	now     = fixtureTime
	reports []*wire.Report
	log     []byte
)

// main completes rollout r1, lets two hosts crash with r2 so that it reverts, and pauses r3 after its canary.
func main() {
	id := kernel.ID{Release: "6.1.0-47-amd64", Version: "#1 Debian", BuildID: "aa"}
	for i := range 4 {
		host := fleet.HostID(fmt.Sprint("h", i+1))
		v.Enrol(host, string(host), fleet.Labels{"rack": string(host)}, fleet.ModeAct)
		reports = append(reports, &wire.Report{Version: wire.Version, Host: host, Boot: "boot-" + string(host), Kernel: id, Mode: fleet.ModeAct, Phase: wire.PhaseIdle})
	}
	for _, name := range []string{"a", "b", "c"} {
		v.Bundle(bundle.Digest("sha256:"+strings.Repeat(name, 64)), bundle.Manifest{Name: name, Kernel: id}, false)
	}
	pass(1)
	start("a", "1")
	pass(30)
	start("b", "2")
	pass(2)
	emit("snapshot.json", checked(s.Snapshot()))
	for _, r := range reports {
		if live := r.Live[0].Bundle; strings.HasSuffix(string(live), "b") {
			r.Seq++
			r.Crashes = []wire.Crash{{ID: "crash-" + string(r.Host), Kind: wire.CrashOops, Boot: r.Boot, Live: live, Signature: "BUG: in f", Text: "BUG: in f"}}
		}
	}
	pass(30)
	start("c", "1")
	pass(2)
	commit(checked(control.Do(s, v, control.Command{Verb: control.Pause, By: "op", Rollout: "r3", Reason: "weekend"}, now)))
	emit("log.jsonl", log)
	var desired []wire.Desired
	for _, r := range reports {
		desired = append(desired, s.Desired(r.Host))
	}
	emitJSON("desired.json", desired)
	emit("final.json", checked(s.Snapshot()))
}

func start(name, canaries string) {
	policy := fmt.Sprintf("name: %s\ntarget: {live: %[1]s}\nwaves: [{name: canary, size: %s, soak: 5m}, {size: 100%%, soak: 5m}]\n", name, canaries)
	commit(checked(control.Do(s, v, control.Command{Verb: control.Start, By: "op", Policy: policy}, now)))
}

func commit(r control.Record) {
	log = append(append(log, checked(json.Marshal(r))...), '\n')
	ensure(s.Apply(r))
}

// pass lets half a minute pass n times, in which hosts follow their orders.
func pass(n int) {
	for range n {
		now = now.Add(30 * time.Second)
		for _, r := range reports {
			if d := s.Desired(r.Host); d.Generation > r.Generation {
				r.Seq, r.Generation = r.Seq+1, d.Generation
				if d.Live != "" {
					r.Live, r.Phase = []wire.LivePatch{{Name: "afloat", Enabled: true, Bundle: d.Live}}, wire.PhaseApplied
				}
			}
			v.Report(*r, now)
		}
		for r := control.Decide(s, v, now); !r.Empty(); r = control.Decide(s, v, now) {
			commit(r)
		}
	}
}
