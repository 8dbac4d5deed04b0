package remedy

import (
	"fmt"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// BenchmarkFixAll plans 100 updates for each of 10,000 hosts, and reports what exclusions add to that.
func BenchmarkFixAll(b *testing.B) {
	list := &packages.List{Platform: packages.Platform{OS: "debian", Release: "13", Arch: "amd64"}, Format: packages.Deb}
	for i := range 100 {
		list.Updates = append(list.Updates, packages.Update{Package: packages.Package{Name: fmt.Sprintf("p%03d", i), Arch: "amd64", Version: "2"}, Installed: "1"})
	}
	plan := func(options string) time.Duration {
		f := testFleet(10_000, "packages: "+options)
		for _, id := range f.Inventory.Hosts() {
			r := f.Inventory.Host(id).Report
			r.Seq, r.Updates = r.Seq+1, wire.Updates{Digest: list.Digest(), List: list}
			r.Abilities = []wire.Action{wire.ActionPackages}
			f.Inventory.Report(r, noon)
		}
		start := time.Now()
		out, err := Fix(f, Request{Subject: "all"}, func(string, []string) (Preview, error) { return Preview{}, nil })
		if err != nil || len(out.Steps) != 1 || out.Steps[0].Hosts.Count != 10_000 {
			b.Fatalf("%d steps, left: %+v, %v", len(out.Steps), out.Left, err)
		}
		return time.Since(start)
	}
	for b.Loop() {
		plain, excluding := plan("{minAge: 0s}"), plan(`{exclude: ["postgresql*", "p09*", "linux-*"]}`)
		b.ReportMetric(plain.Seconds(), "plain-s")
		b.ReportMetric(excluding.Seconds()/plain.Seconds(), "excluding/plain")
	}
}
