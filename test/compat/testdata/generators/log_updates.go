package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/control"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

type host struct {
	wire.Report
	has  map[string]string
	full bool // its disk is
}

var (
	s, v    = state.New(), index.NewView()
	runs    command.Scheduler
	now     = fixtureTime
	facts   = wire.Facts{OS: "debian", Release: "12", Arch: "amd64"}
	hosts   []*host
	archive = map[string]string{"curl": "2", "nginx": "2bad", "zlib": "2"}
	log     []byte
)

// main completes r1, a run of a stored policy, although two canaries reject nginx. r2 is reverted by
// an operator. r3 sets a host with a full disk aside, and is paused. Then one update of r1 is reverted.
func main() {
	for i := range 4 {
		id := fleet.HostID(fmt.Sprint("h", i+1))
		v.Enrol(id, string(id), fleet.Labels{"rack": string(id)}, fleet.ModeAct)
		hosts = append(hosts, &host{has: map[string]string{"bash": "1", "curl": "1", "nginx": "1", "sudo": "1", "zlib": "1"}, Report: wire.Report{
			Version: wire.Version, Protocol: wire.Protocol, Host: id, Boot: "boot-" + string(id), Mode: fleet.ModeAct, Phase: wire.PhaseIdle,
			Kernel: kernel.ID{Release: "6.1.0-47-amd64", Version: "#1 Debian", BuildID: "aa"}, Facts: facts, Abilities: wire.Actions(), Kinds: wire.Actions()}})
	}
	pass(1)
	do(state.Command{Verb: state.Policy, Standing: &state.PolicyChange{Name: "weekly", Kind: state.PolicyApply, Text: policy("weekly", "security") + "schedule: Sat 09:01\n"}})
	pass(90)
	archive["bash"] = "2"
	pass(1)
	do(state.Command{Verb: state.Start, Policy: policy("shell", "[bash]")})
	pass(5)
	emit("snapshot.json", checked(s.Snapshot()))
	do(state.Command{Verb: state.Revert, Rollout: "r2", Reason: "scripts break"})
	pass(10)
	archive["sudo"], hosts[0].full = "2", true
	pass(1)
	do(state.Command{Verb: state.Start, Policy: strings.Replace(policy("sudo", "[sudo]"), "size: 1,", "select: rack=h1,", 1)})
	pass(8)
	do(state.Command{Verb: state.Pause, Rollout: "r3", Reason: "weekend"})
	do(state.Command{Verb: state.Revert, Rollout: "r1", Packages: []string{"zlib"}, Reason: "slow"})
	pass(30)
	emit("log.jsonl", log)
	var desired []wire.Desired
	for _, h := range hosts {
		desired = append(desired, s.Desired(h.Host))
	}
	emitJSON("desired.json", desired)
	emit("final.json", checked(s.Snapshot()))
}

func policy(name, target string) string {
	return fmt.Sprintf("name: %s\ntarget: {packages: %s}\nunavailable: 2\nwaves: [{name: canary, size: 1, soak: 5m}, {size: 100%%, soak: 5m}]\n", name, target)
}

func do(c state.Command) {
	c.By = "op"
	commit(checked(command.Do(s, v.Inventory, c, now)))
}

func commit(r state.Record) {
	log = append(append(log, checked(json.Marshal(r))...), '\n')
	ensure(s.Apply(r))
}

// follow carries out an order, and leaves out what fails on the host.
func (h *host) follow(d wire.Desired) {
	h.Generation, h.Phase = d.Generation, wire.PhaseApplied
	order := d.Packages
	if order.Set == "" || d.Nonce == h.Nonce {
		return
	}
	h.Nonce, h.UpdateResult = d.Nonce, &wire.UpdateResult{Nonce: d.Nonce}
	if order.Undo {
		for _, name := range installed[string(h.Host)+order.Set] {
			if order.Only == "" || order.Only == name {
				h.has[name] = "1"
			}
		}
		return
	}
	for _, p := range s.PackageSet(h.Host).Packages {
		code := reason.PackageUnhealthy
		if h.full {
			code = reason.PackageNoSpace
		} else if !strings.HasSuffix(p.Version, "bad") {
			h.has[p.Name], h.UpdateResult.Changed = p.Version, true
			installed[string(h.Host)+order.Set] = append(installed[string(h.Host)+order.Set], p.Name)
			continue
		}
		h.UpdateResult.LeftOut = append(h.UpdateResult.LeftOut, packages.LeftOut{Packages: []packages.Package{p}, Code: code, Detail: "detail"})
	}
}

// installed has the packages that each host has of each set.
var installed = map[string][]string{}

// pass lets half a minute pass n times, in which hosts follow their orders.
func pass(n int) {
	for range n {
		now = now.Add(30 * time.Second)
		for _, h := range hosts {
			if d := s.Desired(h.Host); d.Generation > h.Generation {
				h.follow(d)
			}
			l := &packages.List{Platform: facts.Platform(), Format: packages.Deb}
			for _, name := range slices.Sorted(maps.Keys(archive)) {
				if archive[name] != h.has[name] {
					l.Updates = append(l.Updates, packages.Update{Package: packages.Package{Name: name, Arch: "amd64", Version: archive[name]}, Installed: h.has[name], Security: true})
				}
			}
			h.Seq, h.Updates = h.Seq+1, wire.Updates{Digest: l.Digest(), List: l}
			v.Report(h.Report, now)
		}
		if r := runs.Next(s, v.Inventory, now); !r.Empty() {
			commit(r)
		}
		for r := control.Decide(s, v, now); !r.Empty(); r = control.Decide(s, v, now) {
			commit(r)
		}
	}
}
