package compat

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/control"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// TestFinishedRolloutsLeaveTheirHosts continues from a release's state in which later rollouts have taken
// the hosts of a kernel and a module rollout. Only a new host, the control, may get an order.
func TestFinishedRolloutsLeaveTheirHosts(t *testing.T) {
	restored, err := state.Restore(fixture(t, "overlap-7/final.json"))
	check(t, err)
	replayed := state.New()
	for line := range bytes.Lines(fixture(t, "overlap-7/log.jsonl")) {
		check(t, replayed.Apply(decode[state.Record](t, line)))
	}
	orders := append(decode[[]wire.Desired](t, fixture(t, "overlap-7/desired.json")), replayed.Desired("new"))
	for name, s := range map[string]*state.State{"snapshot": restored, "log": replayed} {
		v := index.NewView()
		for _, d := range orders {
			v.Enrol(d.Host, string(d.Host), fleet.Labels{"rack": string(d.Host)}, fleet.ModeAct)
		}
		v.Bundle(orders[0].Live, bundle.Manifest{Name: "fix", Kernel: reportAfter(orders[0]).Kernel}, false)
		now := s.NextRecord(time.Time{}).At
		for range 60 {
			now = now.Add(time.Minute)
			for _, d := range orders {
				report := reportAfter(s.Desired(d.Host))
				report.Seq = uint64(now.Unix())
				v.Report(report, now)
			}
			for r := control.Decide(s, v, now); !r.Empty(); r = control.Decide(s, v, now) {
				check(t, s.Apply(r))
			}
		}
		for _, d := range orders {
			got := s.Desired(d.Host)
			if changed := got.Generation != d.Generation; changed != (d.Host == "new") {
				t.Errorf("from the %s: the order was %+v, and is now %+v", name, d, got)
			}
		}
	}
}

// reportAfter returns the report of a host of the overlap fixture that has carried out an order.
func reportAfter(d wire.Desired) wire.Report {
	const release = "6.1.0-48-amd64"
	r := wire.Report{Version: wire.Version, Protocol: wire.Protocol, Host: d.Host, Boot: "boot-" + string(d.Host) + "+", Mode: fleet.ModeAct,
		Phase: wire.PhaseApplied, Generation: d.Generation, Nonce: d.Nonce, Abilities: wire.Actions(), Kinds: wire.Actions(),
		Kernel: kernel.ID{Release: release, Version: "#1 Debian", BuildID: fmt.Sprintf("%x", release)}}
	if d.Live != "" {
		r.Live = []wire.LivePatch{{Name: "afloat", Enabled: true, Bundle: d.Live}}
	}
	return r
}
