package main

import (
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const policy = `name: fix-curl
target: {packages: [curl]}
fix:
  subject: curl
  follows: [weekly]
  spares: [{policy: databases, select: role=db}]
  within: 30m
  limits:
    - {policy: weekly, select: role=web, unavailable: 2}
    - {policy: weekly, select: role=web, rate: 5/h}
    - {policy: nightly, select: role!=db, default: 1}
    - {default: 3}
`

// main starts a rollout whose policy has every key of the section fix.
func main() {
	s, v := state.New(), index.NewView()
	facts := wire.Facts{OS: "debian", Release: "12", Arch: "amd64"}
	l := &packages.List{Platform: facts.Platform(), Format: packages.Deb,
		Updates: []packages.Update{{Package: packages.Package{Name: "curl", Arch: "amd64", Version: "2"}, Installed: "1", Security: true}}}
	v.Enrol("h1", "h1", fleet.Labels{"role": "web"}, fleet.ModeAct)
	v.Report(wire.Report{Version: wire.Version, Protocol: wire.Protocol, Host: "h1", Boot: "boot", Seq: 1, Mode: fleet.ModeAct, Phase: wire.PhaseIdle,
		Kernel: kernel.ID{Release: "6.1.0-47-amd64", Version: "#1 Debian", BuildID: "aa"}, Facts: facts, Abilities: wire.Actions(), Kinds: wire.Actions(),
		Updates: wire.Updates{Digest: l.Digest(), List: l}}, fixtureTime)
	r := checked(command.Do(s, v.Inventory, state.Command{Verb: state.Start, Policy: policy, By: "op"}, fixtureTime))
	ensure(s.Apply(r))
	emitJSON("record.json", r)
	emit("snapshot.json", checked(s.Snapshot()))
}
