package command

import (
	"fmt"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// BenchmarkIdleFeedPolicy measures five minutes of a feed policy on 100,000 patched hosts, with 200 critical CVEs open in 50 modules.
// Three of them are exploited, and no host can be shielded, so "shield: now" examines every host on every scan.
func BenchmarkIdleFeedPolicy(b *testing.B) {
	for _, shield := range []string{"scheduled", "now"} {
		b.Run(shield, func(b *testing.B) { benchmarkIdleFeedPolicy(b, "feed: {exploited: {shield: "+shield+"}}") })
	}
}

func benchmarkIdleFeedPolicy(b *testing.B, options string) {
	b.Helper()
	now, s, v := time.Date(2026, 11, 21, 9, 0, 0, 0, time.UTC), state.New(), inventory.NewInventory()
	k := &cve.Kernel{ID: kernel.ID{Release: "6.1.0-55-amd64", Version: "#1 Debian 6.1.192-1", BuildID: "aa"}, Files: map[string][]string{}}
	data, used := &cve.Data{Kernels: []*cve.Kernel{k}}, &wire.Shield{Used: map[string]int{}}
	for i := range 200 {
		module := fmt.Sprint("m", i%50)
		k.Files[module+".c"], used.Used[module] = []string{module}, -1
		data.Records = append(data.Records, cve.Record{ID: cve.ID(fmt.Sprint("CVE-2026-", 1000+i)), Files: []string{module + ".c"},
			Spans: []cve.Span{"4.1:6.1.193:"}, Vector: "CVSS:3.1/AV:N/AC:L/PR:N/UI:N/S:U/C:H/I:H/A:H"})
	}
	k.Blockable = map[string][]string{}
	for i := range 3 {
		data.Records[i].Exploited, k.Blockable[fmt.Sprint("m", i)] = "2026-11-20", nil
	}
	v.Learn(cve.NewLookup(data))
	v.Bundle("sha256:1", bundle.Manifest{Name: "patch", Kernel: k.ID}, false)
	v.SetFeeds(map[string]inventory.Feed{"main": {Bundles: []inventory.FeedBundle{{Digest: "sha256:1"}}, Expires: now.AddDate(1, 0, 0)}})
	for i := range 100_000 {
		id := fleet.HostID(fmt.Sprintf("h%06d", i))
		v.Enrol(id, string(id), nil, fleet.ModeAct)
		v.Report(wire.Report{Host: id, Boot: "boot", Kernel: k.ID, Mode: fleet.ModeAct, Shield: used, Live: []wire.LivePatch{{Name: "afloat", Enabled: true, Bundle: "sha256:1"}}}, now.AddDate(1, 0, 0))
	}
	s.Standing["p"] = &state.StoredPolicy{Text: "name: p\ntarget: {live: latest, feed: main}\nschedule: continuous\nunavailable: 1\ndebt: {reboot: within 30d}\n" + options, Handled: now}
	var x Scheduler
	step := func() {
		now = now.Add(Retry)
		for rec := x.Next(s, v, now); !rec.Empty(); rec = x.Next(s, v, now) {
			if err := s.Apply(rec); err != nil {
				b.Fatal(err)
			}
		}
	}
	step()
	if open := len(s.Standing["p"].Open); open != 200 || s.Begun != 0 {
		b.Fatalf("%d CVEs are open, and %d rollouts started", open, s.Begun)
	}
	for b.Loop() {
		for range 11 {
			step()
		}
	}
}
