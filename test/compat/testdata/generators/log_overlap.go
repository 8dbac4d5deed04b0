package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/control"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

type host struct {
	wire.Report
	has map[string]string
}

var (
	s, v    = state.New(), index.NewView()
	now     = fixtureTime
	facts   = wire.Facts{OS: "debian", Release: "12", Arch: "amd64"}
	hosts   []*host
	archive = map[string]string{"curl": "2", "zlib": "2"}
	log     []byte
)

// main changes the same hosts with rollouts of four kinds. r1 boots a kernel, which is a downgrade
// for h4, and r2 updates a package between its waves. r3 swaps a module. r4, a live patch, is paused
// after its canary, and the canary of r5, another package, is soaking.
func main() {
	for i, release := range []string{"6.1.0-47-amd64", "6.1.0-47-amd64", "6.1.0-47-amd64", "6.1.0-49-amd64"} {
		id := fleet.HostID(fmt.Sprint("h", i+1))
		v.Enrol(id, string(id), fleet.Labels{"rack": string(id)}, fleet.ModeAct)
		hosts = append(hosts, &host{has: map[string]string{"curl": "1", "zlib": "1"}, Report: wire.Report{
			Version: wire.Version, Protocol: wire.Protocol, Host: id, Boot: "boot-" + string(id), Mode: fleet.ModeAct, Phase: wire.PhaseIdle,
			Kernel: kernelOf(release), Facts: facts, Abilities: wire.Actions(), Kinds: wire.Actions()}})
	}
	v.Bundle(bundle.Digest("sha256:"+strings.Repeat("a", 64)), bundle.Manifest{Name: "fix", Kernel: kernelOf("6.1.0-48-amd64"), Created: now}, false)
	pass(1)
	start("kernel", "6.1.0-48-amd64", "h1")
	pass(4)
	start("packages", "[curl]", "h2")
	pass(20)
	emit("snapshot.json", checked(s.Snapshot()))
	pass(60)
	start("module", "dm-acme-2, from: dm-acme-1", "h1")
	pass(40)
	start("live", "fix", "h1")
	pass(4)
	do(state.Command{Verb: state.Pause, Rollout: "r4", Reason: "weekend"})
	start("packages", "[zlib]", "h2")
	pass(4)
	emit("log.jsonl", log)
	var desired []wire.Desired
	for _, h := range hosts {
		desired = append(desired, s.Desired(h.Host))
	}
	emitJSON("desired.json", desired)
	emit("final.json", checked(s.Snapshot()))
}

func kernelOf(release string) kernel.ID {
	return kernel.ID{Release: release, Version: "#1 Debian", BuildID: fmt.Sprintf("%x", release)}
}

func start(kind, target, canary string) {
	const policy = "name: %[1]s\ntarget: {%[1]s: %s}\nunavailable: 2\nwaves: [{name: canary, select: rack=%s, soak: 5m}, {size: 100%%, soak: 5m}]\n"
	do(state.Command{Verb: state.Start, Policy: fmt.Sprintf(policy, kind, target, canary)})
}

func do(c state.Command) {
	c.By = "op"
	commit(checked(command.Do(s, v.Inventory, c, now)))
}

func commit(r state.Record) {
	log = append(append(log, checked(json.Marshal(r))...), '\n')
	ensure(s.Apply(r))
}

// follow carries out an order.
func (h *host) follow(d wire.Desired) {
	h.Generation, h.Phase, h.Live = d.Generation, wire.PhaseApplied, nil
	if d.Live != "" {
		h.Live = []wire.LivePatch{{Name: "afloat", Enabled: true, Bundle: d.Live}}
	}
	if d.Nonce == "" || d.Nonce == h.Nonce {
		return
	}
	h.Nonce = d.Nonce
	switch d.Action {
	case wire.ActionReboot:
		h.Kernel, h.LastBoot, h.Boot = kernelOf(d.Kernel), h.Boot, h.Boot+"+"
	case wire.ActionPackages:
		h.UpdateResult = &wire.UpdateResult{Nonce: d.Nonce, Changed: true}
		for _, p := range s.PackageSet(h.Host).Packages {
			h.has[p.Name] = p.Version
		}
	}
}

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
		for r := control.Decide(s, v, now); !r.Empty(); r = control.Decide(s, v, now) {
			commit(r)
		}
	}
}
